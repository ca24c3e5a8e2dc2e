//go:build upgrade

package upgrade

import (
	"os"
	"path/filepath"
	"strings"

	"github.com/stretchr/testify/require"
)

func (w *writer) writeKeyOptions() {
	bucket, name := w.makeBucket("keys"), func(s string) string { return w.prefix + s }
	shared, other := w.put(bucket, "shared", 10), w.put(bucket, "other", 10)
	file := filepath.Join(w.t.TempDir(), "policy")
	require.NoError(w.t, os.WriteFile(file, []byte(policy(`"Action": "s3:GetObject", "Resource": "arn:aws:s3:::`+bucket+`/shared"`)), 0o600))
	w.run("user", "add", name("owner"), "--policy", "readonly", "--bucket", bucket)
	limited := w.newKeys("key", "add", name("owner"), "--id", name("limited"), "--policy-file", file, "--expires", "30d", "--name", "n", "--description", "d")
	expired := w.newKeys("key", "add", name("owner"))
	w.run("key", "update", expired.AccessKeyID, "--expires", "2020-01-01T00:00:00Z")
	w.run("group", "add", name("paused"), "--policy", "readonly", "--bucket", bucket)
	w.run("group", "disable", name("paused"))
	suspended := w.newKeys("user", "add", name("suspended"))
	w.run("user", "disable", name("suspended"))
	member := w.newKeys("user", "add", name("idle"), "--group", name("paused"))

	last := request{method: "GET", target: shared.path(), keys: member}
	w.await("the last change to apply", func() bool { return strings.Contains(w.answer(last), "AccessDenied") })
	w.remember(last, "AccessDenied")
	w.remember(request{method: "GET", target: shared.path(), keys: limited}, "200")
	w.remember(request{method: "GET", target: other.path(), keys: limited}, "AccessDenied")
	w.remember(request{method: "GET", target: shared.path(), keys: expired}, "InvalidAccessKeyId")
	w.remember(request{method: "GET", target: shared.path(), keys: suspended}, "InvalidAccessKeyId")
}

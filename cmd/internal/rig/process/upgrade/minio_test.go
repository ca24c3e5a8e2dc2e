//go:build upgrade

package upgrade

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/longtest"
	"catena/cmd/internal/rig/process/harness"
)

// startMinIO returns the URL of a new MinIO, and a function that runs a line of mc. The server has the alias s.
func startMinIO(h *host) (url string, mc func(line string)) {
	t := h.t
	addr, err := harness.FreeAddr()
	require.NoError(t, err)
	env := []string{
		"HOME=" + t.TempDir(), "PATH=" + os.Getenv("PATH"), "MINIO_UPDATE=off", "MINIO_BROWSER=off", "MINIO_ROOT_USER=" + sourceAccessKey,
		"MINIO_ROOT_PASSWORD=" + sourceSecretKey, "MC_HOST_s=http://" + sourceAccessKey + ":" + sourceSecretKey + "@" + addr,
	}
	server := exec.CommandContext(t.Context(), "minio", "server", t.TempDir(), "--quiet", "--address", addr)
	server.Env = env
	require.NoError(t, server.Start())
	t.Cleanup(func() { _ = server.Wait() }) // the test's context has killed it
	try := func(line string) error {
		cmd := exec.CommandContext(t.Context(), "mc", strings.Fields(line)...)
		cmd.Env = env
		_, err := harness.Output(cmd)
		return err
	}
	h.await("MinIO", func() bool { return try("admin group list s") == nil })
	return "http://" + addr, func(line string) { require.NoError(t, try(line)) }
}

// TestUsersThatAReleaseHasImported upgrades during a migration from MinIO. Today's command must take the users, groups,
// policies and keys that the release has imported for its own, and so apply later changes to them.
func TestUsersThatAReleaseHasImported(t *testing.T) {
	longtest.Skip(t)
	if os.Getenv("CATENA_E2E_MINIO") == "" {
		t.Skip("needs MinIO's server and mc: run `.ci/long upgrade`")
	}
	for _, b := range releasesWith(t, chain.FeatureImport) {
		t.Run(b.name, func(t *testing.T) {
			h := newHost(t, 1)
			h.start(b)
			url, mc := startMinIO(h)
			reads := func(key string) string {
				return tempFile(t, `{"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::data/`+key+`"}]}`)
			}
			mc("mb --with-versioning s/data")
			mc("cp " + tempFile(t, "content") + " s/data/key")
			mc("admin policy create s read " + reads("*"))
			mc("admin policy create s widened " + reads("other"))
			for name, policy := range map[string]string{"kept": "read", "removed": "read", "disabled": "read", "widened": "widened"} {
				mc("admin user add s " + name + " " + name + "-secret")
				mc("admin policy attach s " + policy + " --user " + name)
			}
			mc("admin user add s member member-secret")
			mc("admin group add s team member")
			mc("admin policy attach s read --group team")
			for _, name := range []string{"key-kept", "key-removed"} {
				mc("admin user svcacct add s kept --access-key " + name + " --secret-key " + name + "-secret")
			}
			requireReaders := func(want map[string]bool) {
				for name, mayRead := range want {
					r := request{method: "GET", target: "/data/key", keys: &credentials.Value{AccessKeyID: name, SecretAccessKey: name + "-secret"}}
					h.await("the rights of "+name, func() bool { return mayRead == (h.answer(r) == "200 OK content") })
				}
			}
			h.migrateUntil(hasCaughtUp, "--from", url, "--follow")

			h.start(today)
			rights := map[string]bool{"kept": true, "removed": true, "disabled": true, "widened": false, "member": true, "key-kept": true, "key-removed": true}
			requireReaders(rights)
			mc("admin user remove s removed")
			mc("admin user disable s disabled")
			mc("admin user svcacct remove s key-removed")
			mc("admin policy create s widened " + reads("*"))
			mc("admin user add s added added-secret")
			mc("admin group add s team added")
			rights["removed"], rights["disabled"], rights["key-removed"] = false, false, false
			rights["widened"], rights["added"] = true, true
			require.True(t, h.migrate("finish").SwitchOff)
			requireReaders(rights)
			h.migrate("verify", "--data")
		})
	}
}

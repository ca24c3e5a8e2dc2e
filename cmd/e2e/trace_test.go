package e2e

import (
	"os"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
	"catena/cmd/internal/rig/fixture"
	"catena/cmd/internal/rig/process/harness"
)

func TestTraceCoversAllGatewaysAndOutlastsARestart(t *testing.T) {
	longtest.Skip(t)
	root := t.TempDir()
	a := newNode(t, root, "server", "a").start("--buckets", "bucket")
	g := newNode(t, root, "s3api", "g").start("--join", a.invite())
	ann := a.console().pair("user add ann --policy readonly --bucket bucket")
	a.console().fails(2, "trace --status slow", "a class such as 5xx")

	var out harness.Log
	text, lines := a.Operator(t.Context(), "trace", "--user", "ann"), a.Operator(t.Context(), "trace", "--json", "--status", "4xx")
	text.Stdout, text.Stderr, lines.Stdout, lines.Stderr = &out, &out, &out, &out
	require.NoError(t, text.Start())
	require.NoError(t, lines.Start())
	await := func(pattern string) {
		t.Helper()
		require.Eventually(t, func() bool { return out.Matches(pattern) }, time.Minute, 20*time.Millisecond, "%s in\n%s", pattern, &out)
	}
	await(`(?s)tracing all 2 gateways.*tracing all 2 gateways`)

	_, err := a.console().client(ann).StatObject(t.Context(), "bucket", fixture.Hostile, minio.StatObjectOptions{})
	require.Error(t, err)
	require.Equal(t, "AccessDenied", g.console().write(ann, "bucket"))
	await(`404 .* a .* ann +HeadObject`)
	await(`403 .* g .* ann +PutObject +bucket/\S+  AccessDenied for s3:PutObject: no identity policy allows it`)
	await(`"status":403.*"gateway":"g"`)
	require.NotRegexp(t, "[\x1b\u009b\r]", out.String())
	require.NotContains(t, out.String(), ann.secret)

	g.Kill()
	await("only 1 of 2 gateways: host g")
	a.Kill()
	await("retrying: ")
	a.opts.Admin = a.Admin
	a.start()
	await("requests may be missing")
	require.NoError(t, text.Process.Signal(os.Interrupt))
	require.NoError(t, lines.Process.Signal(os.Interrupt))
	require.NoError(t, text.Wait())
	require.NoError(t, lines.Wait())
}

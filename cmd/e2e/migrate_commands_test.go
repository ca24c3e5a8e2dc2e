package e2e

import (
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
	"catena/cmd/internal/rig/process/harness"
)

// moveEverything takes a source through all steps of a migration, with changes before the last pass.
func (m *moveRig) moveEverything(t *testing.T, hasVersions bool) {
	m.from.fillAwkward(t, "plain")
	change := func() {}
	if hasVersions {
		change = m.from.fillHistory(t, "history")
	}
	m.run(t, "FROM --dry-run", 0, "16 objects (19.1MiB)", "It fits")
	m.run(t, "status", 0, "no migrations")
	m.catchUp(t, "")
	m.requireClosed(t, "plain")
	m.run(t, "status", 0, "following: 16 of 16 objects", "lag")

	change()
	m.from.do(t, "DELETE", "plain/deleted", "", "")
	m.from.put(t, "plain/replaced", "REPLACED")
	m.from.put(t, "late", "")
	m.from.put(t, "late/key", "x")
	m.run(t, "verify", 1, `"deleted": it is only here`, `"replaced"`, `bucket "late"`)
	m.run(t, "finish", 0, switchOffAdvice)
	m.run(t, "verify --data", 0, "the same")
	for _, bucket := range []string{"plain", "late"} {
		require.Equal(t, m.from.describe(t, bucket, hasVersions), m.to.describe(t, bucket, hasVersions))
	}
	if hasVersions {
		m.requireSame(t, "history")
	}
}

func TestMigrateFromCatena(t *testing.T) {
	needGate(t)
	m := betweenCatenas(t)
	m.moveEverything(t, true)

	m.to.put(t, "late/key", "written here")
	m.to.put(t, "late/new", "written here")
	want := m.to.describe(t, "late", true)
	m.run(t, "FROM --json", 0, `"may_switch_off": true`)
	m.from.put(t, "late/forgotten", "written there")
	m.run(t, "FROM", 1, `"forgotten": the source has changed`)
	m.run(t, "finish", 1, `"forgotten"`)
	m.run(t, "abandon late --yes", 1, "has finished")
	require.Equal(t, want, m.to.describe(t, "late", true))
}

func TestMigrateRefuses(t *testing.T) {
	needGate(t)
	m := betweenCatenas(t)
	m.run(t, "FROM", 1, "no bucket")
	m.from.put(t, "free", "")
	m.from.put(t, "taken", "")
	m.to.put(t, "taken", "")
	m.to.put(t, "taken/mine", "x")
	m.run(t, "FROM", 1, `bucket "taken"`, "copied nothing")
	m.run(t, "FROM --dry-run", 1, `bucket "taken"`)
	m.run(t, "abandon taken --yes", 1, "has no migration")
	m.run(t, "FROM typo", 1, "no bucket typo")
	m.run(t, "finish", 1, "there is no migration")
	m.run(t, "--from "+m.srv.Endpoint(), 1, "Catena itself")
	m.run(t, "", 2, "--from")
	m.run(t, "FROM free/prefix", 2, "not the name of a bucket")
	m.run(t, "FROM --concurrency 0", 2, "--concurrency")
	m.run(t, "FROM --bandwidth 50", 2, "--bandwidth")
	require.NotContains(t, m.run(t, "--from http://user:hunter2@"+m.from.addr, 2, "without keys"), "hunter2")
	m.from.secret = "wrong"
	m.run(t, "FROM", 1, "SignatureDoesNotMatch")
	m.from.secret = ""
	m.run(t, "FROM", 2, "CATENA_SOURCE_SECRET_KEY")
	m.run(t, "status", 0, "no migrations")
	require.Len(t, m.to.describe(t, "taken", true), 1)
}

func TestMigrateReadsKeysFromFiles(t *testing.T) {
	longtest.Skip(t)
	m := betweenCatenas(t)
	m.from.put(t, "bucket", "")
	for name, key := range map[string]string{"ACCESS": m.from.access, "SECRET": m.from.secret} {
		file := filepath.Join(t.TempDir(), name)
		require.NoError(t, os.WriteFile(file, []byte("\ufeff"+key+"\r\n"), 0o600))
		m.env = append(m.env, "CATENA_SOURCE_"+name+"_KEY_FILE="+file)
	}
	m.run(t, "FROM", 2, "both CATENA_SOURCE_ACCESS_KEY and")
	m.from.access, m.from.secret = "", ""
	m.run(t, "FROM", 0, switchOffAdvice)
}

func TestMigrateFollows(t *testing.T) {
	longtest.Skip(t)
	m := betweenCatenas(t)
	m.from.put(t, "bucket", "", "X-Amz-Object-Ownership", "ObjectWriter")
	for _, key := range []string{"deleted", "public", "hidden", "x/../odd//\x01"} {
		m.from.put(t, "bucket/"+key, key, "X-Amz-Acl", "public-read", "Expires", "0")
	}
	follower := m.start(t, "FROM --follow")
	follower.await(t, "caught up")
	m.from.do(t, "DELETE", "bucket/deleted", "", "")
	require.Eventually(t, func() bool {
		_, _, err := m.to.try("GET", "bucket/deleted", "", "")
		return err != nil
	}, time.Minute, 50*time.Millisecond)
	m.from.do(t, "PUT", "bucket/hidden", "acl=", "", "X-Amz-Acl", "private")
	require.NoError(t, m.from.sdk(t).EnableVersioning(t.Context(), "bucket"))
	m.from.put(t, "bucket/x/../odd//\x01", "second")
	require.NoError(t, m.from.sdk(t).SuspendVersioning(t.Context(), "bucket"))
	m.from.do(t, "DELETE", "bucket/x/../odd//\x01", "", "")
	m.run(t, "finish", 0, switchOffAdvice)
	follower.wait(t, 0, "taken over")
	m.run(t, "verify", 0)
	m.requireSame(t, "bucket")
	for key, want := range map[string]int{"public": 200, "hidden": 403} {
		res, err := http.Get(m.srv.Endpoint() + "/bucket/" + key)
		require.NoError(t, err)
		res.Body.Close()
		require.Equal(t, want, res.StatusCode, key)
	}
}

func TestMigrateLeftovers(t *testing.T) {
	longtest.Skip(t)
	m := betweenCatenas(t)
	for _, bucket := range []string{"good", "uploading", "vanishing"} {
		m.from.put(t, bucket, "")
		m.from.put(t, bucket+"/key", "x")
	}
	m.from.startUpload(t, "uploading/half")
	m.run(t, "FROM --dry-run", 1, `upload "half"`)
	m.run(t, "FROM", 1, `upload "half"`, "stay closed")
	m.run(t, "status", 0, `upload "half"`, "stopped")
	m.requireClosed(t, "good")

	m.from.do(t, "DELETE", "vanishing/key", "", "")
	m.from.do(t, "DELETE", "vanishing", "", "")
	m.run(t, "finish", 1, "no longer has it")
	m.run(t, "abandon vanishing", 2, "--yes")
	require.Len(t, m.to.describe(t, "vanishing", true), 1)
	m.run(t, "abandon vanishing --yes", 0)

	require.NotContains(t, m.run(t, "finish good", 0, "uploading has not been migrated"), switchOffAdvice)
	m.run(t, "finish --accept-leftovers", 1, `upload "half"`, "are open")
	m.to.put(t, "uploading/new", "x")
	m.run(t, "FROM", 1, `upload "half"`)
}

func TestMigrateOverTLS(t *testing.T) {
	longtest.Skip(t)
	m := newMoveRig(t, sideOf(serveKillable(t, harness.Options{})), serve(t, true))
	m.proxy = httptest.NewTLSServer(m.proxy.Config.Handler)
	defer m.proxy.Close()
	ca := filepath.Join(t.TempDir(), "ca.pem")
	require.NoError(t, os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: m.proxy.Certificate().Raw}), 0o600))
	m.from.put(t, "bucket", "")
	m.from.put(t, "bucket/key", "x")
	line := "FROM --tls-self-signed --dir " + m.srv.Dirs[0]
	m.run(t, line, 1, "--source-ca")
	m.run(t, line+" --source-ca "+ca, 0, switchOffAdvice)
}

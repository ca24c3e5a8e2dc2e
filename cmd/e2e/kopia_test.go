package e2e

import (
	"encoding/json"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
)

// TestKopiaWithRetention lets kopia lock its blobs, extend the locks, and collect a deleted snapshot. After everything was deleted,
// kopia restores that snapshot from the versions of an earlier time.
func TestKopiaWithRetention(t *testing.T) {
	longtest.Skip(t)
	needOptionalClients(t, "kopia")
	f := plainFront(t)
	bucket := f.newLockedBucket(t, "kopia")
	env := append(f.env(t), "KOPIA_PASSWORD=only for this test", "KOPIA_CHECK_FOR_UPDATES=false")
	kopia := func(args ...string) string { t.Helper(); return f.command(t, env, "kopia", args...) }
	snapshot := func(dir string) string {
		var created struct{ ID string }
		require.NoError(t, json.Unmarshal([]byte(kopia("snapshot", "create", "--json", dir)), &created))
		return created.ID
	}
	retainedUntil := func() time.Time {
		_, until, err := bucket.c.GetObjectRetention(t.Context(), bucket.name, "kopia.repository", "")
		require.NoError(t, err)
		return *until
	}
	storage := []string{"s3", "--bucket", bucket.name, "--endpoint", f.srv.S3, "--disable-tls"}
	kopia(slices.Concat([]string{"repository", "create"}, storage, []string{"--retention-mode", "COMPLIANCE", "--retention-period", "72h"})...)
	kopia("maintenance", "set", "--extend-object-locks", "true")
	deleted, kept := filepath.Dir(randomFile(t, 30*mib)), goSource(t, "crypto")
	ids := map[string]string{deleted: snapshot(deleted), kept: snapshot(kept)}
	before, firstLock := time.Now().Truncate(time.Second).Add(time.Second), retainedUntil()
	time.Sleep(time.Until(before.Add(time.Second))) // kopia compares whole seconds

	kopia("snapshot", "delete", "--delete", ids[deleted])
	kopia("maintenance", "run", "--full", "--safety", "none")
	require.NotEmpty(t, bucket.markers("p"), "maintenance has removed no pack")
	require.True(t, retainedUntil().After(firstLock), "maintenance has not extended the locks")
	kopia("snapshot", "verify", "--verify-files-percent", "100")
	kopia("repository", "disconnect")

	bucket.attack()
	kopia(slices.Concat([]string{"repository", "connect"}, storage, []string{"--point-in-time", before.Format(time.RFC3339)})...)
	for dir, id := range ids {
		target := t.TempDir()
		kopia("snapshot", "restore", id, target)
		sameTree(t, dir, target)
	}
}

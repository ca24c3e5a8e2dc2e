package e2e

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
	"catena/cmd/internal/manage/adminapi"
)

const firstSegment = "store/seg/00000001.seg"

// One node loses its log while it runs, and another one while it is down. Each has only one disk.
func TestNodesSalvageTheirStores(t *testing.T) {
	longtest.Skip(t)
	t.Parallel()
	root, objects := t.TempDir(), &goneObjects{t: t}
	a := newNode(t, root, "server", "a").start()
	objects.writeSome(a)
	b := newNode(t, root, "server", "b").start("--join", a.invite())
	c := newNode(t, root, "server", "c").start("--join", a.invite())
	a.await(func(st adminapi.Status) bool { return len(st.Stores) == 3 })
	a.must("factor", "3")
	a.await(isHealthy)
	awaitSalvage := func(n *clusterNode) {
		n.await(func(adminapi.Status) bool { return strings.Contains(n.log.String(), "store repaired") })
		n.await(isHealthy)
		require.Contains(t, n.log.String(), "store salvaged")
		objects.readThrough(n)
	}

	require.NoError(t, os.Truncate(filepath.Join(b.Dirs[0], firstSegment), 5*4096))
	awaitSalvage(b)

	require.NoError(t, c.Stop(30*time.Second))
	require.NoError(t, os.Truncate(filepath.Join(c.Dirs[0], firstSegment), 5*4096))
	require.NoError(t, os.Truncate(filepath.Join(c.Dirs[0], "store/STORE"), 10))
	awaitSalvage(c.start())
}

func TestTheOnlyStoreIsSalvagedAndForced(t *testing.T) {
	longtest.Skip(t)
	t.Parallel()
	objects := &goneObjects{t: t}
	n := newNode(t, t.TempDir(), "server", "a").start()
	objects.writeSome(n)
	require.NoError(t, objects.put()) // a large one, so that the last batch has no payload
	dir := n.Dirs[0]
	fails := func(command, want string) {
		out, err := operate(t, n.Server, "store", command, dir)
		require.Error(t, err, out)
		require.Contains(t, out, want)
	}
	fails("check", "is in use")
	require.NoError(t, n.Stop(30*time.Second))
	n.must("store", "check", dir)
	require.Contains(t, n.must("store", "rebuild", dir), "Objects were NOT verified")

	log, err := os.ReadFile(filepath.Join(dir, firstSegment))
	require.NoError(t, err)
	require.NoError(t, os.Truncate(filepath.Join(dir, firstSegment), int64(bytes.LastIndex(log, []byte("BTCH")))))
	fails("check", "log truncated at record")
	fails("rebuild", "--i-accept-data-loss")
	salvageAndForce(t, n, "keep")
	objects.writeSome(n)
	objects.readAll()
}

func salvageAndForce(t *testing.T, n *clusterNode, uncertain string) {
	var report struct{ Replicas []struct{ Chain int } }
	out := n.must("store", "rebuild", n.Dirs[0], "--i-accept-data-loss", "--uncertain", uncertain, "--json")
	require.NoError(t, json.Unmarshal([]byte(out), &report))
	n.launch()
	require.Eventually(t, func() bool { _, err := operate(t, n.Server, "status"); return err == nil }, time.Minute, 50*time.Millisecond)
	n.await(func(st adminapi.Status) bool {
		text, _ := json.Marshal(st.Trouble)
		return bytes.Count(text, []byte("can start the chain from")) >= len(report.Replicas)
	})
	require.Contains(t, n.statusText(), "`catena recover` can start the chain")
	n.must("force", "all", n.Dirs[0], "--reason", "test", "--i-accept-data-loss")
	n.await(func(st adminapi.Status) bool { return st.Below == 0 })
	require.NoError(t, n.WaitReady(t.Context()))
}

// The store loses its rows and the record of a delete.
func TestForcedTabletListsNoDeletedObject(t *testing.T) {
	longtest.Skip(t)
	t.Parallel()
	const key = "deleted-in-the-gap"
	ctx, objects := t.Context(), &goneObjects{t: t}
	n := newNode(t, t.TempDir(), "server", "a").start()
	objects.writeSome(n)
	_, err := objects.c.PutObject(ctx, "bucket", key, strings.NewReader("x"), 1, minio.PutObjectOptions{})
	require.NoError(t, err)
	require.NoError(t, objects.c.RemoveObject(ctx, "bucket", key, minio.RemoveObjectOptions{}))
	objects.kept = nil
	objects.writeSome(n)
	require.NoError(t, n.Stop(30*time.Second))

	segment := filepath.Join(n.Dirs[0], firstSegment)
	log, err := os.ReadFile(segment)
	require.NoError(t, err)
	log[bytes.LastIndex(log, []byte(key))] ^= 1
	require.NoError(t, os.WriteFile(segment, log, 0o600))
	require.NoError(t, os.RemoveAll(filepath.Join(n.Dirs[0], "store/rows")))
	out, err := operate(t, n.Server, "store", "rebuild", n.Dirs[0], "--i-accept-data-loss")
	require.Error(t, err, out)
	require.Regexp(t, `uncertain +bucket +"`+key, out)

	salvageAndForce(t, n, "omit")
	objects.writeSome(n)
	objects.readAll()
	var listed []string
	for o := range objects.c.ListObjects(ctx, "bucket", minio.ListObjectsOptions{}) {
		listed = append(listed, o.Key)
	}
	require.Equal(t, []string{"3", "4", "5", "6"}, listed)
	n.must("fsck")
}

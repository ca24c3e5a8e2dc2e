package store

import (
	"bytes"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain/index"
	"catena/objectd/store/internal/segment"
	"catena/objectd/vfs"
)

// requireDamaged checks that only the payload of one row cannot be read.
func requireDamaged(t *testing.T, s *Store, key string, others map[string]string) {
	t.Helper()
	want := map[string]string{key: ""}
	for k, v := range others {
		want[k] = v
	}
	require.Equal(t, want, readRows(t, s, ix))
	r, err := s.Reader(ix)
	require.NoError(t, err)
	_, _, err = r.Payload([]byte(key))
	require.ErrorIs(t, err, ErrDamaged)
	require.ErrorContains(t, err, fmt.Sprintf("row %q", key))
	require.NoError(t, r.Close())
}

// Regression: one damaged payload stopped every copy of its replica.
func TestDamagedPayloadIsCopiedWithItsDamage(t *testing.T) {
	from, to := vfs.NewMem(), vfs.NewMem()
	source, target := open(t, from), open(t, to)
	require.NoError(t, appendAll(source, created()))
	require.NoError(t, appendAll(target, created(), BeginInstall(ix)))
	good, bad := bytes.Repeat([]byte("good"), 20), bytes.Repeat([]byte("bad"), 30)
	commit(t, source, ix, entryOf(1, putRow("a", "1"), nil))
	commit(t, source, ix, entryOf(2, bodyRow("bad"), bad))
	commit(t, source, ix, entryOf(3, bodyRow("good"), good))
	damagePayload(t, from, bad)

	page, err := source.ReadPage(ix, nil, 10, 1<<20)
	require.NoError(t, err)
	require.NoError(t, source.Close())
	short := index.Row{Key: []byte("short"), Payload: []byte("x"), Damage: ErrDamaged, Flaw: 1}
	for _, rows := range [][]index.Row{page.Rows, {short}} {
		require.NoError(t, wait(func(done func(error)) { target.InstallPage(ix, index.Page{Rows: rows}, done) }))
	}
	require.NoError(t, target.EndInstall(ix, index.Applied{Seq: 3, Rev: 3}))
	others := map[string]string{"a": "1", "good": "payload:" + string(good), "short": ""}
	requireDamaged(t, target, "bad", others)
	requireDamaged(t, target, "short", map[string]string{"a": "1", "good": others["good"], "bad": ""})
	rebuilt, _ := rebuiltRows(t, to)
	require.Equal(t, readRows(t, target, ix), rebuilt)
	require.NoError(t, target.Close())
}

// Regression: after a restart, nobody knew that a replica had been filled with damaged rows.
func TestDamagedRowIsKnownAfterARestart(t *testing.T) {
	mem := vfs.NewMem()
	s := open(t, mem)
	require.NoError(t, appendAll(s, created()))
	good := bytes.Repeat([]byte("good"), 20)
	var page index.Page
	for _, key := range []string{"damaged", "repaired"} {
		page.Rows = append(page.Rows, index.Row{Key: []byte(key), Payload: good, Damage: ErrDamaged, Flaw: 1})
	}
	page.Rows = append(page.Rows, index.Row{Key: []byte("intact"), Payload: good})
	require.NoError(t, wait(func(done func(error)) { s.InstallPage(ix, page, done) }))
	require.NoError(t, wait(func(done func(error)) { s.RepairPayload(ix, []byte("repaired"), good, done) }))
	_, rebuilt := rebuiltRows(t, mem)
	require.NoError(t, s.Close())
	for range 2 {
		s = open(t, mem)
		require.Equal(t, [][]byte{[]byte("damaged")}, s.Replicas()[0].DamagedRows)
		require.NoError(t, s.Close())
	}
	require.Equal(t, [][]byte{[]byte("damaged")}, rebuilt.DamagedRows)
}

// Regression: a live row with a damaged payload kept its segment, and with it all later ones.
func TestDamagedPayloadDoesNotKeepTheLog(t *testing.T) {
	mem := vfs.NewMem()
	s := open(t, mem)
	require.NoError(t, appendAll(s, created()))
	bad := bytes.Repeat([]byte("bad"), 30)
	commit(t, s, ix, entryOf(1, bodyRow("bad"), bad))
	damagePayload(t, mem, bad)
	churn := chunkBytes(2, 40_000)
	for seq := uint64(2); s.segs.Get(1, 1) != nil; seq++ {
		require.Less(t, seq, uint64(100), "the first segment is never freed")
		commit(t, s, ix, entryOf(seq, bodyRow("churn"), churn))
		require.NoError(t, s.Maintain())
	}
	requireDamaged(t, s, "bad", map[string]string{"churn": "payload:" + string(churn)})
	require.NoError(t, s.Close())
}

// The repair must survive a crash before the rows are flushed.
func TestPayloadIsRepaired(t *testing.T) {
	mem := vfs.NewMem()
	s := open(t, mem)
	require.NoError(t, appendAll(s, created()))
	good := bytes.Repeat([]byte("good"), 20)
	page := index.Page{Rows: []index.Row{{Key: []byte("a"), Payload: good, Damage: ErrDamaged, Flaw: 1}}}
	require.NoError(t, wait(func(done func(error)) { s.InstallPage(ix, page, done) }))
	requireDamaged(t, s, "a", nil)
	for _, key := range []string{"a", "deleted"} {
		require.NoError(t, wait(func(done func(error)) { s.RepairPayload(ix, []byte(key), good, done) }))
	}
	want := map[string]string{"a": "payload:" + string(good)}
	require.Equal(t, want, readRows(t, s, ix))
	rebuilt, _ := rebuiltRows(t, mem)
	require.Equal(t, want, rebuilt)
	require.NoError(t, s.Close())
}

// Regression: a copy forward that was read before the repair brought the damage back.
func TestCopyForwardKeepsARepair(t *testing.T) {
	mem, s := begin(t)
	good := bytes.Repeat([]byte("good"), 20)
	commit(t, s, ix, entryOf(1, bodyRow("a"), good))
	damagePayload(t, mem, good)
	fill(t, s)
	recs, err := s.copier.collect(&copying{until: 1, next: []byte{keyReplica}})
	require.NoError(t, err)
	require.Len(t, recs, 1)
	require.NoError(t, wait(func(done func(error)) { s.RepairPayload(ix, []byte("a"), good, done) }))
	require.NoError(t, s.appender.putCopies(recs))
	require.Equal(t, map[string]string{"a": "payload:" + string(good)}, readRows(t, s, ix))
	require.NoError(t, s.Close())
}

// Regression: a payload in an unreadable sector kept its segment, and with it all later ones.
func TestUnreadablePayloadDoesNotKeepTheLog(t *testing.T) {
	for name, brief := range map[string]bool{"for a moment": true, "for good": false} {
		t.Run(name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { churnUntilFreed(t, brief) }) })
	}
}

// churnUntilFreed writes until the first segment is freed. That contains a payload that cannot be read. If brief is
// set, it can be read after the store has reported the damage, and must not be lost.
func churnUntilFreed(t *testing.T, brief bool) {
	var unreadable atomic.Bool
	cfg := testConfig(&vfs.Hook{FS: vfs.NewMem(), Before: func(op vfs.Op) error {
		if op.Kind == vfs.OpRead && strings.HasSuffix(op.Name, segment.Name(1)) && unreadable.Load() {
			return vfs.ErrIO
		}
		return nil
	}})
	reported := 0
	cfg.OnDamage = func(k Key, err error) {
		require.Equal(t, ix, k)
		require.ErrorIs(t, err, vfs.ErrIO)
		reported++
		unreadable.Store(!brief)
	}
	s, err := Open(cfg)
	require.NoError(t, err)
	require.NoError(t, appendAll(s, created()))
	payload, churn := bytes.Repeat([]byte("rare"), 30), chunkBytes(2, 40_000)
	commit(t, s, ix, entryOf(1, bodyRow("rare"), payload))
	unreadable.Store(true)
	for seq := uint64(2); s.segs.Get(1, 1) != nil; seq++ {
		require.Less(t, seq, uint64(100), "the first segment is never freed")
		commit(t, s, ix, entryOf(seq, bodyRow("churn"), churn))
		require.NoError(t, s.Maintain())
		time.Sleep(10 * time.Second)
	}
	require.Positive(t, reported)
	others := map[string]string{"churn": "payload:" + string(churn)}
	if brief {
		others["rare"] = "payload:" + string(payload)
		require.Equal(t, others, readRows(t, s, ix))
	} else {
		requireDamaged(t, s, "rare", others)
	}
	require.NoError(t, s.Close())
}

// Regression: a new disk was filled with damaged rows, and status named it as the one to replace first.
func TestCopiedDamageDoesNotCountAgainstTheDisk(t *testing.T) {
	s := open(t, vfs.NewMem())
	defer s.Close()
	require.NoError(t, appendAll(s, created(), BeginInstall(ix)))
	row := index.Row{Key: []byte("bad"), Payload: bytes.Repeat([]byte("bad"), 30), Damage: ErrDamaged, Flaw: 1}
	require.NoError(t, wait(func(done func(error)) { s.InstallPage(ix, index.Page{Rows: []index.Row{row}}, done) }))
	require.NoError(t, s.EndInstall(ix, index.Applied{Seq: 1, Rev: 1}))
	requireDamaged(t, s, "bad", nil)
	require.Zero(t, s.Stats().DamagedReads)
}

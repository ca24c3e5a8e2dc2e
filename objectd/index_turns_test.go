package objectd

import (
	"bytes"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"catena/chain"
	"catena/chain/index"
	"catena/chain/longtest"
	"catena/chain/tablet"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// tabletJoin is a tablet whose member on the third disk leaves and joins.
type tabletJoin struct {
	*host
	epoch        uint64
	objects, ops int
	time         int64
	feature      uint32
	logged       bytes.Buffer
}

const joinObjectBytes, joinCap = 64 << 10, 1 << 20

func newTabletJoin(t *testing.T, members ...chain.ReplicaID) *tabletJoin {
	j := &tabletJoin{host: newHost(t, 3), feature: chain.FeatureRepair}
	j.segmentSize, j.log = 4<<20, slog.New(slog.NewTextHandler(&j.logged, nil))
	j.start()
	j.configure(members)
	require.NoError(t, setBucket(t, j.node, 1, tablet.Unversioned))
	return j
}

func (j *tabletJoin) configure(serving []chain.ReplicaID, syncing ...chain.ReplicaID) {
	j.epoch++
	m := chainsOn(j.epoch, j.epoch, serving...)
	c := m.Chains[indexChain]
	c.Factor, c.Syncing = 3, syncing
	m.Chains = map[chain.ChainID]chain.Config{indexChain: c}
	m.Feature, m.Repair.Cap = j.feature, joinCap
	j.node.SetMap(m)
	j.time = order(j.t, j.node, on(0), byte(100+j.epoch)).Time
}

// write writes objects with ascending keys, which lie ahead of any snapshot.
func (j *tabletJoin) write(bytes int) {
	for range bytes / joinObjectBytes {
		j.objects++
		j.put(j.objects)
	}
}

func (j *tabletJoin) put(key int) {
	layout := tablet.Layout{Kind: tablet.LayoutInline, Blob: chain.BlobID{3, byte(j.ops), byte(j.ops >> 8)}}
	j.propose(key, &tablet.PutObject{Object: tablet.Object{Size: joinObjectBytes, Layout: layout}, Bytes: make([]byte, joinObjectBytes)})
}

func (j *tabletJoin) propose(key int, action tablet.Action) {
	j.ops++
	a, err := j.node.Propose(j.t.Context(), indexChain, on(0), &tablet.Command{
		Op: chain.OpID{3, byte(j.ops), byte(j.ops >> 8)}, Tablet: 1, Generation: 1, Bucket: chain.BucketID{1}, BucketGen: 1,
		Key: fmt.Sprintf("k%05d", key), ObservedTime: j.time, Action: action,
	})
	require.NoError(j.t, err)
	require.Equal(j.t, tablet.StatusOK, a.Status, a.Detail)
	j.time = a.Time
}

func (j *tabletJoin) replica(disk int) *indexReplica {
	return j.node.replicas.lookup(address{indexChain, on(disk)}).(*indexReplica)
}

func (j *tabletJoin) rows(disk int) (rows []index.Row) {
	require.NoError(j.t, j.replica(disk).eachPage(nil, func(p *index.Page) bool { rows = append(rows, p.Rows...); return true }))
	return rows
}

func (j *tabletJoin) isReported(kind chain.ReportKind) bool {
	j.master.mu.Lock()
	defer j.master.mu.Unlock()
	return slices.ContainsFunc(j.master.reports, func(r chain.Report) bool { return r.Kind == kind && r.Replica == on(2) })
}

// joinUnderWrites joins the third disk while clients write faster than the cap. It must copy about the given bytes, at the cap.
func (j *tabletJoin) joinUnderWrites(lacks, rate int) {
	// The source reads on until the joiner has synced a piece and asks for a pause. If reads took no simulated time,
	// the real scheduler would decide how far it gets.
	j.delay[1].read.Store(int64(time.Microsecond))
	j.configure([]chain.ReplicaID{on(0), on(1)}, on(2))
	began, atCap := time.Now(), time.Duration(lacks/joinCap)*time.Second
	waitFor(j.t, atCap+3*time.Second, func() bool {
		before := time.Now()
		j.write(rate / 10)
		require.Zero(j.t, time.Since(before), "clients wait for the joiner")
		return j.isReported(chain.ReportInSync)
	})
	require.Greater(j.t, time.Since(began), atCap/2)
	require.InEpsilon(j.t, lacks, j.replica(2).copied.Load(), 0.1)
	synctest.Wait()
	require.Equal(j.t, j.rows(1), j.rows(2))
}

// countLogged stops the node, and returns how often it has logged a message.
func (j *tabletJoin) countLogged(message string) int {
	j.stop()
	return bytes.Count(j.logged.Bytes(), []byte(message))
}

func TestSnapshotEndsUnderWritesAboveItsCap(t *testing.T) {
	longtest.Skip(t)
	synctest.Test(t, func(t *testing.T) {
		j := newTabletJoin(t, on(0), on(1))
		j.write(20 << 20)
		time.AfterFunc(10*time.Second, func() {
			applied, err := j.replica(2).disk.st.Applied(j.replica(2).key)
			assert.NoError(t, err)
			assert.Greater(t, applied.Seq, uint64(40<<20/joinObjectBytes), "new entries wait for the last page")
		})
		j.joinUnderWrites(20<<20, 3*joinCap)
		require.Equal(t, 1, j.countLogged("snapshot of a tablet begins"))
	})
}

func TestJoinerGetsScatteredPayloadsInTheOrderOfTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const objects = 400
		j := newTabletJoin(t, on(0), on(1))
		for _, key := range rand.New(rand.NewPCG(1, 0)).Perm(objects) {
			j.put(key)
		}
		source := j.replica(1).disk.st
		require.NoError(t, source.Maintain())
		j.feature = chain.FeatureDiskOrder
		j.delay[1].read.Store(int64(80 * time.Millisecond))
		j.configure([]chain.ReplicaID{on(0), on(1)}, on(2))
		isSweeping := func() bool { return j.replica(2).copied.Load() > 8<<20 }
		waitFor(t, time.Minute, isSweeping)
		j.stop()
		j.start()
		j.configure([]chain.ReplicaID{on(0), on(1)}, on(2))
		before, key := j.delay[1].reads.Load(), 0
		waitFor(t, time.Minute, func() bool {
			if key += 7; key < objects {
				j.propose(key, &tablet.DeleteObject{})
				j.put(key - 1)
			}
			return j.isReported(chain.ReportInSync)
		})
		require.Less(t, j.delay[1].reads.Load()-before, int64(objects/8))
		require.Less(t, j.replica(2).copied.Load(), int64(objects*joinObjectBytes-4<<20), "the copy began again")
		j.delay[1].read.Store(0)
		synctest.Wait()
		require.Equal(t, j.rows(1), j.rows(2))
		require.Equal(t, 1, j.countLogged("snapshot of a tablet begins"))
	})
}

func TestInspectKeepsTheOrderOfKeysOnASlowDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := newTabletJoin(t, on(0), on(1))
		for _, key := range rand.New(rand.NewPCG(1, 0)).Perm(400) {
			j.put(key)
		}
		require.NoError(t, j.replica(1).disk.st.Maintain())
		j.feature = chain.FeatureDiskOrder
		j.configure([]chain.ReplicaID{on(0), on(1)})
		j.delay[1].read.Store(int64(80 * time.Millisecond))
		var names []string
		_, err := j.node.Inspect(indexChain, on(1), func(it Item) bool { names = append(names, it.Name); return true })
		j.delay[1].read.Store(0)
		require.NoError(t, err)
		require.Len(t, names, len(j.rows(0)))
		require.True(t, slices.IsSorted(names))
	})
}

func TestReturningMemberCopiesOnlyWhatItMissed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := newTabletJoin(t, on(0), on(1), on(2))
		j.write(2 << 20)
		j.configure([]chain.ReplicaID{on(0), on(1)})
		j.write(12 << 20)
		j.joinUnderWrites(12<<20, 3*joinCap/2)
		require.Zero(t, j.countLogged("snapshot of a tablet begins"))
	})
}

func TestPageOmitsRowsThatEntriesHaveOvertaken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := newTabletJoin(t, on(0), on(1))
		j.write(3 * joinObjectBytes)
		r, old := j.replica(1), j.rows(1)
		at, err := r.disk.st.Applied(r.key)
		require.NoError(t, err)
		j.put(1)
		j.propose(2, &tablet.DeleteObject{})
		e := index.InstallPage{Page: index.Page{Rows: old}}
		e.Newer, err = r.disk.st.ReadEntries(r.key, at.Seq+1, at.Seq+2, backlogBytes)
		require.NoError(t, err)
		require.NoError(t, omitOvertaken(&e))

		unchanged := slices.DeleteFunc(j.rows(1), func(row index.Row) bool {
			return !slices.ContainsFunc(old, func(o index.Row) bool { return assert.ObjectsAreEqual(o, row) })
		})
		require.Equal(t, unchanged, e.Page.Rows)
	})
}

func TestMissingBacklogIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := newTabletJoin(t, on(0), on(1), on(2))
		j.configure([]chain.ReplicaID{on(0), on(1)})
		j.write(2 << 20)
		j.stop()
		j.start()
		j.configure([]chain.ReplicaID{on(0), on(1)}, on(2))
		waitFor(t, time.Second, func() bool { return j.isReported(chain.ReportTooFarBehind) })
		require.Equal(t, 1, j.countLogged("backlog lacks entries"))
	})
}

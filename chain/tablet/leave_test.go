package tablet_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	. "catena/chain/tablet"
)

var leftCode = chain.Code{K: 2, M: 2}

// inLeftCode puts the last chunk of a PutObject or PutPart into a group of leftCode.
func inLeftCode(a Action, group chain.ChainID) Action {
	var extents []Extent
	switch a := a.(type) {
	case *PutObject:
		extents = extentsOf(a.Object.Layout, a.Manifest)
	case *PutPart:
		extents = extentsOf(a.Part.Layout, a.Manifest)
	}
	e := &extents[len(extents)-1]
	e.Chain, e.Code, e.ShardSize = group, leftCode, e.Length/2
	return a
}

func extentsOf(l Layout, m *Manifest) []Extent {
	if m != nil {
		return m.Extents
	}
	return l.Extents
}

func TestAFenceRefusesOnlyEarlierChunksOfItsGroups(t *testing.T) {
	w := newWorld(t)
	w.mustOK(w.cmd("z", &CreateUpload{ID: id(1)}))
	stamp := w.Applied.Time
	pending, _ := w.propose(w.cmd("a", inLeftCode(chunked(2, 1), 9)))
	require.Equal(t, StatusOK, pending.Status)
	fence, err := DecodeCommand(EncodeCommand(new(w.cmd("", &CodeFence{Code: leftCode, LastChain: 9}))))
	require.NoError(t, err)
	w.mustOK(*fence)
	require.Len(t, w.ask("", AskCodeUsers{Codes: []chain.Code{leftCode}}).CodeUsers.Users, 1, "earlier entries have committed")
	w.mustOK(w.cmd("", &CodeFence{Code: leftCode, LastChain: 3}))
	w.mustOK(w.cmd("", &CodeFence{Code: chain.DefaultCode, LastChain: 20}))

	left, right, err := w.Split(chain.OwnerKey(bucket, "m"), 8)
	require.NoError(t, err)
	require.NoError(t, left.Restart())
	halves := map[string]*world{"a": {t: t, Replica: left, ops: 100}, "z": {t: t, Replica: right, ops: 200}}
	for key, half := range halves {
		send := func(a Action, stamp int64) Status {
			c := half.cmd(key, a)
			c.Stamp = stamp
			return half.do(c).Status
		}
		old := inLeftCode(chunked(3, 1), 9).(*PutObject).Object.Layout
		convert := &Convert{Version: NullVersion, Size: 1 << 20, Layout: old}
		for _, a := range []Action{inLeftCode(chunked(3, 1), 9), inLeftCode(chunked(3, 18), 9), inLeftCode(part(1, 1, 4, 18), 9), convert} {
			require.Equal(t, RefusedStamp, send(a, stamp), "%s: %T", key, a)
		}
		require.Equal(t, StatusOK, send(chunked(5, 1), stamp), "copies")
		require.Equal(t, StatusOK, send(inLeftCode(chunked(6, 1), 10), stamp), "a group of the code after it was enabled again")
		require.Equal(t, StatusOK, send(inLeftCode(chunked(7, 1), 9), half.Applied.Time), "the cluster has kept the code")
	}

	w.beginSplit()
	require.Equal(t, RefusedTablet, w.do(w.cmd("", &CodeFence{Code: leftCode})).Status)
}

// mover changes the keys of a standby at random, so that their chunks move between all kinds of rows.
type mover struct {
	*standby
	rng   *rand.Rand
	blobs int
	// uploads has the open upload of each key, whose only part has the next id.
	uploads map[string]int
}

func (m *mover) send(key string, a Action) {
	c := m.cmd(key, a)
	c.BucketGen = m.row.Generation
	if m.row.Migration.IsReplica() {
		c.Run = sourceRun
	}
	require.False(m.t, m.do(c).Status.Refused(), "%T", a)
}

func (m *mover) step(mayCode bool) {
	m.blobs += 2
	key := fmt.Sprint("k", m.rng.IntN(6))
	version := fmt.Sprint("v", m.rng.IntN(3))
	write := func(a Action) {
		if mayCode && m.rng.IntN(3) == 0 {
			inLeftCode(a, 9)
		}
		m.send(key, a)
	}
	switch upload, chunks := m.uploads[key], 1+17*m.rng.IntN(2); m.rng.IntN(5) {
	case 0:
		put := chunked(m.blobs, chunks)
		put.Object.VersionID, put.Object.Modified = version, t0
		write(put)
	case 1:
		m.send(key, &DeleteObject{Version: version})
	case 2:
		if kept := m.standby.queryFrom(AskKept{Max: MaxPage}).Kept; len(kept) > 0 {
			it := kept[m.rng.IntN(len(kept))]
			m.send(it.Key, []Action{reinstateOf(&it.Row), &DropKept{ID: it.Row.KeptID(), Force: true}}[m.rng.IntN(2)])
		}
	default:
		if upload == 0 {
			m.uploads[key] = m.blobs
			m.send(key, &CreateUpload{ID: id(m.blobs)})
			write(part(m.blobs, 1, m.blobs+1, 18))
			return
		}
		done := complete(upload, 18<<20, 1, upload+1)
		done.Object.VersionID, done.Object.Modified = version, t0
		m.send(key, []Action{done, &Abort{Upload: id(upload)}}[m.rng.IntN(2)])
		delete(m.uploads, key)
	}
}

func (s *standby) queryFrom(a Ask) Result { return s.queryAt(chain.OwnerKey(bucket, ""), a) }

func (s *standby) queryAt(owner []byte, a Ask) Result {
	q := Query{Tablet: s.Tablet.ID, Generation: s.Tablet.Generation, BucketGen: s.row.Generation, Ask: a}
	q.Bucket, q.Key = chain.ParseOwnerKey(owner)
	r, err := s.Query(q)
	require.NoError(s.t, err)
	return r
}

// Audit knows the truth by another way: it begins at the part rows. No release is completed, so the keys with chunks in the code stay the same.
func TestAScanFindsEachKeyOfACodeWhileItsChunksMove(t *testing.T) {
	for seed := range uint64(300) {
		m := &mover{standby: newStandby(t, VersioningEnabled), rng: rand.New(rand.NewPCG(seed, 88)), uploads: map[string]int{}}
		for range 30 {
			m.step(true)
		}
		found := map[string]bool{}
		for from, isDone := []byte(nil), false; !isDone; isDone = len(from) == 0 {
			page := m.queryAt(from, AskCodeUsers{Codes: []chain.Code{leftCode}, MaxSteps: 1 + m.rng.IntN(3)}).CodeUsers
			for _, u := range page.Users {
				found[u.Key] = true
			}
			for range 8 {
				m.step(false)
			}
			from = page.Next
		}
		audit, err := Audit(m.Rows, &m.Tablet, nil, 1<<30)
		require.NoError(t, err)
		require.Empty(t, audit.Defects)
		want := map[string]bool{}
		for _, ref := range audit.References {
			if _, key := chain.ParseOwnerKey(ref.Owner); slices.ContainsFunc(ref.Extents, func(e Extent) bool { return e.Code == leftCode }) {
				want[key] = true
			}
		}
		require.Equal(t, slices.Sorted(maps.Keys(want)), slices.Sorted(maps.Keys(found)), "seed %d", seed)
	}
}

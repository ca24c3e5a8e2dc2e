package pointintime_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"catena/chain"
	"catena/chain/tablet"
	"catena/chain/tablet/tablettest"
	"catena/cmd/internal/replicate/standby/pointintime"
)

const run = 7

var (
	bucket = chain.BucketID{1}
	whole  = chain.Tablet{ID: 1, Chain: 1, Generation: 1}
)

// site is one key of a standby, on a real tablet.
type site struct {
	*rapid.T
	*tablettest.Replica
	row tablet.BucketRow
	ops int
}

func (s *site) newID() (id chain.ID128) {
	s.ops++
	copy(id[:], fmt.Sprint(s.ops))
	return id
}

func (s *site) do(run uint64, a tablet.Action) tablet.Status {
	s.WallMs += 10
	ans, err := s.Do(tablet.Command{
		Op: s.newID(), ObservedTime: s.Applied.Time, Tablet: 1, Generation: 1, Bucket: bucket, BucketGen: s.row.Generation, Key: "k", Run: run, Action: a,
	})
	require.NoError(s, err)
	require.False(s, ans.Status.Refused(), ans.Detail)
	return ans.Status
}

func (s *site) enter(state tablet.MigrationState) {
	s.row.Generation++
	s.row.Migration = tablet.Migration{State: state, Run: run, IsReplication: true, Keep: 1 << 40, Finished: s.WallMs}
	require.Equal(s, tablet.StatusOK, s.do(0, &tablet.SetBucket{Row: s.row}))
}

func (s *site) ask(a tablet.Ask) tablet.Result {
	res, err := s.Query(tablet.Query{Tablet: 1, Generation: 1, Bucket: bucket, BucketGen: s.row.Generation, Key: "k", Ask: a})
	require.NoError(s, err)
	return res
}

func (s *site) versions() []tablet.VersionItem {
	return s.ask(tablet.AskVersions{Max: tablet.MaxPage, Rows: true}).Versions.Items
}

// visible returns all that a client can see of the key.
func (s *site) visible() (lines []string) {
	for _, it := range s.versions() {
		o, body := it.Row, ""
		if !o.DeleteMarker {
			body = string(s.ask(tablet.AskObject{Version: o.VersionID, Bytes: true}).Object.Bytes)
		}
		lines = append(lines, fmt.Sprint(o.VersionID, o.DeleteMarker, o.Modified, o.Meta.Tags, o.Meta.Lock, o.Meta.ACL, body))
	}
	return append(lines, s.ask(tablet.AskObject{}).Status.String())
}

// change sends a random command of the source, or of a client if run is 0.
func (s *site) change(run uint64) {
	id := rapid.SampledFrom([]string{tablet.NullVersion, "a", "b", "c"}).Draw(s.T, "id")
	n := rapid.IntRange(1, 3).Draw(s.T, "value")
	blob := s.newID()
	put := &tablet.PutObject{Bytes: blob[:], Object: tablet.Object{
		VersionID: id, Size: int64(len(blob)), ETag: fmt.Sprint(s.ops), Modified: int64(n), Layout: tablet.Layout{Kind: tablet.LayoutInline, Blob: blob},
	}}
	retention := &tablet.Retention{Mode: tablet.LockMode(n%2 + 1), Until: 1<<50 + int64(n)}
	actions := []tablet.Action{
		put, put, &tablet.DeleteObject{Version: id, Bypass: true},
		&tablet.UpdateObject{Version: id, SetTags: true, Tags: []tablet.Pair{{Name: fmt.Sprint(n)}}},
		&tablet.UpdateObject{Version: id, Retention: retention, Hold: tablet.HoldOn, ACL: "public-read", Bypass: true},
	}
	if run == 0 {
		actions = append(actions, &tablet.DeleteObject{})
	} else {
		marker := &tablet.PutObject{Object: tablet.Object{VersionID: id, DeleteMarker: true, Modified: int64(n)}}
		actions = append(actions, marker, &tablet.UpdateObject{Version: id, MakeNewest: true})
	}
	s.do(run, actions[rapid.IntRange(0, len(actions)-1).Draw(s.T, "action")])
}

func (s *site) plan(at int64) (steps []tablet.Action) {
	k := pointintime.NewKeyRows(at)
	for _, it := range s.versions() {
		k.AddLive(it.Row)
	}
	for _, it := range s.ask(tablet.AskKept{Max: tablet.MaxPage}).Kept {
		k.AddKept(&it.Row)
	}
	p := k.Steps()
	require.Zero(s, p.Lost)
	for _, id := range p.Remove {
		steps = append(steps, &tablet.DeleteObject{Version: id, Bypass: true})
	}
	for _, a := range p.Reinstate {
		steps = append(steps, &a)
	}
	return steps
}

// Rewinds to random times follow each other. Some stop halfway, and clients write between them.
func TestEveryMomentComesBack(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		s := &site{T: rt, Replica: tablettest.NewReplica(whole, 1_700_000_000_000)}
		s.row.Versioning, s.row.Lock.Enabled = tablet.VersioningEnabled, true
		s.row.Generation++
		s.do(0, &tablet.SetBucket{Row: s.row})
		for range rapid.IntRange(0, 3).Draw(rt, "writes before the pairing") {
			s.change(0)
		}
		s.enter(tablet.ReplicaFollowing)
		times, seen := []int64{s.WallMs}, [][]string{s.visible()}
		for range rapid.IntRange(1, 25).Draw(rt, "changes") {
			if rapid.IntRange(0, 9).Draw(rt, "the clock is ahead for a pointintime") == 0 {
				s.whileAhead(func() { s.do(0, &tablet.Empty{}) })
			}
			s.change(run)
			times, seen = append(times, s.WallMs), append(seen, s.visible())
		}
		for range 4 {
			s.enter(tablet.ReplicaRewinding)
			i := rapid.IntRange(0, len(times)-1).Draw(rt, "pointintime")
			steps := s.plan(times[i])
			done := min(len(steps), rapid.SampledFrom([]int{1, 2, 1000, 1000}).Draw(rt, "steps before a crash"))
			for _, a := range steps[:done] {
				require.Equal(rt, tablet.StatusOK, s.do(run, a))
			}
			page, err := tablet.Audit(s.Rows, &whole, nil, 1<<20)
			require.NoError(rt, err)
			require.Empty(rt, page.Defects)
			if done < len(steps) {
				continue
			}
			require.Equal(rt, seen[i], s.visible())
			require.Empty(rt, s.plan(times[i]))
			s.enter(tablet.MigrationFinished)
			for range rapid.IntRange(0, 3).Draw(rt, "writes of clients") {
				s.change(0)
			}
		}
	})
}

func (s *site) whileAhead(f func()) {
	const ahead = 10 * 60_000
	s.WallMs += ahead
	f()
	s.WallMs -= ahead
}

// A change that arrives while the clock is ahead has a time after those of its successors.
func TestTheLastArrivalWinsAfterAClockWasAhead(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		s := &site{T: rt, Replica: tablettest.NewReplica(whole, 1_700_000_000_000)}
		s.enter(tablet.ReplicaFollowing)
		put := func() {
			blob := s.newID()
			o := tablet.Object{VersionID: tablet.NullVersion, Size: int64(len(blob)), ETag: fmt.Sprint(s.ops), Modified: 1}
			o.Layout = tablet.Layout{Kind: tablet.LayoutInline, Blob: blob}
			require.Equal(rt, tablet.StatusOK, s.do(run, &tablet.PutObject{Bytes: blob[:], Object: o}))
		}
		for _, isAhead := range rapid.SliceOfN(rapid.Bool(), 1, 6).Draw(rt, "writes") {
			if isAhead {
				s.whileAhead(put)
			} else {
				put()
			}
		}
		put()
		at, seen := s.WallMs, s.visible()
		put()
		s.enter(tablet.ReplicaRewinding)
		for _, a := range s.plan(at) {
			require.Equal(rt, tablet.StatusOK, s.do(run, a))
		}
		require.Equal(rt, seen, s.visible())
	})
}

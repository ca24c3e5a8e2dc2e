package index

import (
	"fmt"
	"testing"

	"catena/chain"

	"github.com/stretchr/testify/require"
)

// serving returns a chain of three that has committed n words.
func serving(t *testing.T, n int) *pipe {
	p := newPipe(t, 1, 2, 3)
	p.configure(conf(1, 1, 2, 3), 1, 2, 3)
	for i := range n {
		p.step(rid(1), Propose{ID: uint64(i + 1), Command: fmt.Sprint("w", i)})
	}
	p.run()
	require.Len(t, p.m[rid(3)].rows, n)
	return p
}

func (p *pipe) reported(kind chain.ReportKind) []chain.ReplicaID {
	var who []chain.ReplicaID
	for _, r := range p.reports {
		if r.Kind == kind {
			who = append(who, r.Replica)
		}
	}
	return who
}

// rot corrupts the digest at the end of a replica's log.
func (p *pipe) rot(id chain.ReplicaID) {
	l := &p.r[id].log
	l.recs[len(l.recs)-1].digest ^= 1
	p.r[id].applied.Digest ^= 1
}

func TestDivergedFollowerLeaves(t *testing.T) {
	for _, bad := range []byte{2, 3} {
		p := serving(t, 5)
		p.rot(rid(bad))
		p.step(rid(1), Propose{ID: 50, Command: "x"})
		p.run()
		p.pass(300 * chain.Millisecond)
		require.Contains(t, p.reported(chain.ReportDiverged), rid(bad))
		require.Contains(t, p.stops, rid(bad))
		require.NotContains(t, p.replies, uint64(50))
		require.Len(t, p.stops, 1, "only the diverged follower leaves")

		before := len(p.reports)
		p.pass(2 * chain.Second)
		require.Greater(t, len(p.reports), before, "the report is repeated")
		p.step(rid(bad), Propose{ID: 51, Command: "y"})
		require.Equal(t, chain.RefusedFailed, p.replies[51].Err.(*chain.Refusal).Kind)
	}
}

func TestDivergedHeadLeaves(t *testing.T) {
	p := serving(t, 5)
	p.rot(rid(1))
	p.step(rid(1), Propose{ID: 50, Command: "x"})
	p.run()
	p.pass(300 * chain.Millisecond)
	require.Empty(t, p.stops, "the followers agree with each other and stay")
	for _, who := range p.reported(chain.ReportDiverged) {
		require.Equal(t, rid(1), who)
	}
	require.NotEmpty(t, p.reported(chain.ReportDiverged))

	p.configure(conf(2, 2, 3), 2, 3)
	p.pass(1200 * chain.Millisecond)
	p.step(rid(2), Propose{ID: 60, Command: "y"})
	p.run()
	require.Equal(t, "ok", p.replies[60].Answer)
}

func TestUnknownEntryStopsTheReplica(t *testing.T) {
	p := serving(t, 1)
	p.step(rid(1), Propose{ID: 50, Command: "unknown kind"})
	require.Contains(t, p.stops[rid(1)], "unknown kind")
	require.Equal(t, chain.RefusedUnknown, p.replies[50].Err.(*chain.Refusal).Kind)
}

func TestDrainAvoidsTheWait(t *testing.T) {
	for _, drained := range []bool{false, true} {
		p := serving(t, 1)
		if drained {
			p.step(rid(3), Drain{})
			require.Zero(t, p.serve[rid(3)].Until)
			p.run()
			p.pass(100 * chain.Millisecond)
			require.Zero(t, p.serve[rid(3)].Until, "late grants are ignored")
		}
		p.configure(conf(2, 1, 2), 1, 2)
		p.step(rid(1), Propose{ID: 50, Command: "x"})
		p.run()
		require.Equal(t, drained, p.replies[50].Err == nil, "no wait after a hand-back")
		require.Equal(t, drained, p.serve[rid(2)].Until != 0)
	}
}

func TestDrainedTailServesAfterRestart(t *testing.T) {
	p := serving(t, 1)
	p.step(rid(3), Drain{})
	p.run()
	rec := Recovered{State: &p.r[rid(3)].state.State, Applied: p.r[rid(3)].applied}
	p.add(rid(3), rec)
	p.pass(300 * chain.Millisecond)
	require.NotZero(t, p.serve[rid(3)].Until)
}

// create is a command that needs space.
type create struct{ string }

func (create) Creates() bool { return true }

// spacious supports both kinds of command.
type spacious struct{ *words }

func (s spacious) Evaluate(cmd Command, g ReadSet, at Position) Evaluation {
	if c, ok := cmd.(create); ok {
		cmd = c.string
	}
	return s.words.Evaluate(cmd, g, at)
}

// servingFull returns a chain whose head knows that one member has no space.
func servingFull(t *testing.T, full byte) *pipe {
	p := serving(t, 1)
	p.r[rid(1)].machine = spacious{p.m[rid(1)]}
	p.step(rid(full), Free{Bytes: 0})
	p.step(rid(1), Propose{ID: 50, Command: "a"}) // its ack carries the free space
	p.run()
	return p
}

func TestFullMemberRefusesCreates(t *testing.T) {
	for full := byte(1); full <= 3; full++ {
		p := servingFull(t, full)
		p.step(rid(1), Propose{ID: 51, Command: create{"b"}})
		p.step(rid(1), Propose{ID: 52, Command: "c"})
		p.run()
		require.Equal(t, chain.RefusedFull, p.replies[51].Err.(*chain.Refusal).Kind)
		require.Equal(t, "ok", p.replies[52].Answer)
		p.step(rid(full), Free{Bytes: 1 << 30})
		p.step(rid(1), Propose{ID: 53, Command: "d"})
		p.run()
		p.step(rid(1), Propose{ID: 54, Command: create{"e"}})
		p.run()
		require.Equal(t, "ok", p.replies[54].Answer)
	}
}

// A repeated create was refused once the disk was full, although its object existed.
func TestFullMemberAnswersRepeatedCreate(t *testing.T) {
	p := servingFull(t, 1)
	p.step(rid(1), Propose{ID: 51, Command: create{"a"}})
	p.run()
	require.Equal(t, "twice", p.replies[51].Answer)
}

// Free space used to be reported only with the next entry. A head refuses creates until it learns
// of free space, and many chains receive nothing but creates.
func TestFreeSpaceIsReportedOnIdleChain(t *testing.T) {
	for full := byte(1); full <= 3; full++ {
		p := servingFull(t, full)
		p.pass(chain.Second)
		p.step(rid(1), Propose{ID: 51, Command: create{"b"}})
		p.run()
		require.Equal(t, chain.RefusedFull, p.replies[51].Err.(*chain.Refusal).Kind)
		p.pass(10 * chain.Second)
		require.Empty(t, p.reported(chain.ReportUnreachable), "a full member still responds")
		p.step(rid(full), Free{Bytes: 1 << 30})
		p.pass(chain.Second)
		p.step(rid(1), Propose{ID: 52, Command: create{"c"}})
		p.run()
		require.Equal(t, "ok", p.replies[52].Answer, "member %d", full)
	}
}

// The same holds for a joiner, whose source does not refuse anything on its own.
func TestJoinersFreeSpaceIsReportedOnIdleChain(t *testing.T) {
	p := serving(t, 1)
	p.configure(conf(2, 1, 2), 1, 2)
	p.pass(1200 * chain.Millisecond)
	p.r[rid(1)].machine = spacious{p.m[rid(1)]}
	c := conf(3, 1, 2)
	c.Syncing = []chain.ReplicaID{rid(3)}
	p.configure(c, 1, 2, 3)
	p.pass(1200 * chain.Millisecond)
	p.step(rid(3), Free{Bytes: 0})
	p.step(rid(1), Propose{ID: 50, Command: "a"})
	p.pass(chain.Second)
	p.step(rid(1), Propose{ID: 51, Command: create{"b"}})
	p.run()
	require.Equal(t, chain.RefusedFull, p.replies[51].Err.(*chain.Refusal).Kind)
	p.step(rid(3), Free{Bytes: 1 << 30})
	p.pass(chain.Second)
	p.step(rid(1), Propose{ID: 52, Command: create{"c"}})
	p.run()
	require.Equal(t, "ok", p.replies[52].Answer)
}

func TestEntryWithFutureTimeIsDeferred(t *testing.T) {
	p := serving(t, 1)
	wall := p.now.WallMs
	p.now.WallMs = wall + 10_000
	p.step(rid(1), Propose{ID: 50, Command: "x"}) // the head's clock is 10 s ahead
	p.now.WallMs = wall
	p.run()
	p.pass(200 * chain.Millisecond)
	require.NotContains(t, p.replies, uint64(50))
	require.Contains(t, p.reported(chain.ReportClockSkew), rid(2))
	p.now.WallMs = wall + 5001
	p.pass(300 * chain.Millisecond)
	require.Equal(t, "ok", p.replies[50].Answer, "accepted once the clocks are close")
	p.reports = nil
	p.pass(2 * chain.Second)
	require.Empty(t, p.reported(chain.ReportClockSkew), "the fault is over")
}

func TestHeadWhoseClockWasSetBackReportsItself(t *testing.T) {
	p := serving(t, 1)
	p.now.WallMs -= 10_000
	p.pass(chain.Second)
	require.Contains(t, p.reported(chain.ReportClockSkew), rid(1))
}

// TestJoinerIsFilled adds a member that was away for a short time, and one that was away for too
// long.
func TestJoinerIsFilled(t *testing.T) {
	p := serving(t, 5)
	p.configure(conf(2, 1, 2), 1, 2)
	p.pass(1200 * chain.Millisecond)
	p.step(rid(1), Propose{ID: 50, Command: "x"})
	p.run()
	c := conf(3, 1, 2)
	c.Syncing = []chain.ReplicaID{rid(3)}
	p.configure(c, 1, 2, 3)
	p.pass(200 * chain.Millisecond)
	require.Equal(t, []chain.ReplicaID{rid(3)}, p.reported(chain.ReportInSync)[:1])
	require.Equal(t, p.r[rid(1)].Status().Applied, p.r[rid(3)].Status().Applied)
	require.Equal(t, rid(3), p.r[rid(2)].Status().CommitPath)

	// The member was away for longer than the log is kept, and has rows of its own. It returns as a
	// new incarnation, because its rows may be the last copy of some data.
	p.configure(conf(4, 1, 2), 1, 2)
	for i := range uint64(3000) {
		p.step(rid(1), Propose{ID: 100 + i, Command: fmt.Sprint("y", i)})
		p.run()
	}
	c = conf(5, 1, 2)
	c.Syncing = []chain.ReplicaID{rid(3)}
	p.configure(c, 1, 2, 3)
	require.Equal(t, []chain.ReplicaID{rid(3)}, p.reported(chain.ReportTooFarBehind)[:1])
}

func TestConfigValidateReportsAll(t *testing.T) {
	c := Config{Window: -1, TickEvery: chain.Second}.WithDefaults()
	err := c.Validate()
	for _, want := range []string{"chain id", "replica id", "machine", "window", "tick_every"} {
		require.ErrorContains(t, err, want)
	}
	_, _, err = New(Config{})
	require.Error(t, err)
}

func TestDamagedLogDoesNotStart(t *testing.T) {
	p := serving(t, 3)
	r := p.r[rid(2)]
	entries := []*Entry{r.log.recs[0].e, r.log.recs[1].e, r.log.recs[2].e}
	try := func(entries ...*Entry) error {
		_, _, err := New(Config{Chain: 7, Self: rid(2), Machine: &words{}, Recovered: Recovered{State: &r.state.State, Entries: entries}})
		return err
	}
	require.NoError(t, try(entries...))
	require.ErrorContains(t, try(entries[0], entries[2]), "does not follow")
	other := *entries[1]
	other.Body = []byte("other")
	require.ErrorContains(t, try(entries[0], &other, entries[2]), "digest")
}

func TestSilentNeighboursAreReported(t *testing.T) {
	p := serving(t, 1)
	p.drop = func(e chain.Envelope) bool { return e.From == rid(2) || e.To == rid(2) }
	p.pass(500 * chain.Millisecond)
	require.Empty(t, p.reported(chain.ReportUnreachable), "an idle neighbour is not silent")
	p.step(rid(1), Propose{ID: 50, Command: "x"})
	p.pass(3 * chain.Second)
	require.Contains(t, p.reported(chain.ReportUnreachable), rid(2))
	for _, r := range p.reports {
		require.True(t, r.Replica == rid(2) || r.From == rid(2), "%s reports %s", r.From, r.Replica)
	}
}

func TestRemovedHeadFailsItsRequests(t *testing.T) {
	p := serving(t, 1)
	p.drop = func(e chain.Envelope) bool { return e.To == rid(3) }
	p.step(rid(1), Propose{ID: 50, Command: "x"})
	p.step(rid(1), Barrier{ID: 51})
	p.run()
	p.configure(conf(2, 2, 3), 1)
	require.Equal(t, chain.RefusedUnknown, p.replies[50].Err.(*chain.Refusal).Kind, "another head may commit it")
	require.Equal(t, chain.RefusedNotReady, p.replies[51].Err.(*chain.Refusal).Kind, "it had no effect")
	require.Equal(t, uint64(2), p.replies[50].Err.(*chain.Refusal).Newest.Epoch.N)
}

// A gap is reported and answered only once. Otherwise every entry behind it would request all of
// them again, and the number of messages would grow without bound.
func TestGapIsResentOnce(t *testing.T) {
	p := serving(t, 1)
	p.drop = func(e chain.Envelope) bool {
		a, ok := e.Msg.(*Append)
		return ok && e.To == rid(2) && len(a.Entries) > 0 && a.Entries[0].Seq == 2
	}
	p.sent = nil
	for i := range uint64(100) {
		p.step(rid(1), Propose{ID: 100 + i, Command: fmt.Sprint("x", i)})
	}
	p.run()
	require.Less(t, len(p.sent), 100+2*100+20, "the window is resent once")
	p.drop = nil
	p.pass(300 * chain.Millisecond)
	require.Equal(t, "ok", p.replies[199].Answer)
}

// Regression: a member that learned of an epoch before its predecessor had no lease until its next tick.
func TestNewEpochServesReadsWithoutATick(t *testing.T) {
	for _, order := range [][]byte{{1, 2, 3}, {1, 3, 2}, {2, 1, 3}, {2, 3, 1}, {3, 1, 2}, {3, 2, 1}} {
		p, next := serving(t, 1), conf(2, 1, 2, 3)
		for _, id := range order {
			p.configure(next, id)
		}
		s := p.serve[rid(3)]
		require.Equal(t, next.Epoch, s.Epoch)
		require.True(t, s.IsValid(p.now), "the members learn of the epoch in the order %v", order)
	}
}

// A full disk must take the entries that arrive while its replica awaits the lease, and need not take later ones.
func TestReplicasAwaitTheLeaseUntilTheTailServes(t *testing.T) {
	p := serving(t, 1)
	awaiting := func() (ids []byte) {
		for id := byte(1); id <= 3; id++ {
			if p.r[rid(id)].AwaitsLease() {
				ids = append(ids, id)
			}
		}
		return ids
	}
	require.Empty(t, awaiting())
	p.drop = func(env chain.Envelope) bool { _, isRequest := env.Msg.(*LeaseRequest); return isRequest }
	p.configure(conf(2, 1, 2, 3), 1, 2, 3)
	require.Equal(t, []byte{1, 2, 3}, awaiting())
	p.drop = nil
	p.pass(100 * chain.Millisecond)
	s := p.serve[rid(3)]
	require.True(t, s.IsValid(p.now))
	require.Empty(t, awaiting())
	p.step(rid(3), Drain{})
	p.run()
	require.Empty(t, awaiting(), "no lease follows a hand-back")
}

// Regression: if all members renewed their leases at the same moment, each granted only the rest of its old one. The
// lease of a fourth member, which every move adds, then expired before each renewal.
func TestLongChainKeepsItsLease(t *testing.T) {
	for _, ids := range [][]byte{{1, 2, 3, 4}, {1, 2, 3, 4, 5, 6}} {
		p := newPipe(t, ids...)
		p.configure(conf(1, ids...), ids...)
		for tick := range 50 {
			p.pass(100 * chain.Millisecond)
			left := int64(p.serve[rid(ids[len(ids)-1])].Until - p.now.Mono)
			require.Greater(t, left, 100*chain.Millisecond, "%d members, tick %d", len(ids), tick)
		}
	}
}

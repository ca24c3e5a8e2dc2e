package state

import (
	"fmt"
	"testing"

	"catena/chain"

	"github.com/stretchr/testify/require"
)

// damage returns the report of a replica with damaged rows.
func damage(c *chain.Config, r chain.ReplicaID) chain.Report {
	return chain.Report{Kind: chain.ReportDamaged, Chain: c.Chain, Epoch: c.Epoch, From: r, Replica: r, Detail: "row 7"}
}

func TestDamagedMemberIsReplaced(t *testing.T) {
	for position := range 3 {
		s := scene(t, 3, 3)
		cfg := s.cfg(1).Clone()
		bad := cfg.Serving[position]
		s.round([]chain.Report{damage(&cfg, bad)}, 100)
		require.Less(t, s.cfg(1).Position(bad), 0)
		s.settleDown()
		require.Len(t, s.cfg(1).Serving, 3)
		require.False(t, s.cfg(1).Member(bad), "it joined as a new incarnation")
	}
}

// A chain with min_ack members gets another one before the damaged one leaves.
func TestDamagedMemberOfTwoIsReplaced(t *testing.T) {
	for position := range 2 {
		s := scene(t, 4, 2)
		first := s.cfg(1).Clone()
		bad := first.Serving[position]
		var seen []string
		for n := 1; n > 0; {
			n = s.round(append(s.reports(), damage(&first, bad)), 100)
			s.work()
			cfg := s.cfg(1)
			require.GreaterOrEqual(t, len(cfg.Settled), 2)
			seen = append(seen, fmt.Sprint(cfg.Serving))
		}
		require.Len(t, s.cfg(1).Serving, 2, "%v", seen)
		require.False(t, s.cfg(1).Member(bad), "%v", seen)
		require.True(t, s.cfg(1).Member(first.Serving[1-position]), "the intact member stays")
	}
}

// twoMembers returns a scene in which store 3 is lost.
func twoMembers(t *testing.T) *sim {
	s := scene(t, 3, 3)
	s.set(3, Health{Broken: true, Reason: "EIO"})
	s.settleDown()
	require.Len(t, s.cfg(1).Serving, 2)
	return s
}

func TestIntactMemberTakesOverFromTheDamagedTail(t *testing.T) {
	for _, feature := range []uint32{chain.FeatureDiscard, chain.FeatureRotate} {
		s := twoMembers(t)
		s.st.Feature = feature
		before := s.cfg(1).Clone()
		report := []chain.Report{damage(&before, before.Tail())}
		for s.round(report, 100) > 0 {
		}
		require.Equal(t, []chain.ReplicaID{before.Serving[1], before.Serving[0]}, s.cfg(1).Serving)
		require.Contains(t, Explain(s.st, s.observed(report)).Waits[1], "damaged rows")
		require.EqualValues(t, chain.FeatureRotate, s.st.Feature)

		// With another store, the chain replaces the damaged member.
		s.obs[sid(4)] = Health{Alive: true, Incarnation: 1}
		s.apply(Command{Op: chain.OpID{99}, AddStore: &AddStore{Store: newStores(1, 4)[0]}})
		for range 20 {
			s.now = s.now.Add(1000 * chain.Second)
			s.round(append(s.reports(), report...), 100)
			s.work()
		}
		require.False(t, s.cfg(1).Member(before.Tail()))
		require.GreaterOrEqual(t, len(s.cfg(1).Serving), 2)
	}
}

// If all members are damaged, no order is better than another. A damaged head serves no reads.
func TestDamagedMembersDoNotTakeTurns(t *testing.T) {
	for damaged := 1; damaged <= 2; damaged++ {
		s := twoMembers(t)
		cfg := s.cfg(1).Clone()
		reports := []chain.Report{damage(&cfg, cfg.Serving[0]), damage(&cfg, cfg.Serving[1])}[:damaged]
		for s.round(reports, 100) > 0 {
		}
		require.Equal(t, cfg.Serving, s.cfg(1).Serving)
		require.Equal(t, cfg.Serving[:damaged], s.st.Map().Damaged[1], "nothing else knows it after a restart")
		require.Contains(t, Explain(s.st, s.observed(reports)).Waits[1], reports[0].Detail)
	}
}

func TestOnlyTheTailOfSettledMembersRotates(t *testing.T) {
	l := newLab(t, 3, chain.KindIndex)
	l.refused("feature level", ChangeRotate, rep(3, 1))
	l.must(Command{Feature: &SetFeature{Level: chain.FeatureRotate}})
	l.refused("is not the tail", ChangeRotate, rep(2, 1))
	l.do(ChangeRotate, rep(3, 1))
	require.Equal(t, []chain.ReplicaID{rep(3, 1), rep(1, 1), rep(2, 1)}, l.cfg().Serving)
	l.do(ChangeRemove, rep(1, 1))
	l.do(ChangeJoin, rep(1, 1))
	l.do(ChangePromote, rep(1, 1))
	l.refused("has not settled", ChangeRotate, rep(1, 1))
}

// The copy of a damaged member is damaged too. It is still better than none.
func TestJoinerWithDamageIsDroppedOnlyIfAMemberIsIntact(t *testing.T) {
	s := scene(t, 3, 1)
	s.apply(Command{Op: chain.OpID{9}, Factor: &SetFactor{Expect: 1, Factor: 3}})
	for len(s.cfg(1).Syncing) == 0 {
		require.NotZero(t, s.round(nil, 100))
	}
	cfg := s.cfg(1)
	joiner, head := damage(cfg, cfg.Syncing[0]), damage(cfg, cfg.Head())
	require.Contains(t, s.plan(joiner), "stop filling")
	require.NotContains(t, s.plan(joiner, head), "stop filling")
}

// A restart or another replica can repair the rows of a member that the chain cannot replace.
func TestRepairedMemberIsNotDamaged(t *testing.T) {
	s := twoMembers(t)
	s.setFactor(2)
	cfg := s.cfg(1).Clone()
	report := damage(&cfg, cfg.Tail())
	for s.round([]chain.Report{report}, 100) > 0 {
	}
	require.Equal(t, []chain.ReplicaID{cfg.Tail()}, s.st.Map().Damaged[1])
	require.Len(t, s.st.BelowFactor(s.confirm()), 1)
	report.Kind = chain.ReportRepaired
	for s.round([]chain.Report{report}, 100) > 0 {
	}
	require.Empty(t, s.st.Map().Damaged)
	require.Empty(t, s.st.BelowFactor(s.confirm()))
}

// Members with the same damaged row notice the delete of its object one after the other. The masters replaced the
// last ones, and copied the whole tablet again.
func TestMembersWithTheSameRepairedRowStay(t *testing.T) {
	for _, factor := range []uint8{2, 3} {
		s := scene(t, 4, factor)
		before := s.cfg(1).Clone()
		var reports []chain.Report
		for _, r := range before.Serving {
			reports = append(reports, damage(&before, r))
		}
		for s.round(reports, 100) > 0 {
		}
		require.Equal(t, before.Serving, s.st.Map().Damaged[1])
		reports[0].Kind = chain.ReportRepaired
		for s.round(reports, 100) > 0 {
		}
		require.Equal(t, before.Serving, s.cfg(1).Serving)
		require.Empty(t, s.cfg(1).Syncing)

		// The next check still finds damage in the last member.
		reports[factor-1] = damage(s.cfg(1), before.Serving[factor-1])
		require.Contains(t, s.plan(reports...), "damaged rows")
	}
}

// Before a restart, a tablet moved from a damaged member to a new one. The damage may have been a brief read error, and
// the new member may have copied it.
func TestSourceStaysUntilItReportsItsDamageAgain(t *testing.T) {
	s := scene(t, 3, 2)
	s.st.Feature = chain.FeatureDamage
	source := s.cfg(1).Head()
	s.apply(Command{Op: chain.OpID{9}, Change: &ChangeChain{Chain: 1, Expect: s.cfg(1).Epoch, Kind: ChangeDamage, Replicas: []chain.ReplicaID{source}, Damaged: true}})
	s.apply(Command{Op: chain.OpID{10}, Factor: &SetFactor{Expect: 2, Factor: 1}})
	for s.round(nil, 100) > 0 {
	}
	require.Len(t, s.cfg(1).Serving, 2)
	s.round([]chain.Report{damage(s.cfg(1), source)}, 100)
	require.False(t, s.cfg(1).Member(source))
}

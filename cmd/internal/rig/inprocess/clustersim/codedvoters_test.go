package clustersim

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"catena/chain"
	"catena/chain/longtest"
	"catena/master"
	"catena/master/state"

	"github.com/stretchr/testify/require"
)

// Two of the first three disks are gone right after the first start. Three voters would have lost their majority.
func TestACodedProcessStartsWithFiveVoters(t *testing.T) {
	longtest.Skip(t)
	bubble(t, func(t *testing.T) {
		ctx := testContext(t)
		c := build(t, Config{Disks: 6, Code: chain.DefaultCode, Tablets: 1, DataChains: 1})
		require.Len(t, c.voters, 5)
		require.NoError(t, c.Start(ctx))
		require.NoError(t, c.Process().WaitReplicated(ctx))
		require.Equal(t, 5, c.Process().Masters.Status().VotersWanted)
		require.NoError(t, c.Stop())
		for _, d := range c.Disks()[:2] {
			require.NoError(t, c.PullOut(d))
		}
		require.NoError(t, c.Start(ctx))
		s := c.Process().Masters.Status()
		require.False(t, s.Leader.IsZero())
		require.Len(t, s.Coding.Groups, 8)
		require.Zero(t, s.Coding.Groups[0].Margin())
		for _, below := range s.Below {
			require.False(t, below.Down, "chain %d", below.Config.Chain)
		}
		require.NoError(t, c.Stop())
	})
}

// Each host has one voter, and the founder has spare disks for both new ones.
func TestCodingSpreadsNewVotersEvenly(t *testing.T) {
	longtest.Skip(t)
	inFleet(t, Config{}, func(f *fleetTest) {
		p := f.add(chain.AllRoles, 3).Process()
		f.add(chain.AllRoles, 2)
		f.add(chain.AllRoles, 2)
		f.settle()
		_, err := p.Operator.SetCoding(f.within(time.Minute), master.CodingOrder{})
		require.NoError(t, err)
		f.awaitVoters(1, 2, 2)
	})
}

func TestACodeOnTwoHostsNeedsConfirmation(t *testing.T) {
	longtest.Skip(t)
	inFleet(t, Config{}, func(f *fleetTest) {
		p := f.add(chain.AllRoles, 3).Process()
		f.add(chain.AllRoles, 3)
		_, err := p.Operator.SetCoding(f.within(time.Minute), master.CodingOrder{})
		require.ErrorContains(t, err, "would hold 3 shards of a file")

		_, err = p.Operator.SetCoding(f.within(time.Minute), master.CodingOrder{AcceptHostRisk: true})
		require.NoError(t, err)
		require.True(t, f.awaitVoters(2, 3).Coding.Crowded[0].IsHost())
		f.add(chain.AllRoles, 2)
		f.awaitVoters(1, 2, 2)

		drain := state.Proposal{Intent: &state.SetIntent{Node: f.Machines[2].Node().ID, Intent: chain.IntentDrain}}
		f.settle()
		_, err = p.Operator.Propose(f.within(time.Minute), drain, false)
		require.ErrorContains(t, err, "confirm with --accept-host-risk")
		drain.AcceptHostRisk = true
		_, err = p.Operator.Propose(f.within(time.Minute), drain, false)
		require.NoError(t, err)
	})
}

func TestAWeakerCodeNeedsConfirmation(t *testing.T) {
	longtest.Skip(t)
	inFleet(t, Config{}, func(f *fleetTest) {
		p := f.add(chain.AllRoles, 4).Process()
		enable := func(o master.CodingOrder) error {
			_, err := p.Operator.SetCoding(f.within(time.Minute), o)
			return err
		}
		weaker := chain.Code{K: 3, M: 1}
		require.NoError(t, enable(master.CodingOrder{Code: chain.Code{K: 2, M: 2}}))
		require.ErrorContains(t, enable(master.CodingOrder{Code: weaker}), "3+1 is weaker than the cluster's 2+2")
		require.NoError(t, enable(master.CodingOrder{Code: weaker, ForBuckets: true}))
		require.ErrorContains(t, enable(master.CodingOrder{Code: weaker}), "--accept-weaker-code")
		require.NoError(t, enable(master.CodingOrder{Code: weaker, AcceptWeaker: true}))
	})
}

func TestThreeHostsWithTwoDisksSurviveTheLossOfOne(t *testing.T) {
	longtest.Skip(t)
	inFleet(t, Config{}, func(f *fleetTest) {
		for range 3 {
			f.add(chain.AllRoles, 2)
		}
		p := f.Machines[2].Process()
		_, err := p.Operator.SetCoding(f.within(time.Minute), master.CodingOrder{})
		require.ErrorContains(t, err, "first run `catena factor 3`")
		require.NoError(t, p.Operator.SetFactor(f.within(time.Minute), 3))
		change, err := p.Operator.SetCoding(f.within(time.Minute), master.CodingOrder{})
		require.NoError(t, err)
		require.Equal(t, 8, change.NewGroups)
		s := f.awaitVoters(1, 2, 2)
		require.Empty(t, s.Coding.Crowded)

		require.NoError(t, f.MachineOf(s.Leader).Kill())
		_, err = f.WaitStatus(f.within(time.Minute), "another host leads", func(*master.Status) error { return nil })
		require.NoError(t, err)
	})
}

// awaitVoters waits until all voters are ready, and the hosts have these numbers of them, in ascending order.
func (f *fleetTest) awaitVoters(want ...int) master.Status {
	f.t.Helper()
	s, err := f.WaitStatus(f.within(time.Minute), "the voters are spread", func(s *master.Status) error {
		perNode := map[chain.NodeID]int{}
		for _, v := range s.Voters {
			if v.Role != master.RoleSpare {
				perNode[v.Node]++
			}
		}
		if got := slices.Sorted(maps.Values(perNode)); !slices.Equal(got, want) || s.VotersReady != s.VotersWanted || len(s.Coding.Groups) == 0 {
			return fmt.Errorf("%v voters on the hosts, %d of %d ready", got, s.VotersReady, s.VotersWanted)
		}
		return nil
	})
	require.NoError(f.t, err)
	return s
}

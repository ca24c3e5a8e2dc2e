package clustersim

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"catena/chain"
	"catena/chain/longtest"
	"catena/master"
	"catena/master/state"
	"catena/s3api/objects"

	"github.com/stretchr/testify/require"
)

// fleetTest is a fleet with clients.
type fleetTest struct {
	*Fleet
	t    *testing.T
	l, w *Load
}

// inFleet runs f in a bubble with an empty fleet, and stops the fleet afterwards.
func inFleet(t *testing.T, cfg Config, f func(*fleetTest)) {
	bubble(t, func(t *testing.T) {
		cfg.Tablets, cfg.DataChains, cfg.Logger = 2, 3, logger()
		ft := &fleetTest{Fleet: NewFleet(cfg), t: t, l: NewLedger(1, 250*time.Millisecond, 0, 700, 70_000, 200<<10)}
		ft.w = NewRegisters(RegistersConfig{Seed: seed(t), Groups: 2, Clients: 1, Pause: 250 * time.Millisecond})
		defer func() { require.NoError(t, ft.Close()) }()
		f(ft)
	})
}

func (f *fleetTest) within(d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), d)
	f.t.Cleanup(cancel)
	return ctx
}

func (f *fleetTest) add(roles chain.Roles, disks int) *Cluster {
	f.t.Helper()
	c, err := f.Add(f.within(time.Minute), roles, disks)
	require.NoError(f.t, err)
	return c
}

// form starts hosts with all roles and one disk each, with three copies and the clients' buckets.
func (f *fleetTest) form(hosts int) {
	f.t.Helper()
	for range hosts {
		f.add(chain.AllRoles, 1)
	}
	last := f.Machines[hosts-1].Process()
	require.NoError(f.t, last.Operator.SetFactor(f.within(time.Minute), 3))
	f.prepare(last)
}

func (f *fleetTest) prepare(p *Process) {
	f.t.Helper()
	f.settle()
	require.NoError(f.t, f.l.Prepare(f.within(time.Minute), p))
	require.NoError(f.t, f.w.Prepare(f.within(time.Minute), p))
}

func (f *fleetTest) settle() master.Status {
	f.t.Helper()
	time.Sleep(time.Second) // a status must not be from before the last fault
	s, err := f.WaitSettled(f.within(2 * time.Minute))
	require.NoError(f.t, err)
	return s
}

// load runs clients against the given processes until stop is called.
func (f *fleetTest) load(on ...*Process) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{}, 2*len(on))
	for _, p := range on {
		go func() { f.w.Run(ctx, p); done <- struct{}{} }()
		go func() { f.l.Run(ctx, p); done <- struct{}{} }()
	}
	return func() {
		cancel()
		for range 2 * len(on) {
			<-done
		}
	}
}

// check checks all objects, histories and replicas.
func (f *fleetTest) check(p *Process) {
	f.t.Helper()
	f.settle()
	ctx := f.within(time.Hour)
	require.NoError(f.t, f.l.Check(ctx, p))
	require.NoError(f.t, f.w.Check(ctx, p))
	require.NoError(f.t, p.Same(ctx, f.l.Bucket(), f.w.Bucket()))
}

// voterHosts waits until the voters are on n hosts, one on each, and returns their names.
func (f *fleetTest) voterHosts(n int) (hosts []string) {
	f.t.Helper()
	_, err := f.WaitStatus(f.within(2*time.Minute), "the voters are spread", func(s *master.Status) error {
		hosts = nil
		for _, v := range s.Voters {
			if host := f.MachineOf(v.Store).Node().Host; v.Role != "spare" && !slices.Contains(hosts, host) {
				hosts = append(hosts, host)
			} else if v.Role != "spare" {
				return fmt.Errorf("two voters share a host: %+v", s.Voters)
			}
		}
		if len(hosts) != n || s.VotersReady != n {
			return fmt.Errorf("%d ready: %+v", s.VotersReady, s.Voters)
		}
		return nil
	})
	require.NoError(f.t, err)
	return hosts
}

// A store on one host grows to four. Its voters and the replicas of each chain end up on different hosts.
func TestHostsJoinUnderLoad(t *testing.T) {
	inFleet(t, Config{}, func(f *fleetTest) {
		first := f.add(chain.AllRoles, 3)
		f.prepare(first.Process())
		stop := f.load(first.Process())
		for range 3 {
			f.add(chain.AllRoles, 1)
		}
		require.ElementsMatch(f.t, []string{"host1", "host2", "host3"}, f.voterHosts(3))
		f.settle()
		stop()
		m := first.Process().Map()
		for _, c := range m.Chains {
			nodes := map[chain.NodeID]bool{}
			for _, r := range c.Serving {
				nodes[m.NodeOf(r.Store)] = true
			}
			require.Len(f.t, nodes, 3, "chain %d", c.Chain)
		}
		require.NoError(f.t, first.Kill())
		last := f.Machines[3].Process()
		require.NoError(f.t, f.l.Check(f.within(time.Minute), last))
		require.NoError(f.t, first.Boot())
		f.check(last)
	})
}

func TestFiveHostsRunFiveVoters(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	inFleet(t, Config{Voters: 5}, func(f *fleetTest) {
		f.form(4)
		f.voterHosts(3)
		f.add(chain.AllRoles, 1)
		f.voterHosts(5)
		time.Sleep(time.Second) // all voters learn of the last one's vote, not only a majority
		require.NoError(f.t, f.Machines[0].Kill())
		require.NoError(f.t, f.Machines[1].Kill())
		time.Sleep(30 * time.Second) // all three survivors must agree, and votes can split
		require.NoError(f.t, f.Machines[4].Process().Operator.SetFactor(f.within(time.Minute), 2))
	})
}

// The leader counted a vote as soon as it had proposed it. An operator who then stopped a host left no majority.
func TestAVoterIsNotReadyBeforeItsVoteCommits(t *testing.T) {
	longtest.Skip(t)
	inFleet(t, Config{}, func(f *fleetTest) {
		first := f.add(chain.RoleMaster, 1).Process()
		f.Net.SetDelay(20 * time.Millisecond)
		second := f.add(chain.RoleMaster, 1).Process()
		third := f.add(chain.RoleMaster, 1).Process()
		for ctx := f.within(time.Minute); first.Masters.Status().VotersReady < 3; time.Sleep(5 * time.Millisecond) {
			require.NoError(f.t, ctx.Err())
		}
		require.Equal(f.t, 3, max(second.Masters.Status().VotersReady, third.Masters.Status().VotersReady),
			"only the leader's log has the last vote")
	})
}

// The voter of a host that stays away moves to another one. When the host returns, its old voter stops.
func TestVoterOfLostHostIsReplaced(t *testing.T) {
	limits := state.DefaultLimits()
	limits.ReplaceAfter = 20 * chain.Second
	inFleet(t, Config{Limits: &limits}, func(f *fleetTest) {
		f.form(4)
		lost := f.Machines[0]
		require.Contains(f.t, f.voterHosts(3), lost.Node().Host)
		require.NoError(f.t, lost.Kill())
		time.Sleep(15 * time.Second)
		require.True(f.t, f.Machines[3].Process().Map().Node(lost.Node().ID).Voter, "replaced too early")
		require.NotContains(f.t, f.voterHosts(3), lost.Node().Host)
		require.NoError(f.t, lost.Boot())
		time.Sleep(5 * time.Second)
		require.False(f.t, lost.Process().Masters.HasVoter())
		f.check(lost.Process())
	})
}

// timeToServe returns how long it takes until a process has written and read an object of each size.
func (f *fleetTest) timeToServe(p *Process) time.Duration {
	f.t.Helper()
	began, ctx := time.Now(), f.within(time.Minute)
	for _, size := range []int{100, 100_000} {
		content := Content(uint64(began.UnixNano()), size)
		_, err := p.Put(ctx, f.w.Bucket(), "probe", content, objects.Condition{})
		require.NoError(f.t, err)
		_, got, err := p.Get(ctx, f.w.Bucket(), "probe")
		require.NoError(f.t, err)
		require.Equal(f.t, content, got)
	}
	return time.Since(began)
}

// Each of three hosts has a member of every chain, and one has the leader. The times are those of the bubble: they
// count timeouts and leases, but no work.
func TestFailoverTimes(t *testing.T) {
	longtest.SkipRace(t)
	inFleet(t, Config{}, func(f *fleetTest) {
		f.form(3)
		gateway := f.add(chain.RoleGateway, 1).Process()
		for round := range 6 {
			victim, limit := f.Machines[round%3], 5*time.Second
			isLeader, silent := f.MachineOf(f.settle().Leader) == victim, round >= 3
			if silent {
				f.Isolate(victim)
			} else {
				require.NoError(f.t, victim.Kill())
			}
			if !silent {
				limit = 2 * time.Second
			}
			took := f.timeToServe(gateway)
			f.t.Logf("leader %t, silent %t: %s", isLeader, silent, took)
			require.LessOrEqual(f.t, took, limit)
			if f.Net.Heal(); !silent {
				require.NoError(f.t, victim.Boot())
			}
		}
		f.check(gateway)
	})
}

// Masters, stores and gateway are separate processes, and the first master founds the cluster without a store.
func TestChainsServeWhileAllMastersAreDown(t *testing.T) {
	longtest.SkipRace(t)
	inFleet(t, Config{}, func(f *fleetTest) {
		for _, role := range []chain.Roles{chain.RoleMaster, chain.RoleStore} {
			for range 3 {
				f.add(role, 1)
			}
		}
		masters, store, gateway := f.Machines[:3], f.Machines[3], f.add(chain.RoleGateway, 1)
		f.prepare(gateway.Process())
		f.voterHosts(3)
		for _, c := range masters {
			require.NoError(f.t, c.Kill())
		}
		for _, c := range []*Cluster{gateway, store} {
			require.NoError(f.t, c.Kill())
			require.NoError(f.t, c.Start(f.within(time.Minute)))
		}
		stop := f.load(gateway.Process())
		time.Sleep(15 * time.Second)
		stop()
		require.NotZero(f.t, f.w.Verdict().Acked)
		require.Zero(f.t, f.w.Verdict().Failed)
		_, err := gateway.Process().Operator.Status(f.within(time.Minute))
		require.ErrorIs(f.t, err, master.ErrNoLeader)

		require.NoError(f.t, store.Kill())
		require.NoError(f.t, masters[1].Boot())
		require.NoError(f.t, masters[2].Boot())
		require.Less(f.t, f.timeToServe(gateway.Process()), 15*time.Second)
		require.NoError(f.t, masters[0].Boot())
		require.NoError(f.t, store.Boot())
		f.check(gateway.Process())
	})
}

// A gateway and stores that were given one host's new address learn the others from the masters.
func TestHostsReturnWithOtherAddresses(t *testing.T) {
	longtest.Skip(t)
	inFleet(t, Config{}, func(f *fleetTest) {
		f.form(4)
		require.True(f.t, f.l.write(f.within(time.Minute), f.Machines[0].Process()))
		for _, c := range f.Machines {
			require.NoError(f.t, c.Kill())
		}
		seed := ""
		for _, c := range f.Machines {
			c.Move("new-"+c.Node().Host, seed)
			require.NoError(f.t, c.Boot())
			seed = f.Machines[0].Node().Address
		}
		f.check(f.Machines[3].Process())
		for _, c := range f.Machines {
			require.Equal(f.t, c.Node().Address, c.Process().Map().Node(c.Node().ID).Address)
		}
	})
}

// The disk of the leader's host fails or hangs, while its process goes on. Another host takes over its voter.
func TestDiskOfTheLeaderFails(t *testing.T) {
	longtest.Skip(t)
	for _, hangs := range []bool{false, true} {
		inFleet(t, Config{}, func(f *fleetTest) {
			f.form(4)
			victim := f.MachineOf(f.settle().Leader)
			if hangs {
				defer victim.Disks()[0].Freeze()()
			} else {
				victim.Disks()[0].FailAfter(0)
			}
			stop := f.load(victim.Process())
			time.Sleep(time.Second)
			require.NotContains(f.t, f.voterHostsWithout(victim), victim.Node().Host)
			stop()
			f.timeToServe(victim.Process())
			require.NoError(f.t, f.l.Check(f.within(time.Minute), victim.Process()))
		})
	}
}

// voterHostsWithout waits until a machine has lost its voter, and three others have one.
func (f *fleetTest) voterHostsWithout(c *Cluster) []string {
	f.t.Helper()
	require.NoError(f.t, waitUntil(f.within(time.Minute), "the voter has left", func() error {
		if c.Process().Map().Node(c.Node().ID).Voter {
			return errors.New("the map still has it")
		}
		return nil
	}))
	return f.voterHosts(3)
}

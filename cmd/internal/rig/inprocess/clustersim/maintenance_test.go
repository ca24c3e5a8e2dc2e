package clustersim

import (
	"testing"
	"time"

	"catena/chain"
	"catena/chain/longtest"
	"catena/master"
	"catena/master/state"

	"github.com/stretchr/testify/require"
)

func (f *fleetTest) statusVia(p *Process) master.Status {
	f.t.Helper()
	s, err := p.Operator.Status(f.within(time.Minute))
	require.NoError(f.t, err)
	return s
}

func (f *fleetTest) maintain(via *Process, c *Cluster, o master.MaintenanceOrder) *master.MaintenanceOutcome {
	f.t.Helper()
	o.Host = c.Node().Host
	out, err := via.Operator.Maintain(f.within(time.Minute), o)
	require.NoError(f.t, err)
	return &out
}

// formImpatient forms a cluster that replaces an absent host after 10 s. It returns the last process, which has no voter.
func (f *fleetTest) formImpatient(hosts int) *Process {
	f.form(hosts)
	f.voterHosts(3)
	p := f.Machines[hosts-1].Process()
	require.True(f.t, f.l.write(f.within(time.Minute), p))
	f.replaceAfter10s(p)
	return p
}

func (f *fleetTest) replaceAfter10s(p *Process) {
	_, err := p.Operator.SetRepair(f.within(time.Minute), state.SetRepair{ReplaceAfterMs: new(int64(10_000))})
	require.NoError(f.t, err)
}

// The host has the leader, so the next one knows of the maintenance only from the log.
func TestMaintenanceHoldsOffReplacementUntilItEnds(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	for name, length := range map[string]time.Duration{"expires": time.Minute, "is ended": time.Hour} {
		t.Run(name, func(t *testing.T) {
			inFleet(t, Config{}, func(f *fleetTest) {
				p := f.formImpatient(4)
				host := f.MachineOf(f.settle().Leader)
				out := f.maintain(p, host, master.MaintenanceOrder{For: length})
				require.True(f.t, out.IsSafe() && out.Changed && out.Chains > 0, "%+v", out)
				require.NoError(f.t, host.Kill())
				time.Sleep(45 * time.Second)
				s := f.statusVia(p)
				require.Equal(f.t, out.Chains, s.BelowFactor)
				require.Equal(f.t, 2, s.VotersReady)
				require.True(f.t, f.l.write(f.within(time.Second), p))
				if length == time.Hour {
					require.True(f.t, f.maintain(p, host, master.MaintenanceOrder{}).Changed)
				}
				time.Sleep(40 * time.Second)
				s = f.statusVia(p)
				require.Empty(f.t, s.Maintenance)
				require.True(f.t, s.HasAllCopies())
				require.Equal(f.t, 3, s.VotersReady)
				require.NoError(f.t, f.l.Check(f.within(time.Minute), p))
			})
		})
	}
}

func TestACopyThatIsLostDuringMaintenanceIsReplaced(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	inFleet(t, Config{}, func(f *fleetTest) {
		f.add(chain.RoleMaster, 1)
		hosts := []*Cluster{f.add(chain.RoleStore, 1), f.add(chain.RoleStore, 1), f.add(chain.RoleStore, 1), f.add(chain.RoleStore, 1)}
		p := f.add(chain.RoleGateway, 1).Process()
		f.prepare(p)
		require.True(f.t, f.l.write(f.within(time.Minute), p))
		f.replaceAfter10s(p)
		require.True(f.t, f.maintain(p, hosts[0], master.MaintenanceOrder{For: time.Hour}).Changed)
		require.Positive(f.t, f.maintain(p, hosts[1], master.MaintenanceOrder{DryRun: true}).Unwritable, "chains share both hosts")
		require.True(f.t, f.maintain(p, f.Machines[5], master.MaintenanceOrder{DryRun: true}).LosesGateways())
		for _, c := range hosts[:2] {
			require.NoError(f.t, c.Kill())
			time.Sleep(30 * time.Second)
		}
		require.Zero(f.t, f.statusVia(p).Unwritable)
		require.NoError(f.t, f.l.Check(f.within(time.Minute), p))
	})
}

func TestOnlyOneOfThreeHostsMayStop(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	withThreeHosts(t, func(x *codedTest, f *fleetTest) {
		p, hour := x.p(), master.MaintenanceOrder{For: time.Hour}
		outs := make(chan master.MaintenanceOutcome)
		for _, host := range []string{"host1", "host2"} {
			go func() {
				out, _ := p.Operator.Maintain(x.ctx, master.MaintenanceOrder{Host: host, For: time.Hour}) // a zero outcome fails below
				outs <- out
			}()
		}
		first, second := <-outs, <-outs
		if second.Changed {
			first, second = second, first
		}
		require.True(x, first.Changed && first.BareGroups > 0, "%+v", first)
		require.True(x, !second.Changed && second.LosesMajority() && second.Unwritable > 0 && second.UnreadableGroups > 0, "%+v", second)
		require.Len(x, second.InMaintenance, 1)

		for _, c := range f.Machines[:2] {
			f.maintain(p, c, master.MaintenanceOrder{})
		}
		require.NoError(x, f.Machines[0].Kill())
		time.Sleep(10 * time.Second)
		out := f.maintain(p, f.Machines[2], hour)
		require.False(x, out.Changed)
		require.Equal(x, []string{"host1"}, out.Absent)
		require.True(x, f.maintain(p, f.Machines[0], hour).Changed, "a host that has already stopped")
	})
}

func TestMaintenanceHoldsOffTheRebuildOfShards(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	withThreeHosts(t, func(x *codedTest, f *fleetTest) {
		f.add(chain.AllRoles, 2)
		f.settle()
		f.replaceAfter10s(x.p())
		incomplete := func() (n int) {
			time.Sleep(40 * time.Second)
			for _, g := range f.statusVia(x.p()).Coding.Groups {
				if !g.IsComplete() {
					n++
				}
			}
			return n
		}
		out := f.maintain(x.p(), f.Machines[1], master.MaintenanceOrder{For: time.Hour})
		require.True(x, out.Changed && out.Groups > 0, "%+v", out)
		require.NoError(x, f.Machines[1].Kill())
		require.Equal(x, out.Groups, incomplete())
		f.maintain(x.p(), f.Machines[1], master.MaintenanceOrder{})
		require.Zero(x, incomplete())
		x.verify()
	})
}

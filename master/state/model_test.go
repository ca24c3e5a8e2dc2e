package state

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"catena/chain"
	"catena/chain/longtest"

	"github.com/stretchr/testify/require"
)

// The model runs the planner on a fleet without clients. The reads and writes of a disk share diskRate equally, and a copy
// is as fast as its busiest disk allows. The network is no limit.
const (
	diskRate  = 150e6
	modelTick = 5 * time.Minute
)

// transfer is a copy or a rebuild in progress.
type transfer struct {
	chain *Chain
	to    chain.StoreID
	left  int64
	// work has the bytes that each disk reads or writes for a byte that arrives.
	work map[chain.StoreID]float64
}

func (f *fleet) left(c chain.ChainID, on chain.StoreID) int64 {
	return f.obs.Estimates[c] - f.obs.Held[on][c]
}

func (f *fleet) transfers() (out []transfer) {
	for _, c := range f.st.chains().where(func(c *Chain) bool { return len(c.Config.Syncing) > 0 || c.IsRebuilding() }) {
		x := transfer{chain: c, to: c.Config.Head().Store, work: map[chain.StoreID]float64{}}
		if c.IsRebuilding() {
			sources := slices.DeleteFunc(f.st.Siblings(c), func(o *Chain) bool { return o.Pending || f.obs.hasMemberDown(f.st, o) })
			for _, o := range sources {
				x.work[o.Config.Tail().Store] = float64(c.Config.Shard.Code.K) / float64(len(sources))
			}
		} else {
			x.to, x.work[c.Config.Tail().Store] = c.Config.Syncing[0].Store, 1
		}
		x.work[x.to], x.left = 1, f.left(c.Config.Chain, x.to)
		out = append(out, x)
	}
	return out
}

// settle plans until only copies are left to wait for.
func (f *fleet) settle() {
	for round := 0; ; round++ {
		require.Less(f.t, round, 200, "the planner does not finish")
		for _, x := range f.transfers() {
			if x.left == 0 && x.chain.IsRebuilding() {
				f.execute(Command{Started: &MarkStarted{Chains: []chain.ChainID{x.chain.Config.Chain}}})
			}
		}
		r := simulation{st: f.st, obs: f.obs}
		r.report()
		f.obs.Reports = slices.DeleteFunc(r.obs.Reports, func(k chain.Report) bool { return k.Kind == chain.ReportInSync && f.left(k.Chain, k.Replica.Store) > 0 })
		for _, c := range f.st.chains().where((*Chain).IsRebuilding) {
			f.obs.Sizes[c.Config.Chain] = f.obs.Held[c.Config.Head().Store][c.Config.Chain]
		}
		cmds := Next(f.st, f.obs)
		if len(cmds) == 0 {
			return
		}
		f.execute(cmds...)
		for _, cmd := range cmds {
			if ch := cmd.Change; ch != nil && ch.Kind == ChangeRemove && ch.Choice {
				moved := FormerMember{Chain: ch.Chain, Expect: ch.Expect.Next(), Replica: ch.Replicas[0]}
				f.execute(Command{Unneeded: &MarkUnneeded{FormerMember: moved, SinceMs: 1}}, Command{Discard: &moved})
				f.write(ch.Replicas[0].Store, ch.Chain, -f.obs.Estimates[ch.Chain])
			}
		}
	}
}

// copyFor lets time pass, and reports whether a copy has ended.
func (f *fleet) copyFor(d time.Duration) (ended bool) {
	all, work := f.transfers(), map[chain.StoreID]float64{}
	for _, x := range all {
		for id, w := range x.work {
			work[id] += w
		}
	}
	for _, x := range all {
		bytes := x.left
		for id := range x.work {
			bytes = min(bytes, int64(diskRate*d.Seconds()/work[id]))
		}
		f.write(x.to, x.chain.Config.Chain, bytes)
		f.copied += bytes
		ended = ended || bytes == x.left
	}
	f.obs.Now = f.obs.Now.Add(int64(d))
	return ended
}

// runWhile returns the time until no chain matches.
func (f *fleet) runWhile(match func(*Chain) bool) (took time.Duration) {
	for f.settle(); slices.ContainsFunc(f.st.Chains, match); took += modelTick {
		require.Less(f.t, took, 30*24*time.Hour)
		if f.copyFor(modelTick) {
			f.settle()
		}
	}
	return took
}

func (f *fleet) repair() time.Duration {
	return f.runWhile(func(c *Chain) bool {
		return len(c.Config.Settled) < int(c.Config.Factor) || c.IsRebuilding() || !f.obs.Stores[c.Config.Head().Store].Alive
	})
}

func firstHost() (ids []chain.StoreID) {
	for n := range disksPerHost {
		ids = append(ids, diskID(n))
	}
	return ids
}

func (f *fleet) setAlive(alive bool, ids ...chain.StoreID) {
	for _, id := range ids {
		h := f.obs.Stores[id]
		h.Alive, h.Since, h.Flaps = alive, f.obs.Now, h.Flaps+oneIf(!alive)
		f.obs.Stores[id] = h
	}
}

func (f *fleet) breakDisk(n int) { f.obs.Stores[diskID(n)] = Health{Broken: true, Since: f.obs.Now} }

func (f *fleet) drainHost() {
	f.execute(Command{Intent: &SetIntent{Stores: firstHost(), Intent: chain.IntentDrain}})
}

// targets returns the number of large copies to each store.
func (f *fleet) targets() map[chain.StoreID]int {
	out := map[chain.StoreID]int{}
	for _, x := range f.transfers() {
		if x.chain.Config.Kind == f.kind() {
			out[x.to]++
		}
	}
	return out
}

var layouts = []chain.Code{{}, chain.DefaultCode}

func fleetName(disks int, code chain.Code) string {
	if code.IsZero() {
		return fmt.Sprintf("%d-replicated", disks)
	}
	return fmt.Sprintf("%d-coded", disks)
}

// onFleets runs a test on 120 disks, and as a long test on 600.
func onFleets(t *testing.T, test func(*testing.T, *fleet)) {
	for _, disks := range []int{120, 600} {
		for _, code := range layouts {
			t.Run(fleetName(disks, code), func(t *testing.T) {
				longtest.SkipRace(t)
				if disks > 120 {
					longtest.Skip(t)
				}
				test(t, newFleet(t, disks, code))
			})
		}
	}
}

func TestModelOfALostDisk(t *testing.T) {
	onFleets(t, func(t *testing.T, whole *fleet) {
		samples := 24
		if longtest.Short() {
			samples = 3
		}
		shared := map[[2]chain.StoreID]int{}
		for _, c := range whole.st.Chains {
			for _, o := range whole.st.Siblings(c) {
				pair := [2]chain.StoreID{c.Config.Head().Store, o.Config.Head().Store}
				shared[pair]++
				require.LessOrEqual(t, shared[pair], 2, "no other disk takes longer than the samples may")
			}
		}
		var times []time.Duration
		for i := range samples {
			f := whole.clone()
			f.obs.Limits.Rebalance = false
			f.breakDisk(len(f.st.Stores) - 1 - i*len(f.st.Stores)/samples)
			f.settle()
			for _, x := range f.transfers() {
				require.Less(t, float64(x.left), diskBytes/10, "the units of repair do not grow with the cluster")
			}
			times = append(times, f.repair())
		}
		slices.Sort(times)
		t.Logf("median %s, longest %s", times[samples/2], times[samples-1])
		require.LessOrEqual(t, times[samples-1], 6*time.Hour)
	})
}

func TestModelOfADrain(t *testing.T) {
	onFleets(t, func(t *testing.T, f *fleet) {
		f.drainHost()
		f.settle()
		require.Greater(t, len(f.targets()), 60, "the joiners of other disks take no room")
		host := firstHost()
		took := f.runWhile(func(c *Chain) bool { return slices.ContainsFunc(host, c.HasMember) })
		t.Log(took)
		require.LessOrEqual(t, took, 48*time.Hour)
		f.requireSpare()
	})
}

func (f *fleet) requireSpare() {
	for _, h := range f.obs.Stores {
		require.Less(f.t, float64(h.Used), diskBytes*7/8)
	}
}

func TestAHostThatIsBackLateKeepsItsReplicas(t *testing.T) {
	onFleets(t, func(t *testing.T, f *fleet) {
		before := f.st.Clone()
		f.setAlive(false, firstHost()...)
		f.settle()
		require.Empty(t, f.targets())
		f.copyFor(10 * time.Minute)
		f.settle()
		for f.copyFor(10 * time.Second) { // tablets go first
			f.settle()
		}
		require.Greater(t, len(f.targets()), 3*disksPerHost)
		f.setAlive(true, firstHost()...)
		f.copied = 0
		f.repair()
		require.Less(t, float64(f.copied), 200*tabletBytes, "only tablets that are half done go on")
		for _, c := range before.chains().where(func(c *Chain) bool { return c.Config.Kind == f.kind() }) {
			require.ElementsMatch(t, c.Config.Serving, f.st.Chain(c.Config.Chain).Config.Serving)
		}
	})
}

func TestAHostThatIsBackAfterTheRepairGetsItsOwnChains(t *testing.T) {
	for _, code := range layouts {
		f := newFleet(t, 120, code)
		f.setAlive(false, firstHost()...)
		f.copyFor(10 * time.Minute)
		f.obs.Limits.Rebalance = false
		f.repair()
		f.setAlive(true, firstHost()...)
		f.copyFor(time.Minute)
		f.obs.Limits.Rebalance, f.copied = true, 0
		f.runWhile(func(c *Chain) bool { return len(c.Config.Syncing) > 0 })
		var regained int64
		for _, id := range firstHost() {
			regained += newPlanner(f.st, f.obs).cluster.store(id).usage.Bytes()
		}
		require.Greater(t, float64(regained), disksPerHost*diskBytes/2)
		require.Less(t, f.copied, regained/10)
	}
}

func TestAReplacementDoesNotTakeAWholeRepair(t *testing.T) {
	onFleets(t, func(t *testing.T, f *fleet) {
		f.st.Stores[77] = new(*f.st.Stores[77])
		f.st.Stores[77].Replaces = diskID(9999)
		f.breakDisk(3)
		replacement := f.startDisk(1000)
		replacement.Domain = fleetStore(3).Domain
		f.obs.Offers = []Offer{{Store: replacement, Replaces: diskID(3)}}
		require.LessOrEqual(t, f.repair(), 6*time.Hour)
		f.requireSpare()
		f.runWhile(func(c *Chain) bool { return len(c.Config.Syncing) > 0 })
		require.Greater(t, float64(f.obs.Stores[replacement.ID].Used), diskBytes/2, "moves fill it afterwards")
	})
}

func TestAHostThatRebootsRejoinsAllItsChainsAtOnce(t *testing.T) {
	f := newFleet(t, 120, chain.Code{})
	f.setAlive(false, firstHost()...)
	f.settle()
	isShort := func(c *Chain) bool { return len(c.Config.Serving)+len(c.Config.Syncing) < 3 }
	for _, c := range f.st.chains().where(isShort) {
		f.obs.Estimates[c.Config.Chain] += mib
	}
	f.copyFor(8 * time.Second)
	f.setAlive(true, firstHost()...)
	f.settle()
	require.Zero(t, len(f.st.chains().where(isShort)))
	f.repair()

	f.setAlive(false, firstHost()...)
	f.settle()
	f.setAlive(true, firstHost()...)
	f.settle()
	require.NotZero(t, len(f.st.chains().where(isShort)), "a second loss is a flap")
	require.Empty(t, f.targets())
}

func TestMaintenanceHoldsOffAllCopies(t *testing.T) {
	for _, code := range layouts {
		f := newFleet(t, 120, code)
		f.obs.Stores[diskID(0)] = Health{Since: f.obs.Now, MaintenanceLeft: 60 * chain.Second}
		f.copyFor(time.Hour)
		f.settle()
		require.Empty(t, f.targets())
		waits := Explain(f.st, f.obs).Waits
		require.NotEmpty(t, waits)
		for _, why := range waits {
			require.Equal(t, waitsForMaintenance, why)
		}
	}
}

func TestMaintenanceExtendsTheStallLimitOfLargeChains(t *testing.T) {
	f := newFleet(t, 48, chain.Code{})
	for kind, waits := range map[chain.Kind]bool{chain.KindData: true, chain.KindIndex: false} {
		f := f.clone()
		c := f.st.chains().where(func(c *Chain) bool { return c.Config.Kind == kind })[0]
		for _, r := range c.Config.Serving[1:] {
			f.obs.Stores[r.Store] = Health{Since: f.obs.Now, MaintenanceLeft: chain.Second}
		}
		f.copyFor(time.Hour)
		f.settle()
		require.Equal(t, waits, len(f.st.Chain(c.Config.Chain).Config.Serving) == 3, kind)
	}
}

func TestTheWeakestGroupIsRebuiltFirst(t *testing.T) {
	f := newFleet(t, 120, chain.DefaultCode)
	groups := f.st.chains().allGroups(f.st.Coding.Codes)
	for _, c := range groups[len(groups)-1][:2] {
		f.breakDisk(f.st.stores().index(c.Config.Head().Store))
	}
	p := plan(f.st, f.obs)
	first := p.out.cmds[slices.IndexFunc(p.out.cmds, func(c Command) bool { return c.Change != nil && c.Change.Kind == ChangeRebuild })]
	require.Equal(t, 4, p.members.completeSiblings(f.st.Chain(first.Change.Chain)))
}

// One pass over a disk serves all its chains, and a second one would take as long again.
func TestTheChainsOfADrainedDiskMoveTogether(t *testing.T) {
	for _, code := range layouts {
		f := newFleet(t, 120, code)
		f.execute(Command{Intent: &SetIntent{Stores: []chain.StoreID{diskID(0)}, Intent: chain.IntentDrain}})
		f.settle()
		moving := f.st.chains().where(func(c *Chain) bool { return c.Config.Kind.HasChunks() && c.Leaver.Store == diskID(0) })
		waiting := f.st.chains().where(func(c *Chain) bool {
			return c.Config.Kind.HasChunks() && c.HasMember(diskID(0)) && len(c.Config.Syncing) == 0
		})
		require.NotEmpty(t, moving)
		require.Empty(t, waiting)
	}
}

func TestUrgentCopiesDoNotWaitForOthers(t *testing.T) {
	for name, occupy := range map[string]func(*fleet){"moves": (*fleet).drainHost, "repairs": func(f *fleet) { f.breakDisk(0) }} {
		f := newFleet(t, 120, chain.Code{})
		f.obs.Limits.JoinsPerSource, f.obs.Limits.JoinsPerTarget = 1, 1
		f.st.Feature = chain.FeatureDiskOrder - 1 // From that level on, the data chains of this fleet stay below the limits.
		occupy(f)
		for f.settle(); f.copyFor(modelTick); {
			f.settle()
		}
		source := f.transfers()[0].chain.Config.Tail().Store
		c := f.st.chains().where(func(c *Chain) bool {
			return c.Config.Kind == chain.KindData && c.HasMember(source) && len(c.Config.Syncing) == 0
		})[0]
		lost := slices.DeleteFunc(slices.Clone(c.Config.Serving), func(r chain.ReplicaID) bool { return r.Store == source })
		f.execute(Command{Change: &ChangeChain{Chain: c.Config.Chain, Expect: c.Config.Epoch, Kind: ChangeRemove, Replicas: lost, Void: true}})
		running := len(f.transfers())
		f.settle()
		require.NotEmpty(t, f.st.Chain(c.Config.Chain).Config.Syncing, name)
		require.Len(t, f.transfers(), running+1, "the limits still hold for the other %s", name)
	}
}

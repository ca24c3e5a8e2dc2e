package state

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"catena/chain"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// sim simulates a cluster for the planner. It also tracks how many writes each chain has
// acknowledged, and how many of them each replica has.
type sim struct {
	t     require.TestingT
	st    *State
	index uint64
	now   chain.Instant
	obs   map[chain.StoreID]Health
	offer []Offer
	// systemCopies is Limits.SystemCopies.
	systemCopies int
	// gone has the stores whose disks will never return.
	gone map[chain.StoreID]bool
	next int
	// acked is by chain, has by chain and replica. path is the joiner that the tail has put on the
	// commit path, with the epoch in which it did so.
	acked map[chain.ChainID]int
	has   map[holding]int
	path  map[chain.ChainID]onPath
	lose  func(most int) int
	// capacity has the stores with limited space, and sizes that of a replica of each chain. held has
	// the time until which a discarded replica still takes space. Stores with the same number in disk share
	// their capacity.
	disk     map[chain.StoreID]int
	capacity map[chain.StoreID]int64
	sizes    map[chain.ChainID]int64
	held     map[holding]chain.Instant
	// discarded has the replicas whose stores may have removed them.
	discarded map[holding]bool
	// unmeasured has the chains whose members have not reported on their newest epoch.
	unmeasured map[chain.ChainID]bool
	// lackChunks is Observed.LackChunks.
	lackChunks map[chain.ChainID]bool
	// complaints is Observed.Complaints.
	complaints []Complaint
	// seemsLike is the capacity that smaller stores seem to have, as if they held other data. They are then as attractive as
	// large ones, and only their lack of room protects them.
	seemsLike int64
	// dataChains is Limits.DataChains.
	dataChains int
	// compared has the members of pending positions that have decoded their shards.
	compared map[holding]bool
	// measured is Observed.Held.
	measured map[chain.StoreID]map[chain.ChainID]int64
	// checksShortcuts makes each round call checkShortcuts.
	checksShortcuts bool
}

type holding struct {
	chain   chain.ChainID
	replica chain.ReplicaID
}

type onPath struct {
	replica chain.ReplicaID
	epoch   chain.Epoch
}

func sid(n int) chain.StoreID { return chain.StoreID{0: byte(n), 15: byte(n)} }

func newStores(n, first int) (out []NewStore) {
	for i := range n {
		k := first + i
		out = append(out, NewStore{ID: sid(k), Domain: [4]string{"z", "r", fmt.Sprint("h", k/2), fmt.Sprint("d", k)}, Incarnation: 1})
	}
	return out
}

func newSim(t require.TestingT, stores int, factor uint8) *sim {
	s := &sim{
		t: t, st: &State{}, obs: map[chain.StoreID]Health{}, gone: map[chain.StoreID]bool{}, next: stores + 1, now: 1,
		acked: map[chain.ChainID]int{}, has: map[holding]int{}, path: map[chain.ChainID]onPath{}, discarded: map[holding]bool{}, lose: func(int) int { return 0 },
	}
	s.apply(Command{Op: chain.OpID{1}, Init: &Init{Cluster: chain.ClusterID{1}, Stores: newStores(stores, 1), Tablets: 1, DataChains: 2, Factor: factor, Feature: chain.FeatureServed}})
	for _, x := range s.st.Stores {
		s.obs[x.ID] = Health{Alive: true, Incarnation: 1}
	}
	return s
}

// apply applies a command that must not be refused, and checks the invariants of the state.
func (s *sim) apply(cmd Command) {
	b, err := Encode([]Command{cmd})
	require.NoError(s.t, err)
	back, err := Decode(b)
	require.NoError(s.t, err)
	s.index++
	before := s.st.Clone()
	res := s.st.Apply(s.index, back[0])
	if res.Err() != nil {
		require.NoError(s.t, res.Err(), "%s\n%s", cmd, dump(before))
	}
	require.NoError(s.t, s.st.Check(), "%s", cmd)
	if c := cmd.Change; c != nil && c.Kind == ChangeJoin {
		r := c.Replicas[0]
		k := holding{c.Chain, r}
		require.False(s.t, s.discarded[k], "%s was discarded, and joins again\n%s", r, dump(before))
		// A joiner that returns is truncated to where its log meets that of its source.
		s.has[k] = max(0, s.has[k]-s.lose(s.has[k]))
	}
	if c := cmd.Change; c != nil && c.Kind == ChangeRebuild {
		require.False(s.t, s.discarded[holding{c.Chain, c.Replicas[0]}], "%s: it was discarded\n%s", cmd, dump(before))
		delete(s.compared, holding{c.Chain, c.Replicas[0]})
	}
	if id := cmd.RemoveStore; id != nil { // its node deletes it
		maps.DeleteFunc(s.has, func(h holding, _ int) bool { return h.replica.Store == *id })
	}
	if d := cmd.Discard; d != nil {
		k := holding{d.Chain, d.Replica}
		s.discarded[k], s.has[k] = true, 0
		cfg := s.cfg(d.Chain)
		copies := len(slices.DeleteFunc(slices.Clone(cfg.Serving), func(r chain.ReplicaID) bool {
			return !s.up(r.Store) || s.has[holding{d.Chain, r}] < s.acked[d.Chain]
		}))
		require.GreaterOrEqual(s.t, copies, min(2, int(cfg.Factor)), "%s: too few complete copies are left\n%s", cmd, dump(before))
	}
}

// keepMs is how long the sim keeps former members.
const keepMs = 3_600_000

// unneeded returns the commands about former members.
func (s *sim) unneeded() []Command {
	return append(Unneeded(s.st, s.observed(nil), s.confirm(), int64(s.now)/1e6, keepMs), MakeRoom(s.st, s.observed(nil), s.confirm())...)
}

// removals returns the commands that remove stores and nodes, if no store has a voter.
func (s *sim) removals() []Command {
	return Removals(s.st, s.confirm(), func(chain.StoreID) bool { return false })
}

// propose applies a proposal, or returns why it was refused.
func (s *sim) propose(p Proposal) error {
	cmds, err := p.Commands(s.st, s.observed(nil))
	for i := 0; err == nil && i < len(cmds); i++ {
		s.index++
		cmds[i].Op = chain.OpID{3, byte(s.index), byte(s.index >> 8)}
		err = s.st.Apply(s.index, cmds[i]).Err()
	}
	return err
}

func noneStopped(chain.ChainID, chain.ReplicaID) bool { return false }

// confirm returns a Confirm according to which all members have installed the newest epoch, unless they have yet to decode their shards.
func (s *sim) confirm() Confirm {
	return Confirm{
		Installed: func(id chain.ChainID, r chain.ReplicaID) chain.Epoch {
			if c := s.st.Chain(id); c.isCoded() && c.Pending && !s.compared[holding{id, r}] {
				return chain.Epoch{}
			}
			return s.cfg(id).Epoch
		},
		Down:    func(id chain.StoreID) bool { return !s.up(id) },
		Stopped: noneStopped,
	}
}

func dump(st *State) (out string) {
	for _, c := range st.Chains {
		out += fmt.Sprintf("chain %d %s %s serving %v syncing %v settled %v recoverable %v former %v suspect %v\n", c.Config.Chain, c.Config.Kind, c.Config.Epoch, c.Config.Serving, c.Config.Syncing, c.Config.Settled, c.Config.Recoverable, c.Former, c.Suspect)
	}
	for _, x := range st.Stores {
		out += fmt.Sprintf("store %s state %d broken %v\n", x.ID.String()[:4], x.State, x.Broken)
	}
	return out
}

func (s *sim) up(id chain.StoreID) bool { h := s.obs[id]; return h.Alive && !h.Broken }

// allUp reports whether the stores of all serving members are up.
func (s *sim) allUp(c *chain.Config) bool {
	return !slices.ContainsFunc(c.Serving, func(r chain.ReplicaID) bool { return !s.up(r.Store) })
}

// work lets each chain acknowledge a write, if it can.
func (s *sim) work() {
	for _, c := range s.st.Chains {
		cfg := &c.Config
		if !cfg.Writable() || !s.allUp(cfg) || c.isCoded() && c.Pending {
			continue
		}
		p := s.path[cfg.Chain]
		joiner := p.epoch == cfg.Epoch && cfg.IsSyncing(p.replica)
		if joiner && !s.up(p.replica.Store) {
			continue // the chain cannot commit without the joiner on the commit path
		}
		s.acked[cfg.Chain]++
		for _, r := range cfg.Serving {
			s.has[holding{cfg.Chain, r}] = s.acked[cfg.Chain]
		}
		if joiner {
			s.has[holding{cfg.Chain, p.replica}] = s.acked[cfg.Chain]
		}
	}
}

// hasKSiblings reports whether K other positions of a group are complete and up.
func (s *sim) hasKSiblings(c *Chain) bool {
	complete := slices.DeleteFunc(s.st.Siblings(c), func(o *Chain) bool { return o.Pending || !s.allUp(&o.Config) })
	return len(complete) >= int(c.Config.Shard.Code.K)
}

// canDecode reports whether a pending position can get all its shards now. An empty one needs only the lists of all siblings.
func (s *sim) canDecode(c *Chain) bool {
	areAllUp := !slices.ContainsFunc(s.st.Siblings(c), func(o *Chain) bool { return !s.allUp(&o.Config) })
	return s.allUp(&c.Config) && (s.hasKSiblings(c) || areAllUp && s.acked[c.Config.Chain] == 0)
}

// decode completes the pending positions that can be decoded, and returns their number.
func (s *sim) decode() (n int) {
	s.compared = map[holding]bool{}
	for _, c := range s.st.chains().where(func(c *Chain) bool { return c.isCoded() && c.Pending && s.canDecode(c) }) {
		for _, r := range c.Config.Serving {
			k := holding{c.Config.Chain, r}
			s.has[k], s.compared[k] = s.acked[k.chain], true
		}
		n++
	}
	if n > 0 {
		s.applyAll(Started(s.st, s.confirm()))
	}
	return n
}

// reports returns the reports that the replicas would send now. Joiners have been filled.
func (s *sim) reports() (out []chain.Report) {
	for _, c := range s.st.Chains {
		cfg := &c.Config
		for i, r := range cfg.Serving {
			upstream := !slices.ContainsFunc(cfg.Serving[:i+1], func(m chain.ReplicaID) bool { return !s.up(m.Store) })
			if cfg.Kind == chain.KindIndex && !cfg.IsSettled(r) && upstream {
				out = append(out, chain.Report{Kind: chain.ReportSettled, Chain: cfg.Chain, Epoch: cfg.Epoch, From: r, Replica: r})
			}
		}
		if tail := cfg.Tail(); c.HandBack && s.up(tail.Store) {
			out = append(out, chain.Report{Kind: chain.ReportHandedBack, Chain: cfg.Chain, Epoch: cfg.Epoch, From: tail, Replica: tail})
		}
		for _, r := range cfg.Syncing {
			if s.up(r.Store) && s.up(cfg.Tail().Store) {
				s.has[holding{cfg.Chain, r}] = s.has[holding{cfg.Chain, cfg.Tail()}]
				s.path[cfg.Chain] = onPath{r, cfg.Epoch}
				out = append(out, chain.Report{Kind: chain.ReportInSync, Chain: cfg.Chain, Epoch: cfg.Epoch, From: cfg.Tail(), Replica: r})
			}
		}
	}
	return out
}

// repairs returns the reports of members that are recorded as damaged and can read all their rows again.
func (s *sim) repairs() (out []chain.Report) {
	for _, c := range s.st.Chains {
		for _, r := range c.Damaged {
			out = append(out, chain.Report{Kind: chain.ReportRepaired, Chain: c.Config.Chain, Epoch: c.Config.Epoch, From: r, Replica: r})
		}
	}
	return out
}

func (s *sim) observed(reports []chain.Report) Observed {
	o := Observed{Now: s.now, Stores: map[chain.StoreID]Health{}, Reports: reports, Offers: s.offer, Sizes: map[chain.ChainID]int64{}, LackChunks: s.lackChunks, InUse: map[chain.StoreID]bool{}, Limits: DefaultLimits()}
	o.Limits.SystemCopies = s.systemCopies
	o.Complaints, o.Limits.DataChains, o.Held = s.complaints, s.dataChains, s.measured
	for _, f := range s.offer {
		o.InUse[f.Store.ID] = true
	}
	for _, c := range s.st.Chains {
		o.Sizes[c.Config.Chain] = s.sizes[c.Config.Chain]
	}
	o.Estimates = maps.Clone(o.Sizes)
	maps.DeleteFunc(o.Sizes, func(id chain.ChainID, _ int64) bool { return s.unmeasured[id] })
	for id, h := range s.obs {
		free, leaving := s.space(id)
		h.Free, h.Leaving = free, h.Leaving+leaving
		if capacity, limited := s.capacity[id]; limited {
			h.Used = max(capacity, s.seemsLike) - free
		}
		if h.Full {
			h.Free = 0
		}
		h.Full = h.Free <= 0
		o.Stores[id] = h
	}
	return o
}

// space returns the free space of a store, and that of replicas that have left their chains.
func (s *sim) space(id chain.StoreID) (free, leaving int64) {
	free, limited := s.capacity[id]
	if !limited {
		return 1 << 40, 0
	}
	count := func(r chain.ReplicaID, size int64, member bool) {
		if r.Store == id || s.disk[id] != 0 && s.disk[r.Store] == s.disk[id] {
			free -= size
		}
		if r.Store == id && !member {
			leaving += size
		}
	}
	for _, c := range s.st.Chains {
		for _, r := range c.knownReplicas() {
			count(r, s.sizes[c.Config.Chain], c.Config.Member(r))
		}
	}
	for h, until := range s.held {
		if until > s.now {
			count(h.replica, s.sizes[h.chain], false)
		}
	}
	return free, leaving
}

// round plans once and applies up to most of the commands, in order.
func (s *sim) round(reports []chain.Report, most int) int {
	cmds := Next(s.st, s.observed(reports))
	require.Equal(s.t, Describe(cmds), Describe(Next(s.st, s.observed(reports))), "the plan is a function of what it is given")
	if s.checksShortcuts {
		s.checkShortcuts(reports)
	}
	for i, c := range cmds {
		if i >= most {
			break
		}
		before := s.st.Clone()
		s.apply(c)
		s.check()
		if c.Change != nil {
			s.checkRecoverable(before.Chain(c.Change.Chain), c)
		}
	}
	return len(cmds)
}

// checkRecoverable verifies that a chain forgets a complete replica with intact rows only if a settled member is up.
func (s *sim) checkRecoverable(before *Chain, cmd Command) {
	after := s.st.Chain(cmd.Change.Chain)
	if slices.ContainsFunc(after.Config.Settled, func(r chain.ReplicaID) bool { return s.up(r.Store) }) {
		return
	}
	for _, r := range before.Config.Recoverable {
		f, was := after.former(r.Store)
		void := was && f.Replica == r && f.Void
		require.True(s.t, void || slices.Contains(after.Config.Recoverable, r), "%s: %s is forgotten\n%s", cmd, r, dump(s.st))
	}
}

// check verifies the main guarantee: all members of the recoverable set, and all settled members,
// have every acknowledged write. A pending position is exempt.
func (s *sim) check() {
	for _, c := range s.st.Chains {
		cfg := &c.Config
		for _, r := range slices.Concat(cfg.Recoverable, cfg.Settled) {
			if s.has[holding{cfg.Chain, r}] < s.acked[cfg.Chain] && !(c.isCoded() && c.Pending) {
				require.Fail(s.t, "acknowledged writes are lost", "chain %d: %s\n%s", cfg.Chain, r, dump(s.st))
			}
		}
	}
}

// settleDown runs without faults until there is nothing left to do.
func (s *sim) settleDown() {
	for i := 0; ; i++ {
		if i > 500 {
			require.Fail(s.t, "the planner does not finish", dump(s.st))
		}
		s.now = s.now.Add(1000 * chain.Second)
		n := s.round(append(s.reports(), s.repairs()...), 1<<20) + s.decode()
		s.work()
		if n == 0 {
			return
		}
	}
}

// lostForGood reports whether no disk is left with which the chain could be restarted.
func (s *sim) lostForGood(c *Chain) bool {
	return !slices.ContainsFunc(slices.Concat(c.Config.Recoverable, c.Config.Settled), func(r chain.ReplicaID) bool {
		f, ok := c.former(r.Store)
		void := ok && f.Replica == r && f.Void || c.isSuspect(r) && c.Config.Position(r) < 0
		return !s.gone[r.Store] && !void
	})
}

func (s *sim) live() (n int) {
	for _, x := range s.st.Stores {
		if x.State == chain.StoreLive && s.up(x.ID) {
			n++
		}
	}
	return n
}

func TestPlannerKeepsEveryInvariantAndConverges(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		stores := rapid.IntRange(1, 6).Draw(t, "stores")
		factor := rapid.IntRange(1, min(3, stores)).Draw(t, "factor")
		s := newSim(t, stores, uint8(factor))
		s.st.Feature, s.dataChains = rapid.SampledFrom([]uint32{chain.FeatureServed, chain.FeatureGrowth, chain.FeatureGrowth}).Draw(t, "feature"), 2
		if stores >= 3 && stores <= 4 && factor >= 2 && rapid.Bool().Draw(t, "coded") { // more stores get many groups, and take too long
			s.enable(chain.Code{K: 2, M: 1})
		}
		if rapid.Bool().Draw(t, "upgraded") {
			s.st.Feature = rapid.SampledFrom([]uint32{chain.FeatureRepair, chain.FeatureLayouts}).Draw(t, "level")
			s.st.SSDs = rapid.SampledFrom([]chain.SSDUse{chain.SSDsLikeOthers, chain.SSDsShared, chain.SSDsForIndex}).Draw(t, "SSDs")
		}
		for _, x := range s.st.Stores {
			x.Class = rapid.SampledFrom([]string{"", "", chain.ClassSSD}).Draw(t, "class")
			put(&s.capacity, x.ID, rapid.Int64Range(1, 4).Draw(t, "TiB")<<40)
		}
		for _, c := range s.st.Chains {
			put(&s.sizes, c.Config.Chain, gib)
		}
		s.checksShortcuts = true
		s.lose = func(most int) int { return rapid.IntRange(0, most).Draw(t, "cut") }
		pick := func() chain.StoreID {
			return rapid.SampledFrom(s.st.Stores).Draw(t, "store").ID
		}
		var reports []chain.Report
		t.Repeat(map[string]func(*rapid.T){
			"silent": func(t *rapid.T) {
				id := pick()
				h := s.obs[id]
				h.Alive, h.Since, h.Flaps = false, s.now, h.Flaps+1
				s.obs[id] = h
			},
			"broken": func(t *rapid.T) {
				id := pick()
				s.obs[id] = Health{Broken: true, Since: s.now, Incarnation: s.obs[id].Incarnation}
			},
			"back": func(t *rapid.T) {
				id := pick()
				if h := s.obs[id]; !s.up(id) && !s.gone[id] {
					s.obs[id] = Health{Alive: true, Since: s.now, Flaps: h.Flaps, Incarnation: h.Incarnation + 1}
				}
			},
			"back late": func(t *rapid.T) {
				id := pick()
				if !s.up(id) {
					t.Skip("away")
				}
				for _, isAlive := range []bool{false, true} {
					s.obs[id] = Health{Alive: isAlive, Since: s.now, Flaps: 1, Incarnation: s.obs[id].Incarnation}
					s.now = s.now.Add(700 * chain.Second)
					for i := 0; s.round(nil, 1<<20) > 0; i++ {
						require.Less(t, i, 30, "replicas take turns while no copy ends")
					}
					s.work()
				}
			},
			"measure": func(t *rapid.T) {
				held, bytes := map[chain.ChainID]int64{}, rapid.Int64Range(0, 4).Draw(t, "quarters")*gib/4
				for _, c := range s.st.Chains {
					held[c.Config.Chain] = bytes
				}
				put(&s.measured, pick(), held)
			},
			"full": func(t *rapid.T) {
				id := pick()
				h := s.obs[id]
				h.Full = !h.Full
				s.obs[id] = h
			},
			"repaired while full": func(t *rapid.T) {
				id := pick()
				if s.gone[id] {
					t.Skip("gone")
				}
				s.obs[id] = Health{Broken: true, Since: s.now, Incarnation: s.obs[id].Incarnation}
				s.round(reports, 1<<20)
				s.now = s.now.Add(700 * chain.Second)
				s.obs[id] = Health{Alive: true, Full: true, Leaving: 1 << 40, Since: s.now, Incarnation: s.obs[id].Incarnation + 1}
				s.round(reports, 1<<20)
				s.applyAll(s.unneeded())
			},
			"replace": func(t *rapid.T) {
				old := pick()
				if s.up(old) || s.gone[old] || s.st.Store(old).State == chain.StoreReplaced {
					t.Skip("not lost")
				}
				s.gone[old] = true
				n := newStores(1, s.next)[0]
				s.next++
				s.offer = append(s.offer, Offer{Store: n, Replaces: old})
				s.obs[n.ID] = Health{Alive: true, Since: s.now, Incarnation: 1}
			},
			"use again": func(t *rapid.T) {
				id := pick()
				if !s.gone[id] || s.st.Store(id).State != chain.StoreReplaced {
					t.Skip("not replaced")
				}
				s.gone[id] = false
				s.offer = append(s.offer, Offer{Store: NewStore{ID: id, Domain: s.st.Store(id).Domain}})
				s.obs[id] = Health{Alive: true, Since: s.now, Incarnation: s.obs[id].Incarnation + 1}
			},
			"add": func(t *rapid.T) {
				if s.next > 12 {
					t.Skip("enough")
				}
				n := newStores(1, s.next)[0]
				s.next++
				s.offer = append(s.offer, Offer{Store: n})
				s.obs[n.ID] = Health{Alive: true, Since: s.now, Incarnation: 1}
			},
			"factor": func(t *rapid.T) {
				f := uint8(rapid.IntRange(1, 3).Draw(t, "factor"))
				s.index++
				s.st.Apply(s.index, Command{Op: chain.OpID{2, byte(s.index), byte(s.index >> 8)}, Factor: &SetFactor{Expect: s.st.Factor, Factor: f}})
			},
			"diverge": func(t *rapid.T) {
				c := rapid.SampledFrom(s.st.Chains).Draw(t, "chain")
				if len(c.Config.Settled) < 2 && !c.isCoded() {
					t.Skip("the last one")
				}
				r := rapid.SampledFrom(c.Config.Serving).Draw(t, "replica")
				reports = append(reports, chain.Report{Kind: chain.ReportDiverged, Chain: c.Config.Chain, Epoch: c.Config.Epoch, From: r, Replica: r})
			},
			"damage": func(t *rapid.T) {
				c := rapid.SampledFrom(s.st.Chains).Draw(t, "chain")
				reports = append(reports, damage(&c.Config, rapid.SampledFrom(c.Config.Serving).Draw(t, "replica")))
			},
			"dispute": func(t *rapid.T) {
				cfg := rapid.SampledFrom(s.st.Chains).Draw(t, "chain").Config
				from := rapid.SampledFrom(slices.Concat(cfg.Serving, cfg.Syncing)).Draw(t, "replica")
				r := chain.Report{Kind: chain.ReportUnreachable, Chain: cfg.Chain, Epoch: cfg.Epoch, From: from, Replica: cfg.Pred(from)}
				s.complaints = []Complaint{{Report: r, First: s.now, Last: s.now.Add(30 * chain.Second)}}
				s.now = s.complaints[0].Last
				s.round(reports, 1<<20)
				s.complaints = nil
			},
			"propose": func(t *rapid.T) {
				intent := rapid.SampledFrom([]chain.Intent{"", chain.IntentDrain, chain.IntentRemove}).Draw(t, "intent")
				proposals := []Proposal{{Intent: &SetIntent{Stores: []chain.StoreID{pick()}, Intent: intent}}, {Pause: new(!s.st.Paused)}, {Revert: true}}
				_ = s.propose(rapid.SampledFrom(proposals).Draw(t, "proposal")) // many are refused
			},
			"layout": func(t *rapid.T) {
				if s.st.Feature < chain.FeatureLayouts {
					t.Skip("too old")
				}
				c := SetLayout{Layout: LayoutSpec{Factor: uint8(rapid.IntRange(1, 3).Draw(t, "factor")), SSDs: s.st.SSDs}}
				if len(s.st.Stores) <= 4 && rapid.Bool().Draw(t, "coded") {
					c.Layout.Code = code21
				}
				if rapid.Bool().Draw(t, "shrinks") {
					c.Remove = []chain.StoreID{pick()}
				}
				_ = s.propose(Proposal{Layout: &c}) // many are refused
			},
			"retire": func(t *rapid.T) {
				cmd, err := s.st.CheckFence(code21, s.observed(nil))
				if err != nil {
					t.Skip("no fence")
				}
				require.NoError(t, s.try(Command{Retire: &cmd}))
				require.NoError(t, s.st.Check()) // each later check also finds an id that is used again
				require.Zero(t, s.st.CountChains(chain.KindCoded))
			},
			"predict": func(t *rapid.T) {
				before := dump(s.st)
				require.NotContains(t, Predict(s.st, s.observed(reports)).Notes, "the plan is too long to show completely")
				require.Equal(t, before, dump(s.st))
			},
			"remove": func(t *rapid.T) { s.applyAll(s.removals()) },
			"report": func(t *rapid.T) { reports = append(reports, s.reports()...) },
			"decode": func(t *rapid.T) { s.decode() },
			"work":   func(t *rapid.T) { s.work() },
			"time": func(t *rapid.T) {
				s.now = s.now.Add(int64(rapid.SampledFrom([]int{1, 30, 700, 4000}).Draw(t, "seconds")) * chain.Second)
			},
			"plan": func(t *rapid.T) { s.round(reports, rapid.IntRange(0, 20).Draw(t, "most")) },
			"discard": func(t *rapid.T) {
				for _, c := range s.unneeded() {
					s.apply(c)
					s.check()
				}
			},
			"": func(t *rapid.T) { s.check() },
		})
		for id := range s.obs {
			if !s.gone[id] {
				s.obs[id] = Health{Alive: true, Since: s.now, Incarnation: 9}
			}
		}
		s.settleDown()
		for _, c := range s.st.Chains {
			cfg := &c.Config
			if c.isCoded() && s.gone[cfg.Head().Store] && s.hasKSiblings(c) {
				p := newPlanner(s.st, s.observed(nil))
				isFree := func(x *Store) bool {
					return s.up(x.ID) && x.State == chain.StoreLive && p.cluster.view(c).fitsGroup(p.cluster.store(x.ID))
				}
				require.False(t, slices.ContainsFunc(s.st.Stores, isFree), "position %d is not rebuilt\n%s", cfg.Chain, dump(s.st))
			}
			if s.lostForGood(c) || c.isCoded() && c.Pending && !s.canDecode(c) {
				continue
			}
			require.Len(t, cfg.Serving, min(s.live(), int(s.st.FactorOf(cfg.Kind))), "chain %d\n%s", cfg.Chain, dump(s.st))
			require.Equal(t, cfg.Serving, cfg.Settled)
			require.Empty(t, cfg.Syncing)
			for _, r := range cfg.Serving {
				require.Equal(t, s.acked[cfg.Chain], s.has[holding{cfg.Chain, r}])
			}
		}
		snap, err := s.st.EncodeSnapshot()
		require.NoError(t, err)
		back, err := DecodeSnapshot(snap)
		require.NoError(t, err)
		again, err := back.EncodeSnapshot()
		require.NoError(t, err)
		require.Equal(t, string(snap), string(again))
	})
}

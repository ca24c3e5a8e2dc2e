package state

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
)

func TestStepsForTwoMembersThatCannotReachEachOther(t *testing.T) {
	head, tail, joiner := rep(1, 1), rep(2, 1), rep(3, 1)
	level, behind, leased := &chain.LogEnd{Seq: 9}, &chain.LogEnd{Seq: 5}, &chain.LogEnd{Seq: 5, HeldLease: true}
	for name, tc := range map[string]struct {
		seconds, size                          int64
		headLog, tailLog                       *chain.LogEnd
		joinerIsCut, wasRotated, tailUnsettled bool
		want                                   ChangeKind
		who                                    chain.ReplicaID
	}{
		"short cut":            {seconds: 2, headLog: level, tailLog: level},
		"small chain":          {seconds: 3, headLog: level, tailLog: level, want: ChangeRemove, who: head},
		"large chain":          {seconds: 60, size: 1 << 30, headLog: level, tailLog: level},
		"equal logs":           {seconds: 30, headLog: level, tailLog: level, want: ChangeRemove, who: head},
		"pending entries":      {seconds: 30, headLog: level, tailLog: leased, want: ChangeRemove, who: head},
		"restored tail":        {seconds: 30, headLog: level, tailLog: behind, want: ChangeRotate, who: tail},
		"tail on an old fork":  {seconds: 30, headLog: &chain.LogEnd{Epoch: chain.Epoch{N: 1}, Seq: 9}, tailLog: level, want: ChangeRotate, who: tail},
		"older release":        {seconds: 30, tailLog: level},
		"joiner misses tail":   {seconds: 5, headLog: level, tailLog: level, joinerIsCut: true, want: ChangeRotate, who: tail},
		"joiner misses both":   {seconds: 5, headLog: level, tailLog: level, joinerIsCut: true, wasRotated: true, want: ChangeDrop, who: joiner},
		"restored head":        {seconds: 30, headLog: behind, tailLog: level, joinerIsCut: true, want: ChangeDrop, who: joiner},
		"tail has not settled": {seconds: 30, headLog: level, tailLog: level, tailUnsettled: true, want: ChangeRemove, who: tail},
	} {
		t.Run(name, func(t *testing.T) {
			s := sceneOnHosts(t, "abc", 3)
			cfg := s.cfg(1)
			cfg.Prev, cfg.Epoch = cfg.Epoch, cfg.Epoch.Next()
			cfg.Serving, cfg.Syncing = []chain.ReplicaID{head, tail}, []chain.ReplicaID{joiner}
			s.st.Chain(1).Unfilled = cfg.Syncing
			cfg.Settled = cfg.Serving[:2-oneIf(tc.tailUnsettled)]
			s.now = s.now.Add(tc.seconds * chain.Second)
			obs := s.observed(nil)
			obs.Estimates = map[chain.ChainID]int64{1: tc.size}
			report := func(r chain.Report) {
				r.Chain, r.Epoch = 1, cfg.Epoch
				obs.Complaints = append(obs.Complaints, Complaint{Report: r, First: s.now.Add(-tc.seconds * chain.Second), Last: s.now})
			}
			report(chain.Report{Kind: chain.ReportUnreachable, From: head, Replica: tail})
			for r, log := range map[chain.ReplicaID]*chain.LogEnd{head: tc.headLog, tail: tc.tailLog} {
				if log != nil {
					report(chain.Report{Kind: chain.ReportLogEnd, From: r, Replica: r, Log: *log})
				}
			}
			if tc.joinerIsCut {
				report(chain.Report{Kind: chain.ReportUnreachable, From: tail, Replica: joiner})
			}
			if tc.wasRotated {
				obs.Evictions = []Eviction{{Chain: 1, Store: head.Store, At: s.now, RotatedIn: cfg.Prev}}
			}
			got := ChangeChain{Replicas: []chain.ReplicaID{{}}}
			for _, cmd := range Next(s.st, obs) {
				if cmd.Change != nil && cmd.Change.Chain == 1 {
					got = *cmd.Change
				}
			}
			require.Equal(t, tc.want, got.Kind, got.Reason)
			require.Equal(t, tc.who, got.Replicas[0])
		})
	}
}

// sceneOnHosts returns a scene with a store for each letter, which names its host.
func sceneOnHosts(t *testing.T, hosts string, factor uint8) *sim {
	s := scene(t, len(hosts), factor)
	for i, store := range s.st.Stores {
		store.Domain[2] = hosts[i : i+1]
	}
	return s
}

// cutPairs returns two data chains of 1,000 GiB on stores 1 and 2, which have not reached each other for an hour.
func cutPairs(t *testing.T, hosts string, joiners ...chain.ReplicaID) (*State, Observed, []*Chain) {
	s := sceneOnHosts(t, hosts, 2)
	s.now = s.now.Add(3600 * chain.Second)
	obs, chains := s.observed(nil), s.st.chains().where(func(c *Chain) bool { return c.Config.Kind == chain.KindData })[:2]
	for _, c := range chains {
		cfg := &c.Config
		cfg.Serving, cfg.Syncing = []chain.ReplicaID{rep(1, 1), rep(2, 1)}, joiners
		cfg.Settled, c.Unfilled, obs.Estimates[cfg.Chain] = cfg.Serving, joiners, 1000*gib
		r := chain.Report{Kind: chain.ReportUnreachable, Chain: cfg.Chain, Epoch: cfg.Epoch, From: cfg.Head(), Replica: cfg.Tail()}
		obs.Complaints = append(obs.Complaints, Complaint{Report: r, Last: s.now})
	}
	return s.st, obs, chains
}

func TestACutOffHeadStaysUntilTheJoinerCanReplaceIt(t *testing.T) {
	for name, tc := range map[string]struct {
		// idle and otherIdle are the seconds since the joiner, and another one on its store, have grown.
		left, free, idle, otherIdle int64
		leaves                      bool
	}{
		"copying":          {left: 900 * gib, free: 5000 * gib, idle: 599, otherIdle: 600},
		"awaits its turn":  {left: 900 * gib, free: 5000 * gib, idle: 600},
		"nearly done":      {left: gib / 4, free: 5000 * gib, leaves: true},
		"stalled":          {left: 900 * gib, free: 5000 * gib, idle: 600, otherIdle: 600, leaves: true},
		"stalled, no room": {left: 900 * gib, free: 800 * gib, idle: 600, otherIdle: 600},
		"full":             {left: gib / 4},
	} {
		t.Run(name, func(t *testing.T) {
			st, obs, chains := cutPairs(t, "abc", rep(3, 1))
			id, other := chains[0].Config.Chain, chains[1].Config.Chain
			obs.Stores[sid(3)] = Health{Alive: true, Free: tc.free, Full: tc.free == 0}
			obs.Held = map[chain.StoreID]map[chain.ChainID]int64{sid(3): {id: 1000*gib - tc.left}}
			obs.JoinerGrewAt = map[chain.ChainID]chain.Instant{id: obs.Now.Add(-tc.idle * chain.Second), other: obs.Now.Add(-tc.otherIdle * chain.Second)}
			ch := newPlanner(st, obs).repairer.bypassPartition(chains[0])
			require.Equal(t, tc.leaves, ch != nil && ch.Kind == ChangeRemove)
		})
	}
}

func TestTheThirdStoreHasRoomAndPrefersAThirdHost(t *testing.T) {
	for name, tc := range map[string]struct {
		freeBesideTail, freeElsewhere int64
		want                          []chain.StoreID
	}{
		"room on both":       {9000, 3000, []chain.StoreID{sid(4), sid(4)}},
		"room for one chain": {9000, 1500, []chain.StoreID{sid(4), sid(3)}},
		"no room":            {900, 900, nil},
	} {
		t.Run(name, func(t *testing.T) {
			st, obs, chains := cutPairs(t, "abbc")
			obs.Stores[sid(3)], obs.Stores[sid(4)] = Health{Alive: true, Free: tc.freeBesideTail * gib}, Health{Alive: true, Free: tc.freeElsewhere * gib}
			p := newPlanner(st, obs)
			var got []chain.StoreID
			for _, c := range chains {
				if ch := p.repairer.bypassPartition(c); ch != nil {
					got = append(got, ch.Replicas[0].Store)
				}
			}
			require.Equal(t, tc.want, got)
		})
	}
}

package state

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"catena/chain"
)

// Explanation is what the planner would do now, and what it is waiting for.
type Explanation struct {
	// Commands are the result of Next.
	Commands []Command
	// Waits has an entry for each incomplete chain without a command. It describes what the
	// chain is waiting for.
	Waits map[chain.ChainID]string
	// Pauses has the chains that take no writes until a timer ends, with the nanoseconds that are left.
	Pauses map[chain.ChainID]int64
	// Notes explain why no replicas move, although some stores are fuller than others. They also warn of a poor spread.
	Notes []string
	// Balanced reports whether the planner has looked for replicas to move, and has found none. If a store is
	// still nearly full, the others have no room for its replicas, or already have one of each chain.
	Balanced bool
	// Tablets has those that are large, hot or splitting.
	Tablets []NotableTablet
}

// Explain runs the planner and explains why some chains get no command. It changes nothing.
func Explain(st *State, obs Observed) Explanation {
	p := plan(st, obs)
	out := Explanation{Commands: p.cmds, Balanced: p.balanced, Tablets: p.notableTablets(), Waits: map[chain.ChainID]string{}}
	for _, c := range p.unsteady {
		if why := p.waitReason(c.Chain); why != "" && !p.changed[c.Config.Chain] {
			out.Waits[c.Config.Chain] = why
		}
		if _, left := p.pause(c.Chain); left > 0 && !p.changed[c.Config.Chain] {
			put(&out.Pauses, c.Config.Chain, left)
		}
	}
	if c := p.movesWaitFor; c != nil {
		why := cmp.Or(out.Waits[c.Config.Chain], "its stores must report their space")
		out.Notes = append(out.Notes, fmt.Sprintf("no other replicas move until the repairs have ended; waiting for chain %d: %s", c.Config.Chain, why))
	}
	if c := p.balanceWaitsFor; c != nil {
		out.Notes = append(out.Notes, fmt.Sprintf("no replicas move for balance or placement while chain %d is down, "+
			"because the old files of its stores may be put back; repairs and drains continue", c.Config.Chain))
	}
	if code := p.blockedCode; !code.IsZero() {
		out.Notes = append(out.Notes, fmt.Sprintf("no groups of %s are added while stores are absent or full, because one %s would hold more than %d positions of each",
			code, domainLevels[p.limitOf(code).top()], code.M))
	}
	if st.Feature < chain.FeatureGrowth && len(st.LiveStores()) > int(st.Factor) {
		out.Notes = append(out.Notes, "no replicas move for balance until `catena upgrade` has raised the feature level")
	}
	out.Notes = append(out.Notes, p.st.spreadNotes()...)
	for _, s := range p.stores {
		if s.lacksRoom && len(p.cmds) == 0 {
			out.Notes = append(out.Notes, fmt.Sprintf("store %s gets no more replicas, so that some of its space stays free for writes", s.ID.String()[:8]))
		}
	}
	return out
}

// isBeingFilled reports whether a joiner of the chain is being filled, or will be when other chains are
// done. A store that returns with its rows lacks only what has changed, so it does not count.
func (p *planner) isBeingFilled(c *Chain) bool {
	cfg := &c.Config
	switch {
	case !p.sourceReady(c):
		return false
	case len(cfg.Syncing) > 0:
		to := cfg.Syncing[0].Store
		return p.obs.up(p.st, to) && !p.obs.Stores[to].Full && !p.sourceLacksRoom(c)
	case len(cfg.Serving) >= p.wanted(c):
		return false
	}
	s := p.candidate(c, nil)
	return s != nil && !p.obs.Stores[s.ID].Full && !c.hasRows(s.ID)
}

// sourceLacksRoom reports whether the tail may have to copy chunks to a full store before it can fill a joiner.
func (p *planner) sourceLacksRoom(c *Chain) bool {
	return p.obs.LackChunks[c.Config.Chain] && p.obs.Stores[c.Config.Tail().Store].Full
}

// waitReason describes what a chain is waiting for; empty if it is complete.
func (p *planner) waitReason(c *Chain) string {
	cfg := &c.Config
	down := slices.DeleteFunc(slices.Clone(cfg.Serving), func(r chain.ReplicaID) bool { return p.works(c, r) })
	stalled, coded := p.whyStalled(c), p.waitReasonCoded(c)
	paused, _ := p.pause(c)
	switch {
	case coded != "":
		return coded
	case len(down) == len(cfg.Serving):
		return p.waitReasonDead(c)
	case paused != "":
		return paused
	case len(down) > 0:
		return fmt.Sprintf("%s cannot serve, and without it the chain could not commit. Waiting until its store is back or another store can replace it (%s)",
			replicaList(down), p.noCandidate(c, down))
	case stalled != "":
		return stalled
	case len(cfg.Syncing) > 0 && len(cfg.Settled) < len(cfg.Serving):
		return fmt.Sprintf("%s is being filled, and will serve after %s has held a lease", cfg.Syncing[0], cfg.Tail())
	case len(cfg.Syncing) > 0 && p.obs.Stores[cfg.Syncing[0].Store].Full:
		return fmt.Sprintf("%s is being filled from %s, but its store counts as full; see the advice about the store", cfg.Syncing[0], cfg.Tail())
	case len(cfg.Syncing) > 0 && p.sourceLacksRoom(c):
		return fmt.Sprintf("%s waits for %s, which may lack chunks and has no room for them. If that lasts, make room on its disk, "+
			"or copy its directory to a larger one; another directory does not help", cfg.Syncing[0], cfg.Tail())
	case len(cfg.Syncing) > 0:
		return fmt.Sprintf("%s is being filled from %s", cfg.Syncing[0], cfg.Tail())
	case len(cfg.Settled) < len(cfg.Serving):
		return fmt.Sprintf("waiting for %s to hold a lease", cfg.Tail())
	case p.whyNoneIntact(c) != "":
		return p.whyNoneIntact(c)
	case len(p.damagedMembers(c)) > 0:
		r := p.damagedMembers(c)[0]
		return fmt.Sprintf("%s cannot be replaced (%s): %s", r, p.whyDamaged(c, r), p.noCandidate(c, nil))
	case len(cfg.Serving) < int(cfg.Factor):
		return p.noCandidate(c, nil)
	case p.whyUnaudited(c) != "":
		return p.whyUnaudited(c)
	case p.obs.LackChunks[cfg.Chain]:
		return "members may lack chunks; the server restores those that have an intact copy, once their tablets answer and the stores have room" + p.remedy(c, OldDiskRemedy)
	case slices.ContainsFunc(cfg.Serving, c.isSuspect):
		return "a member's store has failed before, and there is no other copy to replace it with; a higher factor creates one"
	}
	return ""
}

// OldDiskRemedy ends the explanation of a chain that lacks chunks. The masters cannot tell whether any object still needs them.
const OldDiskRemedy = ". If that lasts and a disk was removed, put it back; if it was replaced, start once with its directory and --replaced-store DIR. " +
	"Only if no such disk is left, delete the objects that the log names, or upload them again"

// whyStalled describes a dispute that stalls a chain; empty if there is none.
func (p *planner) whyStalled(c *Chain) string {
	for _, d := range p.disputes(c, chain.ReportClockSkew) {
		if d.stalls {
			return fmt.Sprintf("%s and %s disagree about the time, and the chain needs both to commit. Check the clocks of their hosts", d.pred, d.succ)
		}
	}
	for _, d := range p.disputes(c, chain.ReportUnreachable) {
		if d.stalls {
			return fmt.Sprintf("%s and %s cannot reach each other, and the chain needs both to commit. Check the network between their hosts", d.pred, d.succ)
		}
	}
	return ""
}

// whyUnaudited describes two members that cannot compare their chunks; empty if there are none. They are not neighbours, so
// the chain works. An eviction would only cost it a copy.
func (p *planner) whyUnaudited(c *Chain) string {
	cfg := &c.Config
	for _, k := range p.complaints[cfg.Chain] {
		areNeighbours := cfg.Pred(k.From) == k.Replica || cfg.Pred(k.Replica) == k.From
		if k.Kind == chain.ReportUnreachable && k.Epoch == cfg.Epoch && !areNeighbours && p.obs.LackChunks[cfg.Chain] {
			return fmt.Sprintf("%s cannot reach %s to compare their chunks. The chain works, but does not count as complete. "+
				"Check the network between their hosts", k.From, k.Replica)
		}
	}
	return ""
}

// whyNoneIntact describes the damage of a chain that has no intact member; empty if it has one.
func (p *planner) whyNoneIntact(c *Chain) string {
	damaged := p.damagedMembers(c)
	if len(damaged) == 0 || p.hasIntact(c) {
		return ""
	}
	return fmt.Sprintf("no member is intact (%s: %s)", damaged[0], p.whyDamaged(c, damaged[0])) +
		p.remedy(c, ". If a disk was replaced, start once with its old directory and --replaced-store DIR: it may have intact copies. "+
			"Only if no such disk is left, delete the damaged objects, which the log names, or write them again")
}

// remedy returns what to do about data that no member can read. Nothing should be deleted while a store is away that
// may have it; lastResort is the advice if there is none.
func (p *planner) remedy(c *Chain, lastResort string) string {
	var away []string
	for _, r := range c.knownReplicas() {
		if s := p.st.Store(r.Store); s != nil && !p.obs.IsReplaced(s) && p.obs.down(p.st, s.ID) {
			away = append(away, s.ID.String()[:8])
		}
	}
	if len(away) == 0 {
		return lastResort
	}
	slices.Sort(away)
	return fmt.Sprintf(", but store %s may have an intact copy: see the advice about it", strings.Join(slices.Compact(away), ", "))
}

// whyUnfit returns why a replica cannot restart its chain; empty if it can.
func (p *planner) whyUnfit(c *Chain, r chain.ReplicaID) string {
	switch {
	case p.isDiverged(c, r):
		return "its rows are void: " + p.whyDiverged(c, r)
	case p.isVoid(c, r):
		return "its store failed after it was placed there"
	case !p.obs.up(p.st, r.Store):
		return p.whyDown(r.Store)
	}
	return ""
}

// noCandidate returns why no store joins a chain that lacks a member, or takes the place of those that are down.
func (p *planner) noCandidate(c *Chain, down []chain.ReplicaID) string {
	if !p.sourceReady(c) && p.absenceOf(c) == nil {
		return "its last member, from which a new one would be filled, cannot serve"
	}
	if s := p.candidate(c, down); s != nil {
		return "waiting for other chains to be filled: a store fills, and is the source of, only a limited number at a time"
	}
	if p.awaitsMaintenance(c) {
		return waitsForMaintenance
	}
	var full, held, small, ready []*storeView
	v := p.view(c)
	for _, s := range p.stores {
		switch {
		case slices.Contains(v.serving(), s) || !s.isUp:
		case p.isBanned(c, s.ID):
			return fmt.Sprintf("store %s must wait before it joins, for %d s more: its host cannot reach a member, or their clocks differ. Check the network and the clocks",
				shortID(s.ID), wholeSeconds(p.banLeft(c, s.ID)))
		case s.health.Full:
			full = append(full, s)
		case !p.mayHold(v, s):
			small = append(small, s)
		case s.isReadyFor(v):
			ready = append(ready, s)
		default:
			held = append(held, s)
		}
	}
	isAway := func(f Former) bool { return !p.obs.up(p.st, f.Replica.Store) && p.isAwaited(c, f.Replica) }
	switch {
	case len(held) > 0 && !slices.ContainsFunc(c.Former, isAway):
		return p.obs.holdNote(p.st, held[0].ID)
	case len(held)+len(ready) > 0 && len(c.Config.Serving) >= int(c.Config.MinAck) && p.countAwaited(c, nil, p.wanted(c)-len(c.Config.Serving)) > 0:
		return fmt.Sprintf("the store of a former member is absent without an I/O error; after an absence of %d s, its copy is created elsewhere%s",
			p.obs.Limits.ReplaceAfter/chain.Second, p.endOfWait(c))
	case len(held) > 0:
		return p.obs.holdNote(p.st, held[0].ID)
	case len(ready) > 0:
		return "the chain has no vacancy for another copy; store " + storeList(ready) + " can take one as soon as it has"
	case len(small) > 0:
		return fmt.Sprintf("its copy of %d MiB would nearly fill store %s, which keeps up to a sixteenth of its space free for writes; add a disk, or delete objects",
			(p.obs.Estimates[c.Config.Chain]+1<<20-1)>>20, storeList(small))
	case len(full) > 0:
		return "store " + storeList(full) + " is full and accepts no copies"
	}
	return "every live store already has a copy: bring back a lost store or add a new one, unless the server is repairing one"
}

// holdNote describes the hold of a store.
func (o *Observed) holdNote(st *State, id chain.StoreID) string {
	return fmt.Sprintf("disk %s is back, but was lost recently: it gets copies once it has stayed up for %d s more", shortID(id), o.holdLeft(st, id))
}

// filledReplicas returns the known replicas that have served, or were filled completely. Any shard of a position may be needed, so all its replicas count.
func (c *Chain) filledReplicas() []chain.ReplicaID {
	return slices.DeleteFunc(c.knownReplicas(), func(r chain.ReplicaID) bool { return slices.Contains(c.Unfilled, r) && !c.isCoded() })
}

// Knows reports whether a replica may have some of the chain's data.
func (c *Chain) Knows(r chain.ReplicaID) bool { return slices.Contains(c.knownReplicas(), r) }

// KnowsStore is like Knows, for any replica on a store.
func (c *Chain) KnowsStore(id chain.StoreID) bool {
	return slices.ContainsFunc(c.knownReplicas(), func(r chain.ReplicaID) bool { return r.Store == id })
}

// knownReplicas returns all replicas of a chain that may have some of its data.
func (c *Chain) knownReplicas() []chain.ReplicaID {
	out := slices.Concat(c.Config.Serving, c.Config.Syncing)
	for _, r := range c.Config.Recoverable {
		if !slices.Contains(out, r) {
			out = append(out, r)
		}
	}
	for _, f := range c.Former {
		if !f.Discarded && !slices.Contains(out, f.Replica) {
			out = append(out, f.Replica)
		}
	}
	return out
}

func replicaList(rs []chain.ReplicaID) string {
	names := make([]string, len(rs))
	for i, r := range rs {
		names[i] = r.String()
	}
	return strings.Join(names, ", ")
}

// storeList names the first few of some stores.
func storeList(stores []*storeView) string {
	const most = 8
	var names []string
	for _, s := range stores[:min(len(stores), most)] {
		names = append(names, shortID(s.ID))
	}
	if len(stores) > most {
		names = append(names, fmt.Sprintf("and %d more", len(stores)-most))
	}
	return strings.Join(names, ", ")
}

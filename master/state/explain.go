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
	out := Explanation{Commands: p.out.cmds, Balanced: p.balancer.balanced, Tablets: p.splitter.notableTablets(), Waits: map[chain.ChainID]string{}}
	for _, c := range p.cluster.unsteady {
		if why := p.explainer.waitReason(c.Chain); why != "" && !p.out.changes(c.Chain) {
			out.Waits[c.Config.Chain] = why
		}
		if _, left := p.explainer.pause(c.Chain); left > 0 && !p.out.changes(c.Chain) {
			put(&out.Pauses, c.Config.Chain, left)
		}
	}
	if c := p.balancer.movesWaitFor; c != nil {
		why := cmp.Or(out.Waits[c.Config.Chain], "its stores must report their space")
		out.Notes = append(out.Notes, fmt.Sprintf("no other replicas move until the repairs have ended; waiting for chain %d: %s", c.Config.Chain, why))
	}
	if c := p.balancer.balanceWaitsFor; c != nil {
		out.Notes = append(out.Notes, fmt.Sprintf("no replicas move for balance or placement while chain %d is down, "+
			"because the old files of its stores may be put back; repairs and drains continue", c.Config.Chain))
	}
	if code := p.adder.blockedCode; !code.IsZero() {
		out.Notes = append(out.Notes, fmt.Sprintf("no groups of %s are added while stores are absent or full, because one %s would hold more than %d positions of each",
			code, domainLevels[st.spreadLimitOf(code).top()], code.M))
	}
	if st.Feature < chain.FeatureGrowth && len(st.LiveStores()) > int(st.Factor) {
		out.Notes = append(out.Notes, "no replicas move for balance until `catena upgrade` has raised the feature level")
	}
	out.Notes = append(out.Notes, p.st.spread().notes()...)
	for _, s := range p.cluster.stores {
		if p.balancer.lacksRoom[s.index] && p.out.isEmpty() {
			out.Notes = append(out.Notes, fmt.Sprintf("store %s gets no more replicas, so that some of its space stays free for writes", s.ID.String()[:8]))
		}
	}
	return out
}

// explainer describes for operators what a chain waits for. pauses.go has the waits that end with a timer.
//
// Invariant: it asks the same parts as the planner's rules do, and plans nothing.
type explainer struct {
	st       *State
	obs      *Observed
	members  *memberStatus
	bans     *bans
	disputes *disputes
	cluster  *clusterView
	space    *space
	waits    *waits
	chooser  *chooser
	losses   *lossChecker
}

// waitReason describes what a chain is waiting for; empty if it is complete.
func (ex *explainer) waitReason(c *Chain) string {
	cfg := &c.Config
	down := slices.DeleteFunc(slices.Clone(cfg.Serving), func(r chain.ReplicaID) bool { return ex.members.works(c, r) })
	stalled, coded := ex.disputes.whyStalled(c), ex.waitReasonCoded(c)
	paused, _ := ex.pause(c)
	switch {
	case coded != "":
		return coded
	case len(down) == len(cfg.Serving):
		return ex.losses.waitReasonDead(c)
	case paused != "":
		return paused
	case len(down) > 0:
		return fmt.Sprintf("%s cannot serve, and without it the chain could not commit. Waiting until its store is back or another store can replace it (%s)",
			replicaList(down), ex.noCandidate(c, down))
	case stalled != "":
		return stalled
	case len(cfg.Syncing) > 0 && len(cfg.Settled) < len(cfg.Serving):
		return fmt.Sprintf("%s is being filled, and will serve after %s has held a lease", cfg.Syncing[0], cfg.Tail())
	case len(cfg.Syncing) > 0 && ex.members.health(cfg.Syncing[0].Store).Full:
		return fmt.Sprintf("%s is being filled from %s, but its store counts as full; see the advice about the store", cfg.Syncing[0], cfg.Tail())
	case len(cfg.Syncing) > 0 && ex.members.sourceLacksRoom(c):
		return fmt.Sprintf("%s waits for %s, which may lack chunks and has no room for them. If that lasts, make room on its disk, "+
			"or copy its directory to a larger one; another directory does not help", cfg.Syncing[0], cfg.Tail())
	case len(cfg.Syncing) > 0:
		return fmt.Sprintf("%s is being filled from %s", cfg.Syncing[0], cfg.Tail())
	case len(cfg.Settled) < len(cfg.Serving):
		return fmt.Sprintf("waiting for %s to hold a lease", cfg.Tail())
	case ex.whyNoneIntact(c) != "":
		return ex.whyNoneIntact(c)
	case len(ex.members.damagedMembers(c)) > 0:
		r := ex.members.damagedMembers(c)[0]
		return fmt.Sprintf("%s cannot be replaced (%s): %s", r, ex.members.whyDamaged(c, r), ex.noCandidate(c, nil))
	case len(cfg.Serving) < int(cfg.Factor):
		return ex.noCandidate(c, nil)
	case ex.obs.LackChunks[cfg.Chain] && ex.disputes.whyUnaudited(c) != "":
		return ex.disputes.whyUnaudited(c)
	case ex.obs.LackChunks[cfg.Chain]:
		return "members may lack chunks; the server restores those that have an intact copy, once their tablets answer and the stores have room" + ex.remedy(c, OldDiskRemedy)
	case slices.ContainsFunc(cfg.Serving, c.isSuspect):
		return "a member's store has failed before, and there is no other copy to replace it with; a higher factor creates one"
	}
	return ""
}

// waitReasonCoded describes what a position is waiting for. It is empty if the reasons for other chains apply.
func (ex *explainer) waitReasonCoded(c *Chain) string {
	if !c.isCoded() {
		return ""
	}
	v, r, k := ex.cluster.view(c), c.Config.Head(), int(c.Config.Shard.Code.K)
	works, unsound, complete := ex.members.hasWorkingMember(c), ex.members.whyUnsound(c, r), ex.members.completeSiblings(c)
	switch {
	case works && !c.IsRebuilding() && unsound == "":
		if ex.obs.LackChunks[c.Config.Chain] && len(c.Config.Syncing) == 0 {
			return "it is comparing its shards with the other positions, and decodes any that it lacks"
		}
		return ""
	case complete < k && works && !c.IsRebuilding():
		return fmt.Sprintf("its store has had an I/O error, but serves; it is rebuilt once %d other positions of its group are complete", k)
	case complete < k && !ex.st.losses().isGivenUp(c) && !ex.st.chains().isUnused(c):
		return fmt.Sprintf("only %d other positions of its group are complete, and %d are needed to read its objects. Bring back a lost store. "+
			"If they are lost for good, so are these objects. %s", complete, k, acceptAdvice)
	case works && unsound != "" && ex.chooser.rebuildTarget(v) == nil:
		return unsound + "; " + cmp.Or(v.whyCrowded(ex.chooser.rebuildCandidates(v)), "no other store can take its shards: make room, or add a store")
	case works && c.IsRebuilding():
		return fmt.Sprintf("%s is decoding its shards from the other positions", r)
	case ex.waits.isInMaintenance(c, r):
		return waitsForMaintenance
	case ex.chooser.rebuildTarget(v) == nil && ex.st.Coding.IsLeaving(c.Config.Shard.Code):
		return "no other store can take its shards; it goes away with its code, once all objects are converted"
	case ex.chooser.rebuildTarget(v) == nil:
		return cmp.Or(v.whyCrowded(ex.chooser.rebuildCandidates(v)),
			"its shards need a store with room and without another position of its group: bring back or replace the lost store, or add one")
	case ex.members.awaitsLostSiblings(c):
		return "its group has no objects yet; it is rebuilt after the other lost positions"
	}
	return fmt.Sprintf("its store is absent without an I/O error; after %d s its shards are decoded elsewhere", ex.obs.Limits.ReplaceAfter/chain.Second)
}

// whyNotMoved returns why a chain keeps its replica on a drained store.
func (ex *explainer) whyNotMoved(c *Chain) string {
	if why := ex.waitReason(c); why != "" {
		return why
	}
	var others int
	var roomy []*storeView
	v := ex.cluster.view(c)
	for _, s := range ex.cluster.stores {
		if s.Intent == "" && !c.HasMember(s.ID) && !v.hasSiblingOn(s) && s.isUp {
			others++
			if !s.health.Full && s.fits(v) {
				roomy = append(roomy, s)
			}
		}
	}
	switch {
	case others == 0:
		return "every other working store already has a copy, or is drained too; bring back a lost store, add one, or cancel the drain"
	case slices.ContainsFunc(roomy, func(s *storeView) bool { return ex.chooser.mustYieldToSibling(v, s) }):
		return "the stores that could take it are reserved for a lost position of its group; bring back the lost store, or add one"
	case len(roomy) == 0:
		return "no other store has room for it, since an eighth of its space and at least 256 MiB must stay free; add a larger store, or delete objects"
	}
	return cmp.Or(v.whyCrowded(roomy), "another store has room, but cannot take it now; if that lasts, add a store, or cancel the drain")
}

// OldDiskRemedy ends the explanation of a chain that lacks chunks. The masters cannot tell whether any object still needs them.
const OldDiskRemedy = ". If that lasts and a disk was removed, put it back; if it was replaced, start once with its directory and --replaced-store DIR. " +
	"Only if no such disk is left, delete the objects that the log names, or upload them again"

// whyNoneIntact describes the damage of a chain that has no intact member; empty if it has one.
func (ex *explainer) whyNoneIntact(c *Chain) string {
	damaged := ex.members.damagedMembers(c)
	if len(damaged) == 0 || ex.members.hasIntact(c) {
		return ""
	}
	return fmt.Sprintf("no member is intact (%s: %s)", damaged[0], ex.members.whyDamaged(c, damaged[0])) +
		ex.remedy(c, ". If a disk was replaced, start once with its old directory and --replaced-store DIR: it may have intact copies. "+
			"Only if no such disk is left, delete the damaged objects, which the log names, or write them again")
}

// remedy returns what to do about data that no member can read. Nothing should be deleted while a store is away that
// may have it; lastResort is the advice if there is none.
func (ex *explainer) remedy(c *Chain, lastResort string) string {
	var away []string
	for _, r := range c.knownReplicas() {
		if s := ex.st.Store(r.Store); s != nil && !ex.obs.IsReplaced(s) && ex.members.isDown(s.ID) {
			away = append(away, s.ID.String()[:8])
		}
	}
	if len(away) == 0 {
		return lastResort
	}
	slices.Sort(away)
	return fmt.Sprintf(", but store %s may have an intact copy: see the advice about it", strings.Join(slices.Compact(away), ", "))
}

// noCandidate returns why no store joins a chain that lacks a member, or takes the place of those that are down.
func (ex *explainer) noCandidate(c *Chain, down []chain.ReplicaID) string {
	if !ex.members.sourceReady(c) && ex.waits.absenceOf(c) == nil {
		return "its last member, from which a new one would be filled, cannot serve"
	}
	if s := ex.chooser.candidate(c, down); s != nil {
		return "waiting for other chains to be filled: a store fills, and is the source of, only a limited number at a time"
	}
	if ex.waits.awaitsMaintenance(c) {
		return waitsForMaintenance
	}
	var full, inBackoff, small, ready []*storeView
	v := ex.cluster.view(c)
	for _, s := range ex.cluster.stores {
		switch {
		case slices.Contains(v.serving(), s) || !s.isUp:
		case ex.bans.isBanned(c, s.ID):
			return fmt.Sprintf("store %s must wait before it joins, for %d s more: its host cannot reach a member, or their clocks differ. Check the network and the clocks",
				shortID(s.ID), wholeSeconds(ex.bans.banLeft(c, s.ID)))
		case s.health.Full:
			full = append(full, s)
		case !ex.space.mayHold(v, s):
			small = append(small, s)
		case s.isReadyFor(v):
			ready = append(ready, s)
		default:
			inBackoff = append(inBackoff, s)
		}
	}
	isAway := func(f Former) bool { return !ex.members.isUp(f.Replica.Store) && ex.waits.isAwaited(c, f.Replica) }
	switch {
	case len(inBackoff) > 0 && !slices.ContainsFunc(c.Former, isAway):
		return ex.obs.backoffNote(ex.st, inBackoff[0].ID)
	case len(inBackoff)+len(ready) > 0 && len(c.Config.Serving) >= int(c.Config.MinAck) && ex.waits.countAwaited(c, nil, ex.members.wanted(c)-len(c.Config.Serving)) > 0:
		return fmt.Sprintf("the store of a former member is absent without an I/O error; after an absence of %d s, its copy is created elsewhere%s",
			ex.obs.Limits.ReplaceAfter/chain.Second, ex.endOfWait(c))
	case len(inBackoff) > 0:
		return ex.obs.backoffNote(ex.st, inBackoff[0].ID)
	case len(ready) > 0:
		return "the chain has no vacancy for another copy; store " + storeList(ready) + " can take one as soon as it has"
	case len(small) > 0:
		return fmt.Sprintf("its copy of %d MiB would nearly fill store %s, which keeps up to a sixteenth of its space free for writes; add a disk, or delete objects",
			(ex.obs.Estimates[c.Config.Chain]+1<<20-1)>>20, storeList(small))
	case len(full) > 0:
		return "store " + storeList(full) + " is full and accepts no copies"
	}
	return "every live store already has a copy: bring back a lost store or add a new one, unless the server is repairing one"
}

// backoffNote describes the backoff of a store.
func (o *Observed) backoffNote(st *State, id chain.StoreID) string {
	return fmt.Sprintf("disk %s is back, but was lost recently: it gets copies once it has stayed up for %d s more", shortID(id), o.backoffLeft(st, id))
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

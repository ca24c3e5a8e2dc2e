package reports

import (
	"slices"

	"catena/chain"
)

// Index holds the newest report of each kind about each replica.
//
// Invariant: it is immutable, and does not depend on the order in which the reports arrived.
type Index struct {
	inSync, joining, settled, behind, handedBack, split newest
	// diverged has the replicas' reports about themselves, accused those about other replicas.
	diverged, accused newest
	// damaged has the reports of replicas with damaged rows, repaired those of replicas without.
	damaged, repaired newest
	// chains has the chains with a report of any kind.
	chains map[chain.ChainID]bool
}

// newest holds the newest report of one kind about each replica.
type newest map[key]chain.Report

type key struct {
	chain   chain.ChainID
	replica chain.ReplicaID
}

func (m *newest) put(r chain.Report) {
	if *m == nil {
		*m = newest{}
	}
	k := key{r.Chain, r.Replica}
	old, ok := (*m)[k]
	// Break ties by sender, so that the order of the reports does not matter.
	if !ok || old.Epoch.Less(r.Epoch) || old.Epoch == r.Epoch && slices.Compare(r.From.Store[:], old.From.Store[:]) < 0 {
		(*m)[k] = r
	}
}

// NewIndex returns the index of some reports.
func NewIndex(all []chain.Report) *Index {
	x := &Index{chains: map[chain.ChainID]bool{}}
	for _, r := range all {
		x.add(r)
	}
	return x
}

func (x *Index) add(r chain.Report) {
	x.chains[r.Chain] = true
	switch r.Kind {
	case chain.ReportInSync:
		x.inSync.put(r)
	case chain.ReportJoining:
		x.joining.put(r)
	case chain.ReportHandedBack:
		x.handedBack.put(r)
	case chain.ReportSplit:
		x.split.put(r)
	case chain.ReportSettled:
		x.settled.put(r)
	case chain.ReportTooFarBehind:
		x.behind.put(r)
	case chain.ReportDiverged:
		if r.From == r.Replica {
			x.diverged.put(r)
			return
		}
		x.accused.put(r)
	case chain.ReportDamaged:
		x.damaged.put(r)
	case chain.ReportRepaired:
		x.repaired.put(r)
	}
}

// HasAny reports whether there is any report about a chain.
func (x *Index) HasAny(id chain.ChainID) bool { return x.chains[id] }

// IsDiverged reports whether a replica has diverged. Its own report counts in every epoch,
// because a diverged incarnation stays diverged. The report of another member counts only in the
// current epoch.
func (x *Index) IsDiverged(cfg *chain.Config, r chain.ReplicaID) bool {
	if x.HasStopped(cfg, r) {
		return true
	}
	rep, ok := x.accused[key{cfg.Chain, r}]
	return ok && rep.Epoch == cfg.Epoch && cfg.Position(rep.From) >= 0
}

// HasStopped reports whether a replica has reported itself as diverged. It serves nothing after that.
func (x *Index) HasStopped(cfg *chain.Config, r chain.ReplicaID) bool {
	_, ok := x.diverged[key{cfg.Chain, r}]
	return ok
}

// IsSalvaged reports whether a replica has stopped because its rows were salvaged. An operator can still start its chain from it.
func (x *Index) IsSalvaged(cfg *chain.Config, r chain.ReplicaID) bool {
	return x.diverged[key{cfg.Chain, r}].Salvaged
}

// WhyDiverged returns the detail of the report that IsDiverged has found.
func (x *Index) WhyDiverged(cfg *chain.Config, r chain.ReplicaID) string {
	k := key{cfg.Chain, r}
	if rep, ok := x.diverged[k]; ok {
		return rep.Detail
	}
	return x.accused[k].Detail
}

// IsInSync reports whether the tail has reported a joiner in sync in the current epoch. The report must be about the
// start that the joiner itself has named: it may have begun empty again, and the tail may not know.
func (x *Index) IsInSync(cfg *chain.Config, r chain.ReplicaID) bool {
	k := key{cfg.Chain, r}
	rep, ok := x.inSync[k]
	return ok && rep.Epoch == cfg.Epoch && rep.From == cfg.Tail() && rep.Boot == x.joining[k].Boot
}

// IsTooFarBehind reports whether the tail has reported in the current epoch that its log no longer reaches back to a joiner.
func (x *Index) IsTooFarBehind(cfg *chain.Config, r chain.ReplicaID) bool {
	rep, ok := x.behind[key{cfg.Chain, r}]
	return ok && rep.Epoch == cfg.Epoch && rep.From == cfg.Tail()
}

// LeaseEpoch returns the newest epoch in which a member has reported a lease, and whether there is one.
func (x *Index) LeaseEpoch(cfg *chain.Config, r chain.ReplicaID) (chain.Epoch, bool) {
	rep, ok := x.settled[key{cfg.Chain, r}]
	return rep.Epoch, ok
}

// HasHandedBack reports whether the tail has handed back its lease in the current epoch.
func (x *Index) HasHandedBack(cfg *chain.Config) bool {
	rep, ok := x.handedBack[key{cfg.Chain, cfg.Tail()}]
	return ok && rep.Epoch == cfg.Epoch
}

// HasSplits reports whether any replica has reported a split.
func (x *Index) HasSplits() bool { return len(x.split) > 0 }

// Child returns the tablet that a member has split off, if it has reported that in the current epoch. Otherwise it returns nil.
func (x *Index) Child(cfg *chain.Config, r chain.ReplicaID) *chain.Tablet {
	if rep := x.split[key{cfg.Chain, r}]; rep.Epoch == cfg.Epoch {
		return rep.Child
	}
	return nil
}

// Damage returns the detail of a replica's report of damaged rows, and whether there is one.
func (x *Index) Damage(cfg *chain.Config, r chain.ReplicaID) (detail string, ok bool) {
	rep, ok := x.damaged[key{cfg.Chain, r}]
	return rep.Detail, ok
}

// IsRepaired reports whether a replica has reported that it can read all its rows.
func (x *Index) IsRepaired(cfg *chain.Config, r chain.ReplicaID) bool {
	_, ok := x.repaired[key{cfg.Chain, r}]
	return ok
}

// IsStillDamaged reports whether a member has reported damage since the masters started and since another member
// was repaired. What repaired one, such as the delete of a damaged object, may have repaired all, but they check
// their rows at different times.
func (x *Index) IsStillDamaged(cfg *chain.Config, r chain.ReplicaID) bool {
	damage, ok := x.damaged[key{cfg.Chain, r}]
	return ok && !slices.ContainsFunc(cfg.Serving, func(other chain.ReplicaID) bool {
		repair, ok := x.repaired[key{cfg.Chain, other}]
		return ok && !repair.Epoch.Less(damage.Epoch)
	})
}

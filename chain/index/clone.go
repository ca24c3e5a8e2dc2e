package index

import (
	"maps"
	"slices"
)

// Clone returns a copy of the replica that shares only immutable data with it: entries, messages,
// and the slices of configurations. m must be a copy of the replica's machine. Effects returned by
// the last Step are not copied.
//
// Drivers do not need this. The small-scope explorer uses it to keep a replica for each state that
// it has visited.
func (r *Replica) Clone(m Machine) *Replica {
	n := *r
	n.machine, n.cfg.Machine = m, m
	n.out = nil
	n.log.recs = slices.Clone(r.log.recs)
	n.writes = slices.Clone(r.writes)
	n.grants = slices.Clone(r.grants)
	n.down, n.join = r.down.clone(), r.join.clone()
	n.mismatch = cloneOf(r.mismatch)
	n.proposed = slices.Clone(r.proposed)
	n.waiters = slices.Clone(r.waiters)
	n.reports.sent = maps.Clone(r.reports.sent)
	return &n
}

func (l *downLink) clone() *downLink {
	if l = cloneOf(l); l != nil {
		l.backlog.read.recs, l.backlog.marks = slices.Clone(l.backlog.read.recs), slices.Clone(l.backlog.marks)
	}
	return l
}

func cloneOf[T any](p *T) *T {
	if p == nil {
		return nil
	}
	v := *p
	return &v
}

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
	n.out.effects = nil
	n.log.recs = slices.Clone(r.log.recs)
	n.writes.pending = slices.Clone(r.writes.pending)
	n.grants = slices.Clone(r.grants)
	n.down, n.join = r.down.clone(), r.join.clone()
	n.mismatch = cloneOf(r.mismatch)
	n.requests.proposed = slices.Clone(r.requests.proposed)
	n.requests.waiters = slices.Clone(r.requests.waiters)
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

package datadir

import (
	"errors"
	"slices"
)

// This file has the first start of a node whose peers decide whether it joins a cluster or founds one.

// joins reports whether a new node plans to join. An interrupted founder continues without asking again: the peers have
// chosen it, and cannot choose another without its vote.
func (t *start) joins() bool {
	if t.cfg.Meet == nil {
		return t.cfg.Join != nil
	}
	known := byState(t.found, Identified)
	return len(known) == 0 || slices.ContainsFunc(known, func(d DirState) bool { return d.File.Record.Formed || d.File.Record.Joined })
}

// meet completes a plan to join, or replaces it with one to found a cluster.
func (t *start) meet(p *Plan) error {
	founding, veto := Decide(t.found, t.options(nil, false))
	if len(byState(t.found, Identified)) > 0 {
		veto = errors.New("it had begun to join a cluster; if that is gone, empty its directories")
	}
	m, err := t.cfg.Meet(veto)
	switch {
	case err != nil:
		return err
	case m != Membership{}:
		p.Record.Cluster, p.Record.Node = m.Cluster, m.Node
		return nil
	case veto != nil:
		return veto
	}
	*p = founding
	return t.foundOrJoin(p)
}

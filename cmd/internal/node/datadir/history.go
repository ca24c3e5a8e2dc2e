package datadir

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"catena/chain"
)

// A recovery goes on without some DIRs. These may return, and may have gone on by themselves meanwhile. Neither side knows the
// writes of the other, so each recovery begins a history with a random id.
//
// Invariant: a start uses only DIRs of one history, and changes no file of another except for its lock.

// Fork is a recovery.
type Fork struct {
	ID chain.ID128 `json:"id"`
	// Time is later than every start that the host knew.
	Time time.Time `json:"time"`
}

// History has the recoveries that a record has come through, oldest first. It is immutable.
type History []Fork

// Last returns the id of the newest recovery, or zero if there was none.
func (h History) Last() chain.ID128 {
	if len(h) == 0 {
		return chain.ID128{}
	}
	return h[len(h)-1].ID
}

// continues reports whether h has come through all recoveries of earlier.
func (h History) continues(earlier History) bool {
	return len(earlier) == 0 || slices.ContainsFunc(h, func(f Fork) bool { return f.ID == earlier.Last() })
}

// suits reports whether a host may start with this history. It must be that of the last start, or have begun after it.
func (h History) suits(seen hostGeneration) bool {
	return seen.Generation == 0 || h.Last() == seen.History || len(h) > 0 && !h[len(h)-1].Time.Before(seen.Started)
}

// Origin describes the DIRs from which a recovery went on. The command may have lacked the state directory, so the next start
// compares them with it again. It is immutable.
type Origin struct {
	// Generation and Witness are those of their record.
	Generation uint64 `json:"generation"`
	Witness    uint64 `json:"witness,omitempty"`
	// Voters has those of them that had a voter. The witness lists no other DIRs.
	Voters []chain.StoreID `json:"voters,omitempty"`
}

// isBehind reports whether the host knows that the node went on without these DIRs. It is false for nil.
func (g *Origin) isBehind(seen hostGeneration, o Options) bool {
	if g == nil {
		return false
	}
	listed := o.Listed[g.Witness]
	isStruck := len(listed) > 0 && len(g.Voters) > 0 && count(listed, g.Voters) == 0
	return isStruck || g.Generation < seen.Generation
}

// belongsTo reports whether a DIR is part of a history. A crash may have kept it from recording the last recovery.
func (d DirState) belongsTo(h History) bool {
	return d.File.Record.History.Last() == h.Last() || len(h) > 0 && d.File.Recovering == h.Last()
}

// chooseHistory returns a copy of the DIRs in which those of other histories are set aside, and the options without what the host
// knows of those. It returns problems if the choice is the operator's.
func chooseHistory(given []DirState, o Options) (found []DirState, _ Options, problems []string) {
	known := byState(given, Identified)
	if len(known) == 0 || slices.ContainsFunc(known, func(d DirState) bool { return d.File.Record.Node != known[0].File.Record.Node }) {
		return given, o, nil // checkSameCluster decides
	}
	key := known[0].File.Record.hostKey()
	seen := o.Seen[key]
	suitable := slices.DeleteFunc(slices.Clone(known), func(d DirState) bool { return !d.File.Record.History.suits(seen) })
	if len(suitable) == 0 {
		return nil, o, []string{fmt.Sprintf("%s cannot be used: after `catena recover`, this host has gone on with another history of the cluster, last in %s; "+
			"start with those directories; `catena export` reads these, and `catena recover` returns to them if the others are lost", paths(known), strings.Join(seen.Paths, ", "))}
	}
	suitable = slices.DeleteFunc(suitable, func(d DirState) bool {
		return d.File.Record.History.Last() != seen.History && d.File.Record.Origin.isBehind(seen, o)
	})
	if len(suitable) == 0 {
		return nil, o, []string{fmt.Sprintf("`catena recover` did not see this state directory, which shows that the server had gone on without %s, so later writes would be lost: "+
			"start with the newer directories, last in %s; if they are lost for good, run %s again with --i-accept-data-loss",
			paths(known), strings.Join(seen.Paths, ", "), recoverCommand(o.StateDir))}
	}
	newest := slices.MaxFunc(suitable, func(a, b DirState) int { return len(a.File.Record.History) - len(b.File.Record.History) })
	history := newest.File.Record.History
	for _, d := range suitable {
		if !history.continues(d.File.Record.History) {
			return nil, o, []string{fmt.Sprintf("%s and %s were recovered separately, and their histories cannot be merged: "+
				"go on with only one of them; `catena export` reads the other", newest.Path, d.Path)}
		}
	}
	found = setAsideHistories(given, history)
	problems = checkStruck(byState(found, Identified))
	if len(problems) > 0 {
		return nil, o, problems
	}
	if history.Last() != seen.History {
		o.Seen = maps.Clone(o.Seen)
		delete(o.Seen, key)
	}
	return found, o, nil
}

// setAsideHistories returns a copy of the DIRs in which those that are not part of a history have the state OtherHistory.
func setAsideHistories(given []DirState, h History) []DirState {
	found := slices.Clone(given)
	for i := range found {
		if d := &found[i]; d.State == Identified && !d.belongsTo(h) {
			d.State, d.File = OtherHistory, File{Store: d.File.Store}
			d.Detail = "it belongs to another history, because `catena recover` went on without it; it is left as it is: `catena recover --found` heals lost objects from it, and `catena export` reads it"
		}
	}
	return found
}

// checkHalted returns problems if the DIRs must not start without `catena recover`. record is their newest record.
func checkHalted(known []DirState, record Record) (problems []string) {
	if record.Gone {
		problems = append(problems, "the cluster was recovered without this node, so its directories belong to another history, and are left as they are: "+
			"`catena recover --found` heals lost objects from them, and `catena export` reads them; to bring the host back, join with --join TOKEN@HOST and empty directories")
	}
	for _, d := range known {
		if id := d.File.Recovering; !id.IsZero() && id != record.History.Last() {
			problems = append(problems, fmt.Sprintf("`catena recover` was interrupted in %s: run it again", d.Path))
		}
	}
	return problems
}

// MarkGone records that the cluster was recovered without this node. Every later start is refused, so that the node accepts no
// writes before it has reached the others.
func (s *Set) MarkGone() error { return s.update(func(r *Record) error { r.Gone = true; return nil }) }

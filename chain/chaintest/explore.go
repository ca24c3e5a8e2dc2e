package chaintest

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"catena/chain/index"
)

// The explorer visits, breadth first, every state that a small chain of real index.Replicas can
// reach within the bounds of a scope. It checks each step with the invariants of index_check.go. A
// violation is reported with a shortest path that leads to it, in words.
//
// These actions are possible in a state:
//
//   - A message arrives: the oldest of its link, or one that strayed.
//   - A message strays: from then on it may arrive at any time, or never. It may also arrive and
//     stray.
//   - A disk finishes its writes.
//   - A replica restarts, with or without the writes in flight.
//   - The master creates a configuration, or a replica learns one.
//   - A client's command reaches a head.
//   - Time passes.
//
// The following reductions omit no behaviour within the scope's bounds:
//
//   - A read changes nothing. Every tail that may serve reads is therefore read after every step,
//     and the result counts as known from then on, like every reply.
//   - A lost message is one that never arrives. It stays in its link, strays, or is dropped as the
//     oldest message when a full link gets another one.
//   - Links are first in, first out, except for strays. A scope allows few of those.
//   - Identical consecutive messages in a link count as one.
//   - Messages of an older epoch than the receiver's are dropped. The receiver would only send the
//     newer configuration, which every replica may learn at any time. Messages of a newer epoch
//     wait, except for a Hello, which contains its configuration. (This does not apply if the epoch
//     rule is disabled.)
//   - A restart takes no time. A replica that is down for long is one for which no action is
//     chosen. Messages in flight to a replica that crashes are lost.
//   - All clocks are equal and tick together. A replica without input does nothing on its own, so a
//     separate, later tick would only change the time.
//   - The master receives reports immediately and may act on them at any later time in the same
//     epoch.
//   - If only state records are in flight, they become durable immediately, except in scopes with
//     SlowState. Until they are durable, a replica does nothing that it does not also do later.
//   - Snapshot pages are read and delivered immediately, except in scopes with SlowPages. After a
//     restart, the rows are as old as possible, and the whole log is replayed over them.
//   - The initial chain is idle and complete: all members have the first configuration, and the
//     tail has a lease.
//
// Results of replica steps are cached, because equal replicas react in the same way to the same
// event at the same time. States are compared by 128-bit fingerprints. A collision is possible, but
// its probability is negligible compared to what the bounds leave out.

// Scope limits an exploration. The replicas are called A, B, C and D.
type Scope struct {
	Name string
	// Serving is the number of initial members, starting with the head. Replicas is the total
	// number of replicas; the others may join.
	Serving, Replicas int
	// MinAck defaults to 2.
	MinAck int
	// Epochs is the maximum number of configurations, including the first.
	Epochs int
	// Ops are the clients' commands on a single key, in order.
	Ops []opKind
	// Crashes, Strays and Ticks are the maximum number of each.
	Crashes, Strays, Ticks int
	// Fail lists the letters of the replicas that may crash; empty for all.
	Fail string
	// Pass lists the possible durations of a tick, in twentieths of a lease. If it is empty, every
	// tick is longer than a lease.
	Pass []int
	// Drains is the maximum number of times that a tail may be asked to hand back its lease.
	Drains int
	// Warm is the number of puts that are committed everywhere before the exploration starts. With Split, the
	// first one creates the bucket instead.
	Warm int
	// Retain is the number of applied entries that a replica keeps in memory; 0 for 8. A joiner
	// that needs an older one takes a snapshot.
	Retain int
	// Window is the replicas' window; 0 for 8. With 2, every entry is acknowledged immediately;
	// with 8, only once it is committed.
	Window int
	// Link is the maximum number of messages in a link; 0 for 3.
	Link int
	// Remove, Join and Restart list the letters of the replicas that the master may remove, add,
	// and restart a dead chain from. It promotes and settles replicas as they are reported.
	Remove, Join, Restart string
	// Rotate allows the master to make the tail the head.
	Rotate bool
	// Split runs a real tablet, and lets it pass the key to a child: see explore_split.go.
	Split bool
	// AnyConfig allows a replica to learn every newer configuration, not only the newest, and also
	// that it is no longer a member.
	AnyConfig bool
	// SlowState means that writing state records takes time.
	SlowState bool
	// PageRows is the number of rows in a snapshot page; 0 for 2.
	PageRows int
	// SlowPages means that time may pass between reading and delivering a snapshot page.
	SlowPages bool
	// KeepInCrash means that writes in flight may survive a crash.
	KeepInCrash bool
}

// withDefaults returns s with zero values replaced by their defaults.
func (s Scope) withDefaults() Scope {
	s.MinAck, s.Link = cmp.Or(s.MinAck, 2), cmp.Or(s.Link, 3)
	s.Window, s.Retain = cmp.Or(s.Window, 8), cmp.Or(s.Retain, 8)
	s.PageRows = cmp.Or(s.PageRows, 2)
	if len(s.Pass) == 0 {
		s.Pass = []int{21}
	}
	return s
}

// ExploreOptions limits the effort, not what is explored.
type ExploreOptions struct {
	// States and Time end the exploration early, after a number of states or a duration; 0 for no
	// limit.
	States int
	Time   time.Duration
	// Calm is the interval, in states, at which the explorer checks that the chain recovers if
	// there are no further faults; 0 for never.
	Calm int
	// Progress, if set, is called after each depth.
	Progress func(depth, states, frontier int)

	backwards bool // try the actions in reverse order
}

// Explored is the result of an exploration.
type Explored struct {
	Scope string
	// States is the number of states found, Transitions the number of actions tried, Depth the
	// length of the longest shortest path, and Steps the number of distinct replica steps.
	States, Transitions, Depth, Steps int
	// Epochs, Entries and Answers are the maximum numbers of configurations, committed entries and
	// answered commands in any state. They show what is reachable within the bounds.
	Epochs, Entries, Answers int
	// SplitEnded reports that a replica has finished its part in a split in some state.
	SplitEnded bool
	// Calmed is the number of states from which recovery was checked.
	Calmed int
	// Exhausted reports that every state within the scope's bounds was visited. Otherwise the
	// exploration was cut short or found a violation.
	Exhausted bool
	// Err is the violation, and Story the steps that lead to it, one per line.
	Err   error
	Story []string
	Took  time.Duration
}

// String returns a one-line summary.
func (x Explored) String() string {
	how := "cut"
	switch {
	case x.Err != nil:
		how = "violation: " + x.Err.Error()
	case x.Exhausted:
		how = "exhausted"
	}
	return fmt.Sprintf("scope %s: %d states, %d transitions, depth %d, %d replica steps, up to %d epochs, %d entries, %d answers, %d calmed, %s: %s",
		x.Scope, x.States, x.Transitions, x.Depth, x.Steps, x.Epochs, x.Entries, x.Answers, x.Calmed, x.Took.Round(10*time.Millisecond), how)
}

// Explore visits the states of a scope.
func Explore(s Scope, o ExploreOptions) Explored {
	began := time.Now()
	x := newExplorer(s.withDefaults())
	res := Explored{Scope: s.Name}
	x.search(o, &res)
	res.States, res.Steps, res.Took = len(x.origin), len(x.steps), time.Since(began)
	for _, m := range x.masters {
		res.Epochs = max(res.Epochs, len(m.History))
	}
	res.SplitEnded = slices.ContainsFunc(x.nodes, func(n *xnode) bool { return n.split.end != nil })
	for _, k := range x.knowns {
		n := 0
		for _, c := range k.calls {
			n += int(boolBit(c.ended))
		}
		res.Entries, res.Answers = max(res.Entries, len(k.committed)), max(res.Answers, n)
	}
	return res
}

// origin is the action by which a state was first reached.
type origin struct {
	from uint32
	act  action
}

// frontier contains all states at the same distance from the first, with their indexes in the
// explorer's origin.
type frontier struct {
	worlds []world
	ids    []uint32
}

// search visits the states in the order of their distance from the first.
func (x *explorer) search(o ExploreOptions, res *Explored) {
	end := time.Time{}
	if o.Time > 0 {
		end = time.Now().Add(o.Time)
	}
	first, err := x.begin()
	if err != nil {
		res.Err, res.Story = err, []string{"while the chain starts", "violation: " + err.Error()}
		return
	}
	var here frontier
	x.note(&here, first, x.hash(&first), origin{})
	for len(here.worlds) > 0 {
		var next frontier
		for i := range here.worlds {
			if !x.expand(&here.worlds[i], here.ids[i], o, res, &next) {
				return
			}
			if o.States > 0 && len(x.origin) >= o.States || i%256 == 0 && !end.IsZero() && time.Now().After(end) {
				return
			}
		}
		here = next
		if len(here.worlds) > 0 {
			res.Depth++
		}
		if o.Progress != nil {
			o.Progress(res.Depth, len(x.origin), len(here.worlds))
		}
	}
	res.Exhausted = true
}

// note adds a state that was not seen before.
func (x *explorer) note(to *frontier, w world, h index.Hash, from origin) {
	x.seen[h] = struct{}{}
	to.worlds, to.ids = append(to.worlds, w), append(to.ids, uint32(len(x.origin)))
	x.origin = append(x.origin, from)
}

// expand tries every possible action in a state and adds new states to next. It returns false if an
// invariant was violated; res then describes the violation.
func (x *explorer) expand(w *world, id uint32, o ExploreOptions, res *Explored, next *frontier) bool {
	x.acts = x.choices(w, x.acts[:0])
	if o.backwards {
		slices.Reverse(x.acts)
	}
	for _, a := range x.acts {
		res.Transitions++
		n, err := x.after(w, a)
		if err != nil {
			res.Err, res.Depth, res.Story = err, res.Depth+1, x.story(id, a)
			return false
		}
		h := x.hash(&n)
		if _, ok := x.seen[h]; ok {
			continue
		}
		x.note(next, n, h, origin{from: id, act: a})
		if o.Calm > 0 && len(x.origin)%o.Calm == 0 {
			if done, err := x.checkRecovery(n); err != nil {
				res.Err, res.Depth, res.Story = err, res.Depth+1, x.story(id, append([]action{a}, done...)...)
				return false
			}
			res.Calmed++
		}
	}
	return true
}

// story replays the path to a state, followed by the given actions, and describes it.
func (x *explorer) story(id uint32, last ...action) []string {
	var acts []action
	for ; id != 0; id = x.origin[id].from {
		acts = append(acts, x.origin[id].act)
	}
	slices.Reverse(acts)
	acts = append(acts, last...)
	w, _ := x.begin()
	var lines []string
	for i := range acts {
		line := fmt.Sprintf("%2d %s", i+1, x.describe(&w, acts[i]))
		x.stepLines = nil
		x.verbose = true
		n, err := x.after(&w, acts[i])
		x.verbose = false
		lines = append(lines, line)
		for _, t := range x.stepLines {
			lines = append(lines, "     "+t)
		}
		if err != nil {
			lines = append(lines, "     violation: "+err.Error())
			break
		}
		w = n
	}
	return lines
}

// explorer holds the data that states share. Each distinct replica, message, master and record of
// client knowledge has a number.
type explorer struct {
	scope  Scope
	seen   map[index.Hash]struct{}
	origin []origin

	nodes     []*xnode
	nodeIDs   map[index.Hash]uint32
	msgs      []*xmsg
	msgIDs    map[index.Hash]uint32
	masters   []*Master
	masterIDs map[index.Hash]uint32
	knowns    []*known
	knownIDs  map[index.Hash]uint32
	entries   map[entryKey]*index.Entry
	steps     map[stepKey]*xstep
	planned   map[planKey]uint32

	// acts is a buffer for the possible actions of the state being expanded.
	acts []action

	// bench is the cluster on which the invariants are checked.
	bench     *indexChain
	verbose   bool
	stepLines []string
}

package codedsim

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"catena/chain"
	"catena/chain/coded"
)

// The explorer visits, breadth first, every state that a group can reach within a scope. These actions are possible:
//
//   - The masters rebuild a position whose store seems absent, if their planner agrees. Its old member keeps running.
//   - The masters return a position to a former member, which counts as a rebuild.
//   - The masters plan to mark a position as started, or commit that plan.
//   - A member persists any newer configuration.
//   - A writer begins with any map and any newer configurations from refusals. It opens or seals one shard.
//   - A pending member begins a comparison with any map of its epoch, lists one sibling, or restores what it needs.
//
// A lost message, a crash and a lost store are actions that are never chosen. These reductions keep the scopes small:
//
//   - No row ever refers to a chunk, which is the worst case for a comparison. Chunks are neither cloned nor removed.
//   - A read changes nothing, so each state is read with every map that a router could have.
//   - A member's action includes its sync. Members with the same configuration, shards and open chunks count as equal.
//   - A rebuild ends the comparisons in progress, because the masters accept only a result of the newest epoch.
//   - Chunks are interchangeable, and so are positions. So writes and the first rebuilds of positions begin in order.
//   - Positions do not move.

// Limits of a Scope.
const (
	maxWidth    = 4
	maxChunks   = 2
	maxRebuilds = 3
)

// Scope limits an exploration.
type Scope struct {
	Name             string
	Code             chain.Code
	Chunks, Rebuilds int
}

// Scopes returns the scopes of the campaign, smallest first.
func Scopes() (all []Scope) {
	for _, s := range []struct{ m, chunks, rebuilds int }{{1, 1, 1}, {2, 1, 1}, {1, 2, 1}, {1, 1, 2}, {2, 1, 2}, {1, 2, 2}, {1, 1, 3}} {
		code := chain.Code{K: 2, M: uint8(s.m)}
		all = append(all, Scope{fmt.Sprintf("%s-c%d-r%d", code, s.chunks, s.rebuilds), code, s.chunks, s.rebuilds})
	}
	return all
}

// Explored is the result of an exploration.
type Explored struct {
	Scope               string
	States, Transitions int
	// Exhausted reports whether every state was visited without a violation.
	Exhausted bool
	// Err is the violation, and Story a shortest path to it.
	Err   error
	Story []string
	Took  time.Duration
}

// String returns a one-line summary.
func (x Explored) String() string {
	how := "cut"
	if x.Err != nil {
		how = "violation: " + x.Err.Error()
	} else if x.Exhausted {
		how = "exhausted"
	}
	return fmt.Sprintf("scope %s: %d states, %d transitions, %s: %s", x.Scope, x.States, x.Transitions, x.Took.Round(10*time.Millisecond), how)
}

// explorer is the state of an exploration.
type explorer struct {
	Scope
	*catalog
	// states are in the order in which they were found. parents has the predecessor of each on a shortest path.
	states  []world
	parents []int32
	indexOf map[world]int32
	// edges has the transitions from states with a pending position.
	edges [][2]int32
}

// Explore visits the states of a scope. It ends early after maxStates, or at the deadline.
func Explore(s Scope, maxStates int, deadline time.Time) Explored {
	began, res := time.Now(), Explored{Scope: s.Name}
	if s.Code.Width() > maxWidth || s.Chunks > maxChunks || s.Rebuilds > maxRebuilds {
		res.Err = fmt.Errorf("scope %+v: want at most %d positions, %d chunks and %d rebuilds", s, maxWidth, maxChunks, maxRebuilds)
		return res
	}
	x := &explorer{Scope: s, catalog: newCatalog(), indexOf: map[world]int32{}}
	x.add(x.firstWorld(), 0)
	at := 0
	for ; at < len(x.states) && len(x.states) < maxStates && (at%1024 != 0 || time.Now().Before(deadline)); at++ {
		if res.Err = errors.Join(x.err, x.check(&x.states[at])); res.Err != nil {
			break
		}
		res.Transitions += x.expand(int32(at))
	}
	if at == len(x.states) {
		if at = x.findStuck(); at >= 0 {
			res.Err = errors.New("no sequence of actions completes the group")
		}
		res.Exhausted = res.Err == nil
	}
	if res.Err != nil {
		res.Story = x.story(int32(at))
	}
	res.States, res.Took = len(x.states), time.Since(began)
	return res
}

func (x *explorer) add(w world, parent int32) int32 {
	i, ok := x.indexOf[w]
	if !ok {
		i = int32(len(x.states))
		x.indexOf[w], x.states, x.parents = i, append(x.states, w), append(x.parents, parent)
	}
	return i
}

// expand adds the successors of a state, and returns their number.
func (x *explorer) expand(from int32) (n int) {
	w := x.states[from]
	x.successors(w, func(next world, _ action) {
		if to := x.add(next, from); x.hasPending(&w) {
			x.edges = append(x.edges, [2]int32{from, to})
		}
		n++
	})
	return n
}

func (x *explorer) hasPending(w *world) bool { return len(x.logs[w.log].newest().Pending) > 0 }

// check checks that each acknowledged chunk is at every position that is not pending, and that no reader finds a witness against it.
func (x *explorer) check(w *world) error {
	l := x.logs[w.log]
	for k, write := range w.writes {
		if write.sealed != 1<<x.Code.Width()-1 {
			continue
		}
		id := chunkID(k)
		for _, c := range l.st.Chains {
			if m := x.disk(w, headOf(&c.Config)); !c.Pending && m.store.Bytes(id) == nil {
				return fmt.Errorf("%s is complete, but lacks the acknowledged chunk %d", m, k)
			}
		}
		for _, r := range l.routes {
			m := x.disk(w, r.to)
			if _, err := m.read(id); err != nil && coded.IsWitness(r.cmap, extentOf(id, x.views[write.view]), int(m.chain-group), err) {
				return fmt.Errorf("%s witnesses that the live chunk %d is gone", m, k)
			}
		}
	}
	return nil
}

// findStuck returns the first state from which no path leads to a complete group, or -1.
func (x *explorer) findStuck() int {
	completes := make([]bool, len(x.states))
	for i := range x.states {
		completes[i] = !x.hasPending(&x.states[i])
	}
	for changed := true; changed; {
		changed = false
		for _, e := range slices.Backward(x.edges) {
			if !completes[e[0]] && completes[e[1]] {
				completes[e[0]], changed = true, true
			}
		}
	}
	return slices.Index(completes, false)
}

// story returns the actions that lead to a state.
func (x *explorer) story(to int32) (lines []string) {
	for ; to != 0; to = x.parents[to] {
		var line string
		x.successors(x.states[x.parents[to]], func(next world, a action) {
			if next == x.states[to] {
				line = x.describe(&next, a)
			}
		})
		lines = append(lines, line)
	}
	slices.Reverse(lines)
	return lines
}

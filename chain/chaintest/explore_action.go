package chaintest

import (
	"slices"
	"strings"

	"catena/chain/index"
)

// actKind is a kind of action.
type actKind uint8

const (
	actDeliver  actKind = iota // the message at place a arrives: the oldest of its link or, if astray, number b
	actStray                   // the oldest message of link a strays
	actRepeat                  // the oldest message of link a arrives and also strays
	actSync                    // a's disk finishes its writes
	actCrash                   // a restarts; if b is 1, its writes in flight survive
	actPropose                 // the next command reaches a
	actLearn                   // a learns the configuration at b of the master's log
	actPass                    // b twentieths of a lease pass
	actPage                    // a delivers a page that it has read
	actDrain                   // a is asked to hand back its lease
	actRemove                  // the master removes a
	actJoin                    // the master adds a as a joiner
	actPromote                 // the master promotes a
	actSettle                  // the master settles a
	actRestart                 // the master restarts the chain from a
	actRotate                  // the master makes a, the tail, the head
	actSetRange                // a orders an entry of the split, with a map of phase b
	actChild                   // a creates and reports its child
	actTrim                    // a deletes the child's rows
	actPublish                 // the master publishes the child
	actStarted                 // the child has started
)

type action struct {
	kind actKind
	a, b uint8
}

// choices appends the possible actions in w. It omits actions without an effect.
func (x *explorer) choices(w *world, acts []action) []action {
	acts = x.arrivals(w, acts)
	sc := &x.scope
	for i := range uint8(sc.Replicas) {
		n := x.nodes[w.nodes[i]]
		if len(n.unsynced) > 0 {
			acts = append(acts, action{actSync, i, 0})
		}
		if n.page != nil {
			acts = append(acts, action{actPage, i, 0})
		}
		if int(w.crashes) < sc.Crashes && n.durable.state != nil && (sc.Fail == "" || strings.Contains(sc.Fail, letter(int(i)))) {
			acts = append(acts, action{actCrash, i, 0})
			if sc.KeepInCrash && len(n.unsynced) > 0 {
				acts = append(acts, action{actCrash, i, 1})
			}
		}
		st := n.r.Status()
		if int(w.issued) < sc.Warm+len(sc.Ops) && st.Active && st.Config.Head() == n.id {
			acts = append(acts, action{actPropose, i, 0})
		}
		if int(w.drains) < sc.Drains && st.Active && st.Config.Tail() == n.id {
			acts = append(acts, action{actDrain, i, 0})
		}
		h := x.masters[w.master].History
		for k := len(h) - 1; k >= 0 && st.Config.Epoch.Less(h[k].Epoch); k-- {
			if h[k].Member(n.id) || sc.AnyConfig && !st.Config.Epoch.IsZero() {
				acts = append(acts, action{actLearn, i, uint8(k)})
			}
			if !sc.AnyConfig {
				break
			}
		}
	}
	if int(w.ticks) < sc.Ticks {
		for _, d := range sc.Pass {
			acts = append(acts, action{actPass, 0, uint8(d)})
		}
	}
	if sc.Split {
		acts = x.splitChoices(w, acts)
	}
	return x.plans(w, acts)
}

func (x *explorer) arrivals(w *world, acts []action) []action {
	last := -1
	for i, f := range w.flight[:w.flights] {
		place := f.place()
		first := int(place) != last || place == astray
		last = int(place)
		if !first || x.isEarly(w, f) {
			continue
		}
		acts = append(acts, action{actDeliver, place, uint8(i)})
		if place != astray && int(w.strays) < x.scope.Strays {
			acts = append(acts, action{actStray, place, uint8(i)}, action{actRepeat, place, uint8(i)})
		}
	}
	return acts
}

// isEarly reports whether the receiver does not know the message's epoch yet. It would only ask for
// the configuration, which it may learn at any time. A Hello contains it.
func (x *explorer) isEarly(w *world, f inFlight) bool {
	m := x.msgs[f.msg()]
	return x.nodes[w.nodes[m.to]].epoch.Less(m.epoch) && !m.hello
}

// plans appends the configuration changes that the master may make.
func (x *explorer) plans(w *world, acts []action) []action {
	m := x.masters[w.master]
	if len(m.History) >= x.scope.Epochs {
		return acts
	}
	for i := range uint8(x.scope.Replicas) {
		id := letterID(int(i))
		name := letter(int(i))
		if strings.Contains(x.scope.Remove, name) && m.Config.Member(id) {
			acts = append(acts, action{actRemove, i, 0})
		}
		if strings.Contains(x.scope.Join, name) && !m.Config.Member(id) {
			acts = append(acts, action{actJoin, i, 0})
		}
		if strings.Contains(x.scope.Restart, name) && slices.Contains(m.Config.Recoverable, id) {
			acts = append(acts, action{actRestart, i, 0})
		}
		if x.scope.Rotate && m.Config.Tail() == id {
			acts = append(acts, action{actRotate, i, 0})
		}
		if w.reports&(1<<i) != 0 {
			acts = append(acts, action{actPromote, i, 0})
		}
		if w.reports&(1<<(maxReplicas+i)) != 0 {
			acts = append(acts, action{actSettle, i, 0})
		}
	}
	return acts
}

// after returns the state after an action, or the violation that it causes.
func (x *explorer) after(w *world, a action) (world, error) {
	n := *w
	t := &turn{x: x, w: &n, k: x.knowns[w.known]}
	t.load()
	t.do(a)
	for i := range uint8(x.scope.Replicas) {
		t.bench.procs[letterID(int(i))] = &x.nodes[n.nodes[i]].indexProc
	}
	if t.failed == nil {
		t.verify()
	}
	if t.failed != nil {
		return n, readable(t.failed)
	}
	if t.changed {
		n.known = x.addKnown(t.k)
	}
	return n, nil
}

// turn is the execution of one action.
type turn struct {
	x       *explorer
	w       *world
	bench   *indexChain
	k       *known
	changed bool // k is a copy
	stepped uint8
	failed  error
}

// load prepares the bench for the state.
func (t *turn) load() {
	t.bench = t.x.bench
	t.bench.w.fault = nil
	t.bench.master = t.x.masters[t.w.master]
	if t.x.scope.Split {
		t.bench.splits.configured[childChain] = t.w.split.phase == phaseStarted
	}
	for i := range t.x.scope.Replicas {
		n := t.x.nodes[t.w.nodes[i]]
		t.bench.procs[n.id] = &n.indexProc
	}
}

func (t *turn) fail(err error) {
	if t.failed == nil {
		t.failed = err
	}
}

func (t *turn) do(a action) {
	w, x := t.w, t.x
	switch a.kind {
	case actDeliver:
		t.arrive(w.take(int(a.b)).msg())
	case actStray:
		w.strays++
		w.put(astray, w.take(int(a.b)).msg(), x.scope.Link)
	case actRepeat:
		w.strays++
		f := w.take(int(a.b))
		w.put(astray, f.msg(), x.scope.Link)
		t.arrive(f.msg())
	case actSync:
		t.step(int(a.a), a, 0, func(s *nodeStep) { s.sync() })
	case actCrash:
		w.crashes++
		w.dropTo(int(a.a))
		t.step(int(a.a), a, uint32(a.b), func(s *nodeStep) { s.crash(a.b == 1) })
	case actPropose:
		t.propose(int(a.a))
	case actLearn:
		cfg := x.masters[w.master].History[a.b]
		t.step(int(a.a), a, w.master<<8|uint32(a.b), func(s *nodeStep) { s.step(index.Configure{Config: cfg}) })
	case actPage:
		t.step(int(a.a), a, 0, func(s *nodeStep) {
			page := *s.n.page
			s.n.page = nil
			s.step(page)
		})
	case actDrain:
		w.drains++
		t.step(int(a.a), a, 0, func(s *nodeStep) { s.step(index.Drain{}) })
	case actPass:
		w.ticks++
		w.now += a.b
		for i := range x.scope.Replicas {
			t.step(i, a, 0, func(s *nodeStep) { s.step(index.Tick{}) })
		}
	case actSetRange, actChild, actTrim, actPublish, actStarted:
		t.split(a)
	default:
		t.plan(a)
	}
}

// plan changes the configuration, if the master's rules allow it.
func (t *turn) plan(a action) {
	key := planKey{t.w.master, a.kind, a.a}
	next, ok := t.x.planned[key]
	if !ok {
		next = t.x.plan(key)
		t.x.planned[key] = next
	}
	if next == t.w.master {
		return
	}
	t.w.master, t.w.split.reports = next, 0
	t.bench.master = t.x.masters[next]
	t.w.reports = t.stillSettling()
}

// stillSettling returns the reports that remain valid after a change of the configuration: those of
// leases, as long as the member serves and is not settled.
func (t *turn) stillSettling() (reports uint8) {
	cfg := &t.bench.master.Config
	for _, r := range cfg.Serving {
		if !cfg.IsSettled(r) {
			reports |= t.w.reports & (1 << (maxReplicas + letterOf(r)))
		}
	}
	return reports
}

// planKey identifies a change by the master.
type planKey struct {
	master uint32
	kind   actKind
	who    uint8
}

// plan returns the master after a change, or the same master if its rules forbid the change.
// Retained reports count for the current epoch.
func (x *explorer) plan(key planKey) uint32 {
	m := *x.masters[key.master]
	m.History = slices.Clip(m.History)
	id := letterID(int(key.who))
	ok := false
	switch key.kind {
	case actRemove:
		ok = m.Remove(id)
	case actJoin:
		ok = m.Join(id)
	case actPromote:
		ok = m.Promote(m.Config.Epoch, id)
	case actSettle:
		ok = m.Settle(m.Config.Epoch, id)
	case actRestart:
		ok = m.Restart(id)
	case actRotate:
		ok = m.Rotate(id)
	}
	if !ok {
		return key.master
	}
	return x.addMaster(&m)
}

func (t *turn) arrive(msg uint32) {
	m := t.x.msgs[msg]
	t.step(m.to, action{kind: actDeliver}, msg, func(s *nodeStep) { s.step(index.Deliver{Env: m.env}) })
}

func (t *turn) propose(at int) {
	w, x := t.w, t.x
	i := w.issued
	w.issued++
	k := t.mutableKnown()
	k.calls[i] = called{begun: true, floor: k.floor}
	t.step(at, action{kind: actPropose}, uint32(i), func(s *nodeStep) {
		cmd := x.command(i)
		s.step(index.Propose{ID: cmd.op, Command: cmd, ReadSet: s.n.rows.gather(cmd)})
	})
}

func (x *explorer) command(i uint8) command {
	op := uint64(i) + 1
	if x.scope.Split && i == 0 {
		return command{op: op, kind: opSetBucket}
	}
	if int(i) < x.scope.Warm {
		return command{op: op, kind: opPut, value: op}
	}
	return command{op: op, kind: x.scope.Ops[int(i)-x.scope.Warm], value: op}
}

// mutableKnown returns the record of what is known, for modification.
func (t *turn) mutableKnown() *known {
	if !t.changed {
		t.k, t.changed = t.k.clone(), true
	}
	return t.k
}

// step lets a replica handle an event and applies the effects to the state.
func (t *turn) step(at int, a action, arg uint32, event func(*nodeStep)) {
	if t.failed != nil {
		return
	}
	st := t.x.stepOf(stepKey{t.w.nodes[at], a.kind, arg, t.w.now}, event)
	if st.failed != nil {
		t.fail(st.failed)
		return
	}
	t.w.nodes[at] = st.next
	t.stepped |= 1 << at
	n := t.x.nodes[st.next]
	t.bench.procs[n.id] = &n.indexProc
	t.x.dropOutdated(t.w, at)
	for _, id := range st.sent {
		if m := t.x.msgs[id]; !t.x.isOutdated(t.w, m) {
			t.w.put(link(m.from, m.to), id, t.x.scope.Link)
		}
	}
	if t.x.verbose {
		t.x.describeStep(at, st)
	}
	for _, e := range st.seen {
		t.effect(n, e)
	}
}

// crash restarts the process.
func (s *nodeStep) crash(keep bool) {
	if keep {
		s.store()
	}
	s.n.unsynced = nil
	s.start()
	if s.failed == nil {
		s.step(index.Free{Bytes: 1 << 62})
	}
}

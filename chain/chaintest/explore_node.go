package chaintest

import (
	"fmt"
	"maps"
	"slices"
	"sort"

	"catena/chain"
	"catena/chain/index"
)

// xnode is the state of a replica with its disk and rows. It is immutable; a step creates a new
// one.
type xnode struct {
	indexProc
	at int // its letter
	// unsynced are the records that are not on disk yet, pages the snapshot pages that are.
	unsynced []xrecord
	pages    []diskRecord
	// page was read for a joiner and is not delivered yet.
	page *index.PageRead
	// read is the result of a read from the rows.
	read answer
	// epoch is that of the newest configuration that the replica has.
	epoch chain.Epoch
	// hasChild reports whether the replica has created the child of a split.
	hasChild bool
}

type xrecord struct {
	diskRecord
	token uint64
}

// xmachine creates the same entry for the same command after the same log, so that entries of
// different states can be compared by address.
type xmachine struct {
	machine
	x     *explorer
	after func() index.Mark
}

type entryKey struct {
	after index.Mark
	epoch chain.Epoch
	body  string
}

func (m *xmachine) Evaluate(cmd index.Command, g index.ReadSet, at index.Position) index.Evaluation {
	v := m.machine.Evaluate(cmd, g, at)
	if v.Entry != nil {
		key := entryKey{m.after(), at.Epoch, string(v.Entry.Body)}
		if e, ok := m.x.entries[key]; ok {
			v.Entry = e
		} else {
			m.x.entries[key] = v.Entry
		}
	}
	return v
}

// stepKey identifies a replica state and an event. The resulting step depends on nothing else.
type stepKey struct {
	node uint32
	kind actKind
	arg  uint32
	now  uint8
}

// xstep is the result of a step: the new replica state and its visible effects.
type xstep struct {
	next   uint32
	seen   []index.Effect
	sent   []uint32 // numbers of the messages, in the order of the Sends in seen
	failed error
}

// nodeStep is the execution of a replica's step.
type nodeStep struct {
	x      *explorer
	n      *xnode
	now    chain.Now
	seen   []index.Effect
	failed error
}

func (s *nodeStep) fail(format string, args ...any) {
	if s.failed == nil {
		s.failed = fmt.Errorf(format, args...)
	}
}

// base is the initial clock reading.
const base = chain.Instant(1000 * chain.Second)

const twentieth = chain.Second / 20

func clockAt(now uint8) chain.Now {
	return chain.Now{Mono: base.Add(int64(now) * twentieth)}
}

func (x *explorer) newNode(at int) *xnode {
	n := &xnode{at: at, indexProc: indexProc{id: letterID(at)}}
	s := &nodeStep{x: x, n: n, now: clockAt(0)}
	s.start()
	return n
}

// cloneNode copies everything that a step may modify.
func (s *nodeStep) cloneNode(old *xnode) {
	n := *old
	n.unsynced = slices.Clone(old.unsynced)
	n.rows = maps.Clone(old.rows)
	n.durable.entries = slices.Clone(old.durable.entries)
	n.pages = slices.Clip(old.pages)
	n.machine = old.machine.cloneFor(&n.indexProc, s.fail)
	n.r = old.r.Clone(s.machineFor(&n))
	s.n = &n
}

func (s *nodeStep) machineFor(n *xnode) *xmachine {
	return &xmachine{machine: n.machine, x: s.x, after: func() index.Mark { return n.r.Status().Last }}
}

// start creates the replica from what is on its disk.
func (s *nodeStep) start() {
	n := s.n
	n.machine = &registers{fail: s.fail}
	if s.x.scope.Split {
		n.machine = newTabletMachine(&n.indexProc, firstTablet(), s.fail)
	}
	n.rows, n.applied, n.serve, n.stopped, n.page = rows{}, index.Applied{}, index.Serve{}, false, nil
	var rec index.Recovered
	if st := n.durable.state; st != nil {
		state := *st
		rec.State, rec.Entries, rec.Applied = &state, slices.Clone(n.durable.entries), n.durable.base
		for _, p := range n.pages {
			n.rows.add(p.page)
		}
		n.applied = n.durable.base
		if state.Installing {
			n.applied, rec.Applied = index.Applied{}, index.Applied{}
		}
	}
	s.recoverFlushed(&rec)
	n.machine.Reload(rec.Applied)
	r, effects, err := index.New(index.Config{
		Chain: 1, Self: n.id, Machine: s.machineFor(n), Recovered: rec, TickEvery: chain.Second / 4,
		Window: s.x.scope.Window, RetainEntries: s.x.scope.Retain, UnreachableAfter: 1 << 60, PageWithin: 1 << 60, RepeatEvery: 1 << 60,
	})
	if err != nil {
		s.fail("%s does not start: %v", letter(n.at), err)
		return
	}
	n.r = r
	s.carryOut(effects)
}

func (s *nodeStep) step(ev index.Event) {
	if s.failed == nil {
		s.carryOut(s.n.r.Step(s.now, ev))
	}
}

func (s *nodeStep) carryOut(effects []index.Effect) {
	for _, e := range slices.Clone(effects) {
		s.effect(e)
	}
}

func (s *nodeStep) effect(effect index.Effect) {
	n := s.n
	write := func(rec diskRecord, token uint64) { n.unsynced = append(n.unsynced, xrecord{rec, token}) }
	switch e := effect.(type) {
	case index.PersistEntry:
		write(diskRecord{kind: recEntry, entry: e.Entry}, e.Token)
	case index.PersistState:
		write(diskRecord{kind: recState, state: e.State}, e.Token)
	case index.PersistTruncate:
		write(diskRecord{kind: recTruncate, seq: e.Seq}, e.Token)
	case index.BeginInstall:
		n.rows, n.applied = rows{}, index.Applied{}
		write(diskRecord{kind: recBegin}, e.Token)
	case index.InstallPage:
		e.Page = n.omitOvertaken(e)
		n.rows.add(e.Page)
		write(diskRecord{kind: recPage, page: e.Page}, e.ID)
	case index.EndInstall:
		n.applied = e.Applied
	case index.ReadPage:
		page := index.PageRead{ID: e.ID, Page: n.rows.page(e.From, s.x.scope.PageRows)}
		if s.x.scope.SlowPages {
			n.page = &page
			return
		}
		s.step(page)
	case index.Send:
		// Check this when the message is sent, as the node does not change afterwards.
		s.check(func(c *indexChain) { c.checkSend(&n.indexProc, e.Env.Msg.(index.Message)) })
	case index.Apply:
		n.machine.apply(n.rows, e.Entry)
		n.applied = e.After
	case index.Serve:
		n.serve = e
	case index.Stop:
		n.stopped = true
	}
	s.seen = append(s.seen, effect)
}

// check checks an invariant that depends only on the replica.
func (s *nodeStep) check(rule func(c *indexChain)) {
	s.x.bench.w.fault = nil
	rule(s.x.bench)
	if err := s.x.bench.w.fault; err != nil && s.failed == nil {
		s.failed = err
	}
}

// settle makes state records durable if nothing else is being written.
func (s *nodeStep) settle() {
	for !s.x.scope.SlowState && len(s.n.unsynced) > 0 && s.failed == nil {
		if slices.ContainsFunc(s.n.unsynced, func(r xrecord) bool { return r.kind != recState }) {
			return
		}
		s.sync()
	}
}

// sync makes all writes in flight durable and notifies the replica.
func (s *nodeStep) sync() {
	token, page := s.store()
	if token != 0 {
		s.step(index.Durable{Token: token})
	}
	if page != 0 {
		s.step(index.PageInstalled{ID: page})
	}
}

// store moves the writes in flight to the disk. It returns the tokens of which to notify the
// replica.
func (s *nodeStep) store() (token, page uint64) {
	n := s.n
	for i := range n.unsynced {
		rec := &n.unsynced[i]
		if st := n.durable.state; rec.kind == recState && st != nil && rec.state.Config.Epoch.Less(st.Config.Epoch) {
			s.fail("%s: epoch %s on disk after %s", letter(n.at), rec.state.Config.Epoch, st.Config.Epoch)
		}
		if !n.durable.add(&rec.diskRecord) {
			s.fail("%s: gap in the log after %d", letter(n.at), n.durable.last())
		}
		switch rec.kind {
		case recPage:
			n.pages = append(n.pages, rec.diskRecord)
			page = rec.token
			continue
		case recBegin:
			n.pages = nil
		}
		token = max(token, rec.token)
	}
	n.unsynced = nil
	return token, page
}

// stepOf returns the result of an event at a replica. Results are cached.
func (x *explorer) stepOf(key stepKey, event func(s *nodeStep)) *xstep {
	if st, ok := x.steps[key]; ok {
		return st
	}
	s := &nodeStep{x: x, now: clockAt(key.now)}
	s.cloneNode(x.nodes[key.node])
	func() {
		defer func() {
			if p := recover(); p != nil {
				s.fail("panic: %v", p)
			}
		}()
		event(s)
		s.settle()
	}()
	st := &xstep{failed: s.failed}
	if s.failed == nil {
		s.n.read, st.failed = s.n.machine.read(s.n.rows, 0)
		if s.n.serve.Until <= s.now.Mono {
			st.failed = nil // the rows may be those of a partial snapshot, but no client reads them
		}
		s.n.epoch = s.n.r.Status().Config.Epoch
		st.next = x.addNode(s.n, s.now)
	}
	for _, e := range s.seen {
		switch e := e.(type) {
		case index.Send:
			if to := letterOf(e.Env.To); to < 0 || to >= x.scope.Replicas {
				continue
			}
			id, _ := x.addMsg(e.Env)
			st.sent = append(st.sent, id)
		case index.Apply, index.Reply, index.Serve, index.Report, index.Stop:
			st.seen = append(st.seen, e)
		}
	}
	x.steps[key] = st
	return st
}

// fingerprint returns the same hash for replicas that behave the same from the current time on. It
// includes the time, because deadlines that have passed now may not have passed at another time.
func (x *explorer) fingerprint(n *xnode, now chain.Now) index.Hash {
	var h index.Hash
	h.Add(uint64(now.Mono))
	h.Add(uint64(n.at))
	h.Add(uint64(boolBit(n.stopped)))
	n.r.Fingerprint(&h)
	n.machine.fingerprint(&h)
	h.Add(n.flushed<<2 | uint64(boolBit(n.hasChild)<<1|boolBit(n.split.end != nil)))
	keys := slices.Collect(maps.Keys(n.rows))
	sort.Strings(keys)
	for _, k := range keys {
		h.AddString(k)
		h.AddString(n.rows[k])
	}
	h.Add(n.applied.Seq)
	h.Add(n.applied.Digest)
	if n.serve.Until > now.Mono {
		h.Add(n.serve.Epoch.N)
		h.Add(uint64(n.serve.Until))
	}
	if st := n.durable.state; st != nil {
		h.AddString(string(index.MarshalState(*st)))
	}
	h.Add(n.durable.base.Seq)
	h.Add(uint64(len(n.durable.entries)))
	for _, e := range n.durable.entries {
		h.Add(e.DigestAfter())
	}
	for _, p := range n.pages {
		addRecord(&h, &p)
	}
	if n.page != nil {
		addRecord(&h, &diskRecord{kind: recPage, page: n.page.Page})
	}
	for i := range n.unsynced {
		addRecord(&h, &n.unsynced[i].diskRecord)
	}
	return h
}

func addRecord(h *index.Hash, rec *diskRecord) {
	h.Add(uint64(rec.kind)<<32 | rec.seq)
	switch rec.kind {
	case recEntry:
		h.Add(rec.entry.DigestAfter())
	case recState:
		h.AddString(string(index.MarshalState(rec.state)))
	case recPage:
		h.Add(uint64(len(rec.page.Rows)))
		h.AddString(string(rec.page.Next))
		for _, row := range rec.page.Rows {
			h.AddString(string(row.Key))
			h.AddString(string(row.Value))
		}
	}
}

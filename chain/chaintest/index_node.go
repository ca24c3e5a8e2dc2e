package chaintest

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"catena/chain"
	"catena/chain/index"
)

// indexNode is a host with one store. The store may hold replicas of several incarnations. For
// simplicity, each has its own log.
type indexNode struct {
	id       int
	w        *World
	clock    *Clock
	up       bool
	paused   Real // the process is paused until then
	away     Real // the process does not start before then
	replicas []*indexProc
	// maps has the maps that have arrived, in order. It is empty in a run without splits.
	maps []*chain.Map
}

// indexProc is a replica with its driver and its part of the store.
type indexProc struct {
	c       *indexChain
	n       *indexNode
	id      chain.ReplicaID
	disk    *Disk[diskRecord]
	wiped   bool
	machine machine

	r       *index.Replica // nil while the process is down
	gen     int            // number of the process's start
	rows    rows
	applied index.Applied
	flushed uint64 // the rows are at least this recent after a crash
	serve   index.Serve
	calls   map[uint64]*try
	nextID  uint64
	stopped bool
	// hasNewPages is set until the rows of a snapshot have been compared with their records.
	hasNewPages bool

	// durable is the log that is certainly on disk.
	durable  durableLog
	rollback rollback
	booted   Real
	split    splitProgress
}

// String returns the replica's name in a trace.
func (p *indexProc) String() string { return fmt.Sprintf("%d:%s", p.c.id, p.id) }

// create creates a replica of a new incarnation, with the given records on its disk.
func (c *indexChain) create(id chain.ReplicaID, records ...diskRecord) *indexProc {
	n := c.nodes[NodeOf(id)-1]
	p := &indexProc{c: c, n: n, id: id}
	p.disk = NewDisk[diskRecord](c.w, c.opt.Disk, p.onSync)
	p.disk.recs, p.disk.synced = records, len(records)
	p.onSync(0, len(records))
	n.replicas = append(n.replicas, p)
	c.procs[id] = p
	if n.up {
		p.start()
	}
	return p
}

// start creates the replica from what is on its disk.
func (p *indexProc) start() {
	c := p.c
	p.gen++
	p.booted = c.w.Now()
	p.machine = p.newMachine()
	p.calls = map[uint64]*try{}
	p.serve = index.Serve{}
	rec := p.recovered()
	p.machine.Reload(rec.Applied)
	cfg := c.opt.Index
	cfg.Chain, cfg.Self, cfg.Machine, cfg.Recovered = c.id, p.id, p.machine, rec
	cfg.StartedMs = p.n.clock.Now().WallMs
	r, effects, err := index.New(cfg)
	if err != nil {
		c.w.Fail("replica %s does not start: %v", p.id, err)
		return
	}
	p.r = r
	p.stopped = false
	c.trace(p, "start", 0)
	p.carryOut(effects)
	p.carryOut(r.Step(p.n.clock.Now(), index.Feature{Level: c.opt.Feature}))
	p.tickLater()
}

// applyEntry applies one entry to the rows and updates their position.
func (p *indexProc) applyEntry(e *index.Entry) {
	p.machine.apply(p.rows, e)
	p.applied = e.PositionAfter()
}

// crash ends the process. The disk keeps what was synced.
func (p *indexProc) crash() {
	p.r = nil
	p.gen++
	p.serve = index.Serve{}
	p.calls = nil
	p.disk.Crash()
}

func (p *indexProc) tickLater() {
	gen := p.gen
	p.c.w.After(p.c.opt.Index.TickEvery*8/10, func() {
		p.whenAwake(gen, func() {
			p.step(index.Tick{}, "tick")
			if p.r != nil && p.c.opt.Index.ReadsEntries {
				p.carryOut(p.r.Step(p.n.clock.Now(), index.PauseBacklog{Paused: p.c.w.Chance(0.2)}))
			}
			if p.c.splits != nil {
				p.advanceSplit()
			}
			if p.r != nil && p.c.w.Chance(0.1) {
				p.flushed = p.applied.Seq
			}
			p.tickLater()
		})
	})
}

// whenAwake runs fn now, or once the process is no longer paused. It does nothing if the process
// has ended.
func (p *indexProc) whenAwake(gen int, fn func()) {
	if gen != p.gen || p.r == nil {
		return
	}
	if wait := p.n.paused - p.c.w.Now(); wait > 0 {
		p.c.w.After(int64(wait), func() { p.whenAwake(gen, fn) })
		return
	}
	fn()
}

// step lets the replica handle an event, carries out the effects, and checks the invariants.
func (p *indexProc) step(ev index.Event, what string) {
	if p.r == nil {
		return
	}
	effects := p.r.Step(p.n.clock.Now(), ev)
	p.c.trace(p, what, len(effects))
	p.carryOut(effects)
	p.c.check(p)
}

func (p *indexProc) carryOut(effects []index.Effect) {
	for _, e := range effects {
		p.do(e)
	}
}

func (p *indexProc) do(effect index.Effect) {
	c := p.c
	if c.w.Trace.Verbose() {
		c.traceEffect(p, effect)
	}
	switch e := effect.(type) {
	case index.PersistEntry:
		p.append(diskRecord{kind: recEntry, entry: e.Entry}, e.Token)
		c.attackWrite(p)
	case index.PersistState:
		p.append(diskRecord{kind: recState, state: e.State}, e.Token)
	case index.PersistTruncate:
		p.append(diskRecord{kind: recTruncate, seq: e.Seq}, e.Token)
	case index.BeginInstall:
		p.rows, p.applied, p.flushed = rows{}, index.Applied{}, 0
		p.append(diskRecord{kind: recBegin}, e.Token)
	case index.InstallPage:
		p.installPage(e)
	case index.EndInstall:
		p.applied = e.Applied
		if e.Applied != p.durable.base {
			c.w.Fail("replica %s records position %d for its rows, but a crash can set them back to %d", p.id, e.Applied.Seq, p.durable.base.Seq)
		}
	case index.Send:
		c.checkSend(p, e.Env.Msg.(index.Message))
		if ack, ok := e.Env.Msg.(*index.Ack); ok && c.opt.Feature < chain.FeatureRepair && !c.opt.Index.ReadsEntries {
			ack.Installing = false // a source of an older release ignores it
		}
		c.net.Send(e.Env)
	case index.Apply:
		p.apply(e)
	case index.Reply:
		p.reply(e)
	case index.Serve:
		p.serve = e
		c.checkServe(p, e)
	case index.ReadPage:
		p.readPage(e)
	case index.ReadEntries:
		p.readEntries(e)
	case index.Report:
		c.onReport(p, e.Report)
	case index.Stop:
		p.stopped = true
		c.onStop(p, e.Reason)
	}
}

func (p *indexProc) append(rec diskRecord, token uint64) {
	gen := p.gen
	p.disk.Append(rec, func() {
		p.whenAwake(gen, func() { p.step(index.Durable{Token: token}, "durable") })
	})
}

func (p *indexProc) installPage(e index.InstallPage) {
	e.Page = p.omitOvertaken(e)
	p.rows.add(e.Page)
	p.hasNewPages = true
	gen := p.gen
	p.disk.Append(diskRecord{kind: recPage, page: e.Page}, func() {
		p.whenAwake(gen, func() { p.step(index.PageInstalled{ID: e.ID}, "page installed") })
	})
}

// omitOvertaken returns the page without the rows that newer entries change.
func (p *indexProc) omitOvertaken(e index.InstallPage) index.Page {
	const untouched = "untouched"
	probe := rows{}
	for _, r := range e.Page.Rows {
		probe[string(r.Key)] = untouched
	}
	for _, entry := range e.Newer {
		p.machine.apply(probe, entry)
	}
	e.Page.Rows = slices.DeleteFunc(slices.Clone(e.Page.Rows), func(r index.Row) bool { return probe[string(r.Key)] != untouched })
	return e.Page
}

// readPage reads the page after a delay, so that entries are applied in between.
func (p *indexProc) readPage(e index.ReadPage) {
	c, gen := p.c, p.gen
	from := slices.Clone(e.From)
	c.w.After(c.w.Between(0, 3*chain.Millisecond), func() {
		p.whenAwake(gen, func() {
			page := p.visibleRows().page(from, c.opt.PageRows)
			if c.opt.ownOrder {
				page = p.pageInOwnOrder(from)
			}
			if c.w.Chance(0.5) {
				page = p.omitNewRows(page, e.OmitFrom)
			}
			c.w.After(c.w.Between(0, 3*chain.Millisecond+c.opt.SlowPages), func() {
				p.whenAwake(gen, func() { p.step(index.PageRead{ID: e.ID, Page: page}, "page read") })
			})
		})
	})
}

// pageInOwnOrder returns a page as a store's sweep does. It may be empty, and another source starts over after it.
func (p *indexProc) pageInOwnOrder(from []byte) index.Page {
	self := p.id.String() + " "
	ranked, keys := rows{}, map[string]string{}
	for key, value := range p.visibleRows() {
		rank := fmt.Sprintf("%s%x", self, sha256.Sum256([]byte(self+key)))
		ranked[rank], keys[rank] = value, key
	}
	if !strings.HasPrefix(string(from), self) {
		from = nil
	}
	page := ranked.page(from, int(p.c.w.Between(0, 2*int64(p.c.opt.PageRows))))
	for i := range page.Rows {
		page.Rows[i].Key = []byte(keys[string(page.Rows[i].Key)])
	}
	return page
}

// omitNewRows removes the rows that ReadPage.OmitFrom allows to omit.
func (p *indexProc) omitNewRows(page index.Page, from uint64) index.Page {
	written := rows{}
	for _, e := range p.durable.entries {
		if from != 0 && e.Rev >= from && e.Seq <= p.applied.Seq {
			p.machine.apply(written, e)
		}
	}
	page.Rows = slices.DeleteFunc(page.Rows, func(r index.Row) bool { _, ok := written[string(r.Key)]; return ok })
	return page
}

// readEntries reads a few entries after a delay, unless the disk has freed them by then.
func (p *indexProc) readEntries(e index.ReadEntries) {
	c, gen := p.c, p.gen
	c.w.After(c.w.Between(0, 3*chain.Millisecond), func() {
		p.whenAwake(gen, func() {
			read := index.EntriesRead{ID: e.ID}
			if d := &p.durable; e.From > d.base.Seq && e.To <= d.last() && d.last()-e.From < c.opt.Backlog {
				to := min(e.To, e.From+uint64(c.opt.PageRows))
				read.Entries = slices.Clone(d.entries[e.From-d.base.Seq-1 : to-d.base.Seq])
			}
			p.step(read, "entries read")
		})
	})
}

func (p *indexProc) apply(e index.Apply) {
	p.machine.apply(p.rows, e.Entry)
	p.applied = e.After
	p.c.onApply(p, e)
}

func (p *indexProc) reply(e index.Reply) {
	t, ok := p.calls[e.ID]
	if !ok {
		p.c.w.Fail("replica %s answers request %d twice, or without having received it", p.id, e.ID)
		return
	}
	delete(p.calls, e.ID)
	p.c.onReply(p, t, e)
}

// propose passes a command to the replica, with the current rows.
func (p *indexProc) propose(t *try) {
	p.nextID++
	p.calls[p.nextID] = t
	if t.barrier {
		p.step(index.Barrier{ID: p.nextID}, "barrier")
		return
	}
	cmd := t.call.cmd
	cmd.repeat = t.repeat
	p.step(index.Propose{ID: p.nextID, Command: cmd, ReadSet: p.rows.gather(cmd)}, "propose")
}

// mayAnswer reports whether the lease is valid on this node's clock.
func (p *indexProc) mayAnswer(epoch chain.Epoch) bool {
	return p.r != nil && p.serve.Epoch == epoch && p.serve.IsValid(p.n.clock.Now())
}

// reboot restarts every replica of the node.
func (n *indexNode) reboot() {
	if n.up {
		return
	}
	if wait := n.away - n.w.Now(); wait > 0 {
		n.w.After(int64(wait), n.reboot)
		return
	}
	n.up = true
	if n.w.Chance(0.5) {
		n.clock.Reboot()
	}
	if len(n.maps) > 0 { // the newest maps may not be on disk
		n.maps = n.maps[:max(1, len(n.maps)-n.w.Rand.IntN(20))]
	}
	for _, p := range n.replicas {
		if !p.wiped {
			p.start()
		}
	}
}

func (n *indexNode) crash() {
	if !n.up {
		return
	}
	n.up = false
	n.paused = 0
	n.w.Trace.Logf("%s node %d crashes", n.w.Now(), n.id)
	n.w.Trace.Note(1, uint64(n.id), uint64(n.w.Now()))
	for _, p := range n.replicas {
		if p.r != nil {
			p.crash()
		}
	}
}

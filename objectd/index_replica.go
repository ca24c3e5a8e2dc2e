package objectd

import (
	"context"
	"fmt"
	"sync/atomic"

	"catena/chain"
	"catena/chain/index"
	"catena/chain/tablet"
	"catena/objectd/fsck"
	"catena/objectd/store"
)

// indexReplica is the actor of one replica of an index chain.
type indexReplica struct {
	actor
	// found is what was on the disk at the start, until core has it.
	found index.Recovered
	// salvagePlan has the log position after each entry that salvage will apply.
	salvagePlan []index.Applied
	// core is the state machine that the actor steps. machine evaluates the commands for it.
	core    *index.Replica
	machine *tablet.Machine
	// tablet is the key range in the map at the start. keys is the machine's, which is published before the rows change.
	tablet chain.Tablet
	keys   atomic.Pointer[tablet.Range]
	split  splitProgress

	meter  requestMeter
	period period
	// stats is the result of the last period, or nil.
	stats atomic.Pointer[chain.TabletStats]

	// lease is the read lease that core last published.
	lease   atomic.Pointer[index.Serve]
	notes   tailNotes
	journal tailJournal

	malformed malformedRows

	// damagedRows has the keys of the rows that were damaged at the last check. checked is set once there was
	// one, and checking until it has read all rows: it continues at nextRow. Only repairRows uses them.
	damagedRows       [][]byte
	checked, checking bool
	nextRow           []byte

	// pager reads the pages for joiners. boot is the number of this start, and previousBoot that of the one before.
	pager              *store.Pager
	boot, previousBoot uint64

	turns   joinTurns
	verdict fsck.LastVerdict

	// Only the actor's goroutine uses waiting.
	waiting pendingCommands
}

// proposal is a command that waits for the actor. If ctx ends first, it is dropped: the caller has given up, and may
// have sent it again. Otherwise a queue that is longer than the caller's patience would never become shorter.
type proposal struct {
	ctx context.Context
	// cmd is nil for a barrier, which confirms epoch.
	cmd   *tablet.Command
	epoch chain.Epoch
	reply chan<- indexReply
}

type indexReply struct {
	answer tablet.Answer
	err    error
}

func newIndexReplica(n *Node, d *disk, rec store.Recovered) (*indexReplica, error) {
	r := &indexReplica{actor: newActor(n, d, rec.Key), pager: d.st.NewPager(rec.Key)}
	r.self = r
	r.keys.Store(rec.Range)
	r.found = index.Recovered{Applied: rec.Applied, Entries: rec.Entries, Retained: rec.Retained}
	if t := n.Map().TabletOn(rec.Key.Chain); t != nil { // an unpublished child has its range in its rows
		r.tablet = *t
	}
	if n.Map().Losses.Of(rec.Key.Chain) != nil {
		r.tablet.Generation = 0 // it refuses all requests until its first entry has set the range and the rev
	}
	if rec.State != nil {
		st, err := index.UnmarshalState(rec.State)
		if err != nil {
			return nil, err
		}
		r.found.State, r.previousBoot = &st, st.Boot
		r.updateConfig(st.Config)
		r.persisted.Store(&st.Config.Epoch)
	}
	if err := r.planSalvage(rec); err != nil {
		return nil, err
	}
	// The masters must know of the damage before they can promote the replica, or remove another one for it.
	if r.damagedRows = rec.DamagedRows; len(r.damagedRows) > 0 {
		r.sendDamage(fmt.Errorf("%d rows were damaged when they were copied", len(r.damagedRows)))
	}
	return r, nil
}

// run loads the machine in the actor's goroutine, because that reads rows. SetMap must not wait for a disk
// that hangs, or the chains on the other disks would not learn their configurations.
func (r *indexReplica) run() {
	if err := r.load(); err != nil {
		r.fail(err)
	}
	r.actor.run()
}

// load creates machine and core from what was found on the disk.
func (r *indexReplica) load() (err error) {
	if err := r.salvage(); err != nil {
		return err
	}
	if r.machine, err = r.loadMachine(r.found.Applied); err != nil {
		return err
	}
	r.journal.reset(r.found.Applied.Rev)
	core, effects, err := index.New(index.Config{
		Self: r.addr.replica, Chain: r.addr.chain, Machine: reloader{r.machine, r}, Recovered: r.found,
		TickEvery: int64(r.node.cfg.TickEvery), StartedMs: r.node.cfg.Clock.Now().WallMs, ReadsEntries: true,
	})
	if err != nil {
		return err
	}
	r.core, r.found = core, index.Recovered{}
	r.keys.Store(r.machine.Range())
	r.carryOut(effects)
	return nil
}

func (r *indexReplica) base() *actor { return &r.actor }
func (r *indexReplica) free(b int64) {
	r.box.Post(index.Headroom{Bytes: r.disk.st.Headroom()})
	r.box.Post(index.Free{Bytes: b})
}

func (r *indexReplica) tick() {
	if !r.ticking.Swap(true) {
		r.box.Post(index.Tick{})
	}
}

func (r *indexReplica) configure(c chain.Config) {
	if r.updateConfig(c) {
		r.box.Post(index.Configure{Config: c})
	}
}

func (r *indexReplica) kind() chain.Kind { return chain.KindIndex }

func (r *indexReplica) serve(item any) {
	switch it := item.(type) {
	case proposal:
		r.propose(it)
	case index.Tick:
		r.ticking.Store(false)
		if isJoining(r) {
			r.step(index.Feature{Level: r.node.Map().Feature})
		}
		r.step(it)
		r.endUnusedTurns()
		r.handBackIfAsked()
		r.advanceSplit()
		r.expireOps()
		r.measure(r.node.cfg.Clock.Now().Mono)
	case index.Durable:
		r.markDurable(it.Token)
		r.waiting.markDurable(it.Token)
		r.step(it)
	case index.Deliver:
		r.turns.noteMissed(&it.Env)
		r.step(it)
	case piece:
		r.askTurn(it)
	case turnBegun:
		r.useTurn(it)
	case index.Event:
		r.step(it)
	}
}

func (r *indexReplica) refuse(item any) {
	if p, ok := item.(proposal); ok {
		p.reply <- indexReply{err: r.refusal(chain.RefusedFailed, "replica stopped")}
	}
}

func (r *indexReplica) step(ev index.Event) {
	effects := r.core.Step(r.node.cfg.Clock.Now(), ev)
	r.keys.Store(r.machine.Range())
	r.carryOut(effects)
}

// propose reads the committed rows that the command needs and steps core. The rows cannot
// change in between, because Apply runs in this goroutine too.
func (r *indexReplica) propose(p proposal) {
	if p.ctx.Err() != nil {
		return
	}
	if p.cmd == nil {
		r.barrier(p)
		return
	}
	r.meter.addWrite(p.cmd)
	rd, err := r.disk.st.Reader(r.key)
	if err != nil {
		p.reply <- indexReply{err: r.refusal(chain.RefusedFailed, err.Error())}
		return
	}
	given, err := r.machine.Gather(p.cmd, rd)
	_ = rd.Close() // releases a snapshot; nothing is written
	if err != nil {
		r.reportDamage(err)
		p.reply <- indexReply{err: r.refusal(chain.RefusedFailed, err.Error())}
		return
	}
	r.step(index.Propose{ID: r.waiting.add(p.reply), Command: p.cmd, ReadSet: given})
}

// expireOps lets an idle head delete a batch of op rows. Releases before chain.FeatureSplit know no entries without an opID.
// The rows are no reason to keep the disks from sleeping.
func (r *indexReplica) expireOps() {
	if r.ended.Load() || !r.node.cfg.Idle.IsBusy() || !r.machine.NeedsExpireOps(r.node.cfg.Clock.Now().WallMs) {
		return
	}
	if cfg := r.config(); cfg.Position(r.addr.replica) == 0 && r.node.Map().Feature >= chain.FeatureSplit {
		r.step(index.Propose{ID: r.waiting.add(make(chan indexReply, 1)), Command: tablet.ExpireOps{}})
	}
}

// barrier asks the chain to confirm an epoch. The head of a later one must refuse, because that may have another tail.
func (r *indexReplica) barrier(p proposal) {
	if r.core.Status().Config.Epoch != p.epoch {
		p.reply <- indexReply{err: r.refusal(chain.RefusedEpoch, "")}
		return
	}
	r.step(index.Barrier{ID: r.waiting.add(p.reply)})
}

func (r *indexReplica) failPending(why error) {
	r.lease.Store(nil)
	r.journal.wakeAll()
	r.waiting.failAll(why)
}

// loadMachine creates the tablet's machine from the current rows.
func (r *indexReplica) loadMachine(applied index.Applied) (*tablet.Machine, error) {
	rd, err := r.disk.st.Reader(r.key)
	if err != nil {
		return nil, err
	}
	defer rd.Close()
	m := tablet.NewMachine(tablet.Config{Tablet: r.tablet})
	return m, m.Load(rd, applied)
}

// reloader is a tablet machine that can reload its state from the rows after a snapshot
// was installed. It also keeps entries within the feature level: see feature.go.
type reloader struct {
	*tablet.Machine
	r *indexReplica
}

// Reload implements index.Machine.
func (m reloader) Reload(applied index.Applied) {
	rd, err := m.r.disk.st.Reader(m.r.key)
	if err == nil {
		err = m.Load(rd, applied)
		_ = rd.Close() // releases a snapshot; nothing is written
	}
	if err != nil {
		m.r.box.Post(storeError{err})
	}
}

// Propose sends a command to a replica of an index chain and waits for the answer. It
// returns a *chain.Refusal, or the context's error if the outcome is unknown.
func (n *Node) Propose(ctx context.Context, c chain.ChainID, id chain.ReplicaID, cmd *tablet.Command) (tablet.Answer, error) {
	r, ok := n.replicas.lookup(address{c, id}).(*indexReplica)
	if !ok {
		return tablet.Answer{}, n.noReplica(c)
	}
	return r.submit(proposal{ctx: ctx, cmd: cmd})
}

// submit posts a proposal and waits for its reply.
func (r *indexReplica) submit(p proposal) (tablet.Answer, error) {
	reply := make(chan indexReply, 1)
	p.reply = reply
	if !r.box.Post(p) {
		return tablet.Answer{}, r.refusal(chain.RefusedFailed, "store failed")
	}
	select {
	case a := <-reply:
		return a.answer, a.err
	case <-r.disk.failedCh: // the replica may wait for a disk that hangs
		return tablet.Answer{}, r.refusal(chain.RefusedUnknown, "store failed")
	case <-p.ctx.Done():
		return tablet.Answer{}, p.ctx.Err()
	}
}

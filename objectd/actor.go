package objectd

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"catena/chain"
	"catena/chain/index"
	"catena/objectd/internal/mailbox"
	"catena/objectd/internal/sched"
	"catena/objectd/store"
)

// replica is implemented by indexReplica and dataReplica.
type replica interface {
	base() *actor
	run()
	// tick queues a tick unless one is queued already.
	tick()
	configure(chain.Config)
	free(bytes int64)
	// repairRows repairs damaged rows and reports the result to the masters.
	repairRows()
}

// handler is the part of an actor that depends on the kind of chain: the state machine
// and its pending requests. All methods but those of sched.Copier run in the actor's goroutine.
type handler interface {
	sched.Copier
	kind() chain.Kind
	// serve handles a request or an event.
	serve(item any)
	// refuse replies to a request that arrives after the replica has ended.
	refuse(item any)
	// failPending fails all pending requests with this error.
	failPending(why error)
}

// actor is the common part of both kinds of replica.
type actor struct {
	self handler
	node *Node
	disk *disk
	addr address
	key  store.Key
	box  *mailbox.Mailbox
	// persisted is the newest epoch on disk. pending holds the epochs that are being
	// written, by token; only the actor's goroutine uses it.
	persisted atomic.Pointer[chain.Epoch]
	pending   map[uint64]chain.Epoch
	// ended is set when the replica has stopped: it refuses or drops every item. cause is
	// why it stopped although its disk works. It is set before ended, and is reported to the
	// master every second.
	ended atomic.Bool
	cause atomic.Pointer[error]
	// removing is set while the replica is being removed from its disk. Only the actor's
	// goroutine uses it.
	removing bool
	// damageReported is when damage was last reported to the master. damageLogged has the damage that was
	// logged, by its error text.
	damageReported atomic.Int64
	damageLogged   sync.Map
	// newDamage is set when damage is found that was not known.
	newDamage atomic.Bool
	// ticking is set while a tick is in the mailbox, so that ticks do not pile up in
	// front of a blocked actor.
	ticking atomic.Bool
	// idle is set while the machine needs only one tick a second.
	idle atomic.Bool
	// conf is the newest configuration sent to the machine, or adopted by it. Refusals carry it.
	conf atomic.Pointer[chain.Config]
	// mayLackChunks is set while a data replica is not complete, for example because its disk was
	// restored from an older image.
	mayLackChunks atomic.Bool
	// reviewing is set until a data replica knows what it lacks.
	reviewing atomic.Bool
	// copied is the number of bytes that the replica has copied as a joiner since this process started.
	copied atomic.Int64
}

func newActor(n *Node, d *disk, key store.Key) actor {
	id := chain.ReplicaID{Store: d.id, Incarnation: key.Incarnation}
	return actor{node: n, disk: d, key: key, addr: address{key.Chain, id}, box: mailbox.New(), pending: map[uint64]chain.Epoch{}}
}

// markDurable records that everything up to a token is durable. The node then reports
// the newest persisted epoch to the master.
func (a *actor) markDurable(token uint64) {
	for t, e := range a.pending {
		if t > token {
			continue
		}
		delete(a.pending, t)
		if old := a.persisted.Load(); old == nil || old.Less(e) {
			a.persisted.Store(&e)
			a.disk.reportDue.Store(true)
		}
	}
}

// enterStore must be called before the store is used outside of the actor's goroutine, and
// disk.leave after it. It returns a refusal if the store cannot be used.
func (a *actor) enterStore() error {
	if !a.disk.enter() {
		return a.refusal(chain.RefusedFailed, "node stopped")
	}
	if a.disk.failure() != nil {
		a.disk.leave()
		return a.refusal(chain.RefusedFailed, "store failed")
	}
	return nil
}

// runInBackground runs store work that is too slow for the actor's goroutine. It must be
// called from that goroutine, so that Stop waits for the work.
func (a *actor) runInBackground(work func()) { a.disk.running.Go(work) }

// readRetryInterval is the pause between attempts of retryRead.
const readRetryInterval = time.Second

// retryRead repeats a read until it succeeds. The state machine needs its result to
// fill a joiner. retryRead returns false if the replica or the node stops first. It
// runs in the background.
func (a *actor) retryRead(read func() error) (ok bool) {
	for {
		err := read()
		if err == nil {
			return true
		}
		a.reportDamage(err)
		if a.ended.Load() || a.disk.hasFailed() || !a.node.pause(readRetryInterval) {
			return false
		}
	}
}

// reportDamage handles an error from a read. If the error is damage, the masters replace the
// replica as soon as the chain can commit without it. Until then it serves what it can.
func (a *actor) reportDamage(err error) {
	if !errors.Is(err, store.ErrDamaged) || a.disk.hasFailed() {
		return
	}
	if _, logged := a.damageLogged.LoadOrStore(err.Error(), true); !logged {
		a.newDamage.Store(true)
		a.node.cfg.Logger.Error("replica damaged", "chain", a.addr.chain, "replica", a.addr.replica.String(), "err", err)
	}
	a.sendDamage(err)
}

// sendDamage reports damage to the masters, at most once a second.
func (a *actor) sendDamage(err error) {
	now := int64(a.node.cfg.Clock.Now().Mono)
	if last := a.damageReported.Load(); last != 0 && now-last < chain.Second || !a.damageReported.CompareAndSwap(last, now) {
		return
	}
	r := lostReport(a.addr, a.config().Epoch, err)
	r.Kind = chain.ReportDamaged
	a.node.cfg.Master.Report(r)
}

func (a *actor) send(env chain.Envelope) { a.node.cfg.Switch.send(env, a.self.kind()) }

// config returns a copy of the newest configuration.
func (a *actor) config() chain.Config {
	if c := a.conf.Load(); c != nil {
		return *c
	}
	return chain.Config{Chain: a.addr.chain}
}

func (a *actor) refusal(kind chain.RefusalKind, detail string) *chain.Refusal {
	return &chain.Refusal{Kind: kind, Chain: a.addr.chain, Newest: a.config(), Detail: detail}
}

// updateConfig stores a configuration and reports whether it is newer than the last one.
func (a *actor) updateConfig(c chain.Config) bool {
	for {
		old := a.conf.Load()
		if old != nil && !old.Epoch.Less(c.Epoch) {
			return false
		}
		if a.conf.CompareAndSwap(old, &c) {
			return true
		}
	}
}

// remove is a request to stop the replica and delete its data.
type remove struct{}

// run is the actor's goroutine. It returns when the mailbox is closed and empty.
func (a *actor) run() {
	a.box.Loop(a.handle, supersedes)
	a.end(a.refusal(chain.RefusedUnknown, "replica stopped"))
}

// supersedes reports whether next makes item redundant. A Durable acknowledges all earlier tokens. So the entries of one
// sync commit in one step, with one batch of rows and one message to each neighbor.
func supersedes(next, item any) bool {
	a, ok := item.(index.Durable)
	b, nextOK := next.(index.Durable)
	return ok && nextOK && a.Token <= b.Token
}

// handle handles one item. A replica that has ended refuses requests, but can still be
// removed.
func (a *actor) handle(item any) {
	switch it := item.(type) {
	case remove:
		if !a.ended.Load() {
			a.end(a.refusal(chain.RefusedUnknown, "replica is no longer needed"))
		}
		a.remove()
	case storeError:
		a.fail(it.err)
	default:
		if a.ended.Load() {
			a.self.refuse(item)
			return
		}
		a.self.serve(item)
	}
}

// fail stops the replica after an error of its store or its state machine.
func (a *actor) fail(err error) {
	if a.ended.Load() {
		return
	}
	a.reportLost(err)
	a.end(a.refusal(chain.RefusedUnknown, err.Error()))
}

// reportLost reports to the master that the replica cannot continue. It does nothing if
// the disk failed, which is reported separately, or if the node stops, which loses
// nothing.
func (a *actor) reportLost(err error) {
	if a.disk.hasFailed() || errors.Is(err, store.ErrClosed) {
		return
	}
	a.node.cfg.Logger.Error("replica failed", "chain", a.addr.chain, "replica", a.addr.replica.String(), "err", err)
	a.cause.Store(&err)
	a.node.cfg.Master.Report(lostReport(a.addr, a.config().Epoch, err))
}

// end takes the replica out of service and fails its pending requests.
func (a *actor) end(why error) {
	a.ended.Store(true)
	a.disk.reportDue.Store(true)
	a.node.cfg.Switch.detach(a.addr)
	a.disk.sched.EndAll(a.self)
	a.self.failPending(why)
}

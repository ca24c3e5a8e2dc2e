package objectd

import (
	"context"
	"runtime"
	"slices"
	"time"

	"catena/chain"
	"catena/chain/index"
	"catena/chain/tablet"
)

// maxQueries is the number of queries that may use a disk at the same time. A disk that works never
// has so many. On one that hangs, they pile up after their callers have given up.
const maxQueries = 4096

// await runs a query of a replica's rows. If it fails, the error is a *chain.Refusal. It returns early if
// the context ends or the store fails, because a read from a disk that hangs may never end.
func await[T any](ctx context.Context, a *actor, query func() (T, error)) (T, error) {
	var none T
	if a.disk.queries.Add(1) > maxQueries {
		a.disk.queries.Add(-1)
		return none, a.refusal(chain.RefusedNotReady, "too many queries are waiting for the disk")
	}
	type result struct {
		value T
		err   error
	}
	done := make(chan result, 1)
	a.node.workers.Run(func() {
		defer a.disk.queries.Add(-1)
		v, err := query()
		done <- result{v, err}
	})
	select {
	case res := <-done:
		return res.value, res.err
	case <-a.disk.failedCh:
		return none, a.refusal(chain.RefusedFailed, "store failed")
	case <-ctx.Done():
		return none, a.refusal(chain.RefusedNotReady, "the request ended before the query finished")
	}
}

// yieldAfter is how long a scan may use a processor before others get a turn. A long scan must not delay
// short requests. But on a busy server, a scan waits for many of them each time.
const yieldAfter = time.Millisecond

// Query reads rows at the tail of an index chain. See await for its errors.
func (n *Node) Query(ctx context.Context, c chain.ChainID, id chain.ReplicaID, q *tablet.Query) (tablet.Result, error) {
	r, ok := n.replicas.lookup(address{c, id}).(*indexReplica)
	if !ok {
		return tablet.Result{}, n.noReplica(c)
	}
	if isFromClient(q) {
		defer r.disk.sched.Leave(r.beginRead(0))
	}
	if a, ok := q.Ask.(tablet.AskActivity); ok {
		r.awaitActivity(ctx, a.Since, time.Duration(q.WaitMs())*time.Millisecond)
	}
	mine := *q // because the caller may change its query after an early return
	return await(ctx, &r.actor, func() (tablet.Result, error) { return r.query(mine) })
}

// query evaluates a query. The replica must hold the read lease of the same epoch before and after
// the read.
func (r *indexReplica) query(q tablet.Query) (tablet.Result, error) {
	if err := r.enterStore(); err != nil {
		return tablet.Result{}, err
	}
	defer r.disk.leave()
	before, began, ok := r.currentLease()
	if !ok {
		return tablet.Result{}, r.refusal(chain.RefusedNoLease, "")
	}
	rd, err := r.disk.st.Reader(r.key)
	if err != nil {
		r.reportDamage(err)
		return tablet.Result{}, r.refusal(chain.RefusedFailed, err.Error())
	}
	defer rd.Close()
	keys := r.keys.Load() // after the snapshot, which must not contain what a child has written
	view := tablet.View{Tablet: keys.Tablet, Splitting: keys.Child != nil, Applied: rd.Applied(), Stop: r.limitScan(began)}
	view.LacksRecords = keys.LacksRecords(view.Applied)
	switch q.Ask.(type) {
	case tablet.AskUnreferenced: // only a map with the loss can have created this replica, or its parent
		view.KeepsChunks = r.node.Map().Losses.KeepsChunksOf(q.Owner())
	case tablet.AskExpired, tablet.AskUnfinished: // reading the clock is a system call
		view.WallMs = r.node.cfg.Clock.Now().WallMs
	case tablet.AskBacklogs:
		view.WallMs, view.Space = r.node.cfg.Clock.Now().WallMs, r.space()
	case tablet.AskChanges, tablet.AskActivity:
		view.Epoch, view.WithJournal = before, r.journal.with
	}
	res, err := tablet.Run(&q, view, rowReader{rd, r})
	r.meter.addRead(&q, &res)
	if err != nil {
		return tablet.Result{}, r.queryRefusal(err)
	}
	// If the lease of the same epoch is valid now, it was valid during the whole read,
	// and nothing can have been committed without this replica. A lease of another epoch
	// does not prove that.
	if after, _, ok := r.currentLease(); !ok || after != before {
		return tablet.Result{}, r.refusal(chain.RefusedNoLease, "")
	}
	if res.Status == tablet.StatusOK {
		r.notes.apply(&q, &res, began)
	}
	return res, nil
}

// space describes the disks of this node that have members of the chain. It never waits for a disk.
func (r *indexReplica) space() (s tablet.Space) {
	cfg, disks := r.config(), r.node.disks()
	free, headroom := r.disk.st.LastFree(), r.disk.st.Headroom()
	for _, member := range slices.Concat(cfg.Serving, cfg.Syncing) {
		d := disks[member.Store]
		if d == nil || d.failure() != nil {
			continue
		}
		free, s.IsNearlyFull = min(free, d.st.LastFree()), s.IsNearlyFull || d.st.NearlyFull()
		if member == cfg.Head() {
			headroom, s.HasHead = d.st.Headroom(), true
		}
	}
	s.Spare = index.SpareOf(free, headroom)
	return s
}

// limitScan returns the Stop function of a query that began at the given time.
func (r *indexReplica) limitScan(began chain.Instant) func() bool {
	end, yielded := began.Add(int64(r.node.cfg.ScanFor)), began
	return func() bool {
		now := r.node.cfg.Clock.Now().Mono
		if now >= yielded.Add(int64(yieldAfter)) {
			runtime.Gosched()
			yielded = now
		}
		return now >= end
	}
}

// currentLease returns the epoch of the read lease, the current time, and whether the lease is valid
// now. Reading the clock is a system call, so callers should use the returned time.
func (r *indexReplica) currentLease() (chain.Epoch, chain.Instant, bool) {
	lease := r.lease.Load()
	if lease == nil {
		return chain.Epoch{}, 0, false
	}
	now := r.node.cfg.Clock.Now()
	return lease.Epoch, now.Mono, lease.IsValid(now)
}

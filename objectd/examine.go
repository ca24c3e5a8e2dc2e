package objectd

import (
	"context"
	"errors"
	"fmt"

	"catena/chain"
	"catena/chain/tablet"
	"catena/objectd/disksort"
	"catena/objectd/fsck"
)

var errDiverged = errors.New("its rows differ from those of all other members")

// Examine implements fsck.Cluster for the stores of this node.
func (n *Node) Examine(ctx context.Context, q fsck.Request) (fsck.Reply, error) {
	reply, err := n.examine(ctx, q)
	reply.Busy = n.load.isBusy()
	return reply, err
}

func (n *Node) examine(ctx context.Context, q fsck.Request) (fsck.Reply, error) {
	// Stop waits for all users of a store, and a request may scan all its rows.
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(n.background, cancel)()
	if q.Op == fsck.OpRecount || q.Op == fsck.OpSweep {
		return n.examineStore(ctx, &q)
	}
	r := n.replicas.lookup(address{q.Chain, q.Replica})
	if r == nil {
		return fsck.Reply{}, n.noReplica(q.Chain)
	}
	a := r.base()
	return await(ctx, a, func() (reply fsck.Reply, err error) {
		if err := a.enterStore(); err != nil {
			return reply, err
		}
		defer a.disk.leave()
		if r, ok := r.(*indexReplica); ok {
			return r.examine(ctx, &q)
		}
		if err := a.checkServes(q.Epoch); err != nil {
			return reply, err
		}
		if reply, err = fsck.ServeChunks(ctx, a.disk.st, a.key, &q); err != nil {
			return reply, err
		}
		return reply, a.checkServes(q.Epoch) // a replica that has left meanwhile may have lost chunks
	})
}

// checkServes returns a refusal unless the replica runs as a Serving member of an epoch.
func (a *actor) checkServes(e chain.Epoch) error {
	switch cfg := a.config(); {
	case a.ended.Load():
		return a.refusal(chain.RefusedFailed, "replica stopped")
	case cfg.Epoch != e || cfg.Position(a.addr.replica) < 0:
		return a.refusal(chain.RefusedEpoch, "")
	}
	return nil
}

func (r *indexReplica) examine(ctx context.Context, q *fsck.Request) (fsck.Reply, error) {
	if err := r.checkExaminable(q); err != nil {
		return fsck.Reply{}, err
	}
	switch q.Op {
	case fsck.OpVerdict:
		return r.verdict.Serve(q), nil
	case fsck.OpEvict:
		r.box.Post(storeError{errDiverged})
		return fsck.Reply{}, nil
	}
	rd, err := r.disk.st.Reader(r.key)
	if err != nil {
		return fsck.Reply{}, err
	}
	defer rd.Close()
	if err := r.checkExaminable(q); err != nil { // as in query, the conditions must hold on both sides of the snapshot
		return fsck.Reply{}, err
	}
	reply, err := fsck.ServeRows(ctx, rd, q)
	for _, d := range reply.Audit.Defects {
		if d.Kind == tablet.MalformedRow {
			r.noteMalformed(d.Row, d.Detail)
		}
	}
	return reply, err
}

// checkExaminable returns a refusal unless the replica has the role and the range that a request expects. A tail needs its lease,
// because its rows may otherwise lack committed entries.
func (r *indexReplica) checkExaminable(q *fsck.Request) error {
	if keys := r.keys.Load(); keys == nil || keys.Generation != q.Tablet.Generation {
		return r.refusal(chain.RefusedNotReady, "the tablet is starting or splitting")
	}
	cfg := r.config()
	if epoch, _, ok := r.currentLease(); cfg.Tail() == r.addr.replica && (!ok || epoch != q.Epoch) {
		return r.refusal(chain.RefusedNoLease, "")
	}
	return r.checkServes(q.Epoch)
}

// examineStore answers a request for a whole store. It does not wait for a disk that hangs.
func (n *Node) examineStore(ctx context.Context, q *fsck.Request) (fsck.Reply, error) {
	id := q.Replica.Store
	d := n.disks()[id]
	if d == nil || d.hasFailed() || !d.enter() {
		return fsck.Reply{}, fmt.Errorf("store %s is not open", id)
	}
	var reply fsck.Reply
	done := make(chan error, 1)
	go func() {
		defer d.leave()
		var err error
		if q.Op == fsck.OpSweep {
			reply, err = n.sweeper.Serve(ctx, d.st, q)
		} else {
			reply.Miscounts, err = d.st.Recount(ctx)
		}
		done <- err
	}()
	select {
	case err := <-done:
		return reply, err
	case <-d.failedCh:
		return fsck.Reply{}, fmt.Errorf("store %s has failed", id)
	case <-ctx.Done():
		return fsck.Reply{}, ctx.Err()
	}
}

// SortConfig returns the configuration for a sort on the open store with the most free space. Without any, it sorts in memory.
func (n *Node) SortConfig() (cfg disksort.Config) {
	most := int64(-1)
	for _, d := range n.disks() {
		if d.hasFailed() || !d.tryEnter() {
			continue
		}
		if free := d.st.LastFree() - d.st.Headroom(); free > most {
			cfg, most = d.st.SortConfig(), free
		}
		d.leave()
	}
	return cfg
}

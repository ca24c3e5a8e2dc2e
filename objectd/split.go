package objectd

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"catena/chain"
	"catena/chain/index"
	"catena/chain/tablet"
	"catena/objectd/store"
)

// This file is a replica's part in the split of its tablet. chain/SPLIT.md describes the protocol. Each step follows from the map
// and the rows alone, so it is repeated after any failure.

// splitProgress tracks the store's work for splits, which runs in the background.
type splitProgress struct {
	running atomic.Bool
	// isPostponed is set if the last step had a temporary error. Only the running step uses it.
	isPostponed bool
	// trimmed is the newest range to which the rows were trimmed.
	trimmed atomic.Pointer[tablet.Range]
}

// advanceSplit takes the next step of a split, if there is one. It runs at each tick.
func (r *indexReplica) advanceSplit() {
	m := r.node.Map()
	if cfg := m.Chains[r.addr.chain]; !r.ended.Load() && cfg.Position(r.addr.replica) == 0 {
		if cmd := r.machine.Range().NextCommand(m); cmd != nil {
			r.step(index.Propose{ID: r.waiting.add(make(chan indexReply, 1)), Command: cmd})
		}
	}
	keys := r.keys.Load()
	if r.ended.Load() || r.isTrimmed(keys) || r.split.running.Load() {
		return
	}
	status := r.core.Status()
	switch keys.NextStep(m, r.addr.replica, &status) {
	case tablet.StepTrim:
		r.runSplitStep(func() error { return r.trim(keys) })
	case tablet.StepChild:
		if r.hasChild(keys.Child) {
			r.reportChild(keys.Child)
			return
		}
		r.runSplitStep(func() error { return r.createChild(keys) })
	}
}

// runSplitStep runs work in the background. A later tick repeats it after a temporary error.
func (r *indexReplica) runSplitStep(work func() error) {
	r.split.running.Store(true)
	r.runInBackground(func() {
		defer r.split.running.Store(false)
		switch err := work(); {
		case err == nil:
			r.split.isPostponed = false
		case isTemporary(err):
			if !r.split.isPostponed {
				r.node.cfg.Logger.Warn("split of a tablet waits for its disk", "chain", r.addr.chain, "store", r.disk.id.String(), "err", err)
			}
			r.split.isPostponed = true
			r.node.pauseOn(r.disk, time.Second)
		default:
			r.box.Post(storeError{fmt.Errorf("split tablet: %w", err)})
		}
	})
}

// isTrimmed reports whether the replica has no rows beyond a range.
func (r *indexReplica) isTrimmed(keys *tablet.Range) bool {
	return keys.Since.Seq == 0 || r.split.trimmed.Load() == keys
}

func (r *indexReplica) trim(keys *tablet.Range) error {
	err := r.disk.st.Trim(r.key, keys.End)
	if err == nil {
		r.split.trimmed.Store(keys)
	}
	return err
}

// hasPassedOn reports whether a finished split has given an owner key to another tablet.
func (r *indexReplica) hasPassedOn(owner []byte) bool {
	keys := r.split.trimmed.Load()
	return keys != nil && !keys.Contains(owner)
}

// hasChild reports whether the replica has created its child. A lost child counts: its own chain will replace it.
func (r *indexReplica) hasChild(t *chain.Tablet) bool {
	child := address{t.Chain, r.addr.replica}
	return r.node.replicas.lookup(child) != nil || r.node.replicas.lostReason(child) != nil
}

func (r *indexReplica) reportChild(t *chain.Tablet) {
	self := r.addr.replica
	r.node.cfg.Master.Report(chain.Report{Kind: chain.ReportSplit, Chain: r.addr.chain, Epoch: r.config().Epoch, From: self, Replica: self, Child: t})
}

// createChild creates the child's replica on this disk, with the same incarnation. It has no configuration until the masters
// publish one.
func (r *indexReplica) createChild(keys *tablet.Range) error {
	rd, err := r.disk.st.Reader(r.key)
	if err != nil {
		return err
	}
	rows, err := keys.InheritedRows(rd)
	if err = errors.Join(err, rd.Close()); err != nil {
		return err
	}
	c := store.Child{
		Key: store.Key{Chain: keys.Child.Chain, Incarnation: r.key.Incarnation}, Start: keys.Child.Start,
		Rows: rows, Applied: keys.Since, State: index.MarshalState(index.State{}),
	}
	if err := r.disk.st.Split(r.key, c); err != nil {
		return err
	}
	if err := r.node.startChild(r.disk, &c); err != nil {
		return err
	}
	r.reportChild(keys.Child)
	return nil
}

func (n *Node) startChild(d *disk, c *store.Child) error {
	n.mapMu.Lock()
	defer n.mapMu.Unlock()
	if n.closed || d.hasFailed() {
		return store.ErrClosed
	}
	r, err := newIndexReplica(n, d, store.Recovered{Key: c.Key, Kind: chain.KindIndex, State: c.State, Applied: c.Applied})
	if err != nil {
		return err
	}
	n.replicas.launch(r)
	n.applyMap(n.Map()) // the split may have ended without this replica
	return nil
}

// isUnfinishedChild reports whether a crash has interrupted the creation of a replica by createChild.
func isUnfinishedChild(rec *store.Recovered, m *chain.Map) bool {
	return rec.Kind == chain.KindIndex && len(rec.State) == 0 && m.TabletOn(rec.Key.Chain) == nil
}

package objectd

import (
	"slices"
	"time"

	"catena/chain"
	"catena/chain/data"
	"catena/objectd/store"
)

// isRemovable reports whether a replica never becomes a member again, and is not kept after a loss.
func isRemovable(m *chain.Map, a address) bool {
	c := m.Chains[a.chain]
	return m.MayDeleteRetired(a.chain) || (isSuperseded(&c, a.replica) || isDiscarded(m, a)) && !m.Losses.KeepsReplica(&c, a.replica)
}

// isSuperseded reports whether a newer incarnation of the replica serves on the same
// store. The old one never becomes a member again. See lacked for what is still needed of it.
func isSuperseded(c *chain.Config, id chain.ReplicaID) bool {
	return !slices.Contains(c.Recoverable, id) && slices.ContainsFunc(c.Serving, func(r chain.ReplicaID) bool {
		return r.Store == id.Store && r.Incarnation > id.Incarnation
	})
}

// isDiscarded reports whether the masters have discarded the replica. That stays true in
// every later map, so it is safe to act on an old one.
func isDiscarded(m *chain.Map, a address) bool {
	c := m.Chains[a.chain]
	return !c.Member(a.replica) && !slices.Contains(c.Recoverable, a.replica) &&
		slices.ContainsFunc(m.Discarded[a.chain], func(r chain.ReplicaID) bool {
			return r.Store == a.replica.Store && r.Incarnation >= a.replica.Incarnation
		})
}

// remove removes a stopped replica from its disk in the background. If the process ends
// first, the first map after the restart triggers it again.
func (a *actor) remove() {
	if a.removing {
		return
	}
	a.removing = true
	a.runInBackground(func() {
		if a.node.removeReplica(a.disk, a.key, a.self.kind()) {
			a.node.replicas.forget(a.addr)
			a.box.Close()
		}
	})
}

// removeLost removes the data of lost replicas, which have no actor. The caller holds mapMu.
func (n *Node) removeLost(m *chain.Map) {
	n.replicas.deleteLost(func(a address) bool {
		c, d := m.Chains[a.chain], n.disks()[a.replica.Store]
		if d == nil || d.failure() != nil || !isRemovable(m, a) || !n.isCurrent || n.replicas.awaitsRefill(&c, d.id) {
			return false
		}
		kind := storedKind(&c)
		if m.IsRetired(a.chain) {
			kind = chain.KindData
		}
		d.running.Go(func() {
			n.removeReplica(d, store.Key{Chain: a.chain, Incarnation: a.replica.Incarnation}, kind)
		})
		return true
	})
}

// removeUnfinished removes the unfinished children that their chains do not need. The caller holds mapMu.
func (n *Node) removeUnfinished(d *disk, m *chain.Map) {
	d.unfinished = slices.DeleteFunc(d.unfinished, func(key store.Key) bool {
		a := address{key.Chain, chain.ReplicaID{Store: d.id, Incarnation: key.Incarnation}}
		if n.replicas.lookup(a) != nil { // its parent has finished it
			return true
		}
		if d.failure() != nil || !isRemovable(m, a) || n.mayCreateChild(d, key.Chain) {
			return false
		}
		d.running.Go(func() { n.removeReplica(d, key, chain.KindIndex) })
		return true
	})
}

// mayCreateChild reports whether a replica on a disk may still be writing the child with the given chain.
func (n *Node) mayCreateChild(d *disk, child chain.ChainID) bool {
	return slices.ContainsFunc(n.replicas.on(d), func(r replica) bool {
		parent, ok := r.(*indexReplica)
		if !ok {
			return false
		}
		keys := parent.keys.Load() // first, because a step begins only while the range names the child
		return keys != nil && keys.Child != nil && keys.Child.Chain == child || parent.split.running.Load()
	})
}

// removeReplica removes all data of a replica that is not needed. Chunks that a member of the chain
// lacks are kept until it has them. removeReplica returns false if the disk fails or the node stops first.
func (n *Node) removeReplica(d *disk, key store.Key, kind chain.Kind) bool {
	n.cfg.Logger.Info("removing replica that is no longer needed", "store", d.id.String(), "replica", key.String())
	for kind == chain.KindData {
		wait, err := n.removeChunks(d, key)
		if err != nil {
			return false
		}
		if wait == 0 {
			break
		}
		if !n.pauseOn(d, wait) || d.hasFailed() {
			return false
		}
	}
	d.st.Append(func(error) {}, store.DropReplica(key, kind))
	return true
}

// Removing a chunk takes the log writer some microseconds, and a replica may have
// millions of chunks. They are removed in batches, and the disk serves other requests
// in the pauses.
const (
	removeBatch = 256
	removePause = 100 * time.Millisecond
	// keptPause is the time until removeReplica checks again whether kept chunks are still needed. comparePause is the time
	// until it checks whether the members have compared their chunks. They do that after each start.
	keptPause    = 10 * time.Second
	comparePause = 500 * time.Millisecond
)

// removeChunks removes the chunks of a replica that no member lacks. If it has to keep some, it returns how long to wait
// before the next attempt. Otherwise it leaves the last batch to DropReplica. Each disk removes the chunks of one replica
// at a time.
func (n *Node) removeChunks(d *disk, key store.Key) (wait time.Duration, err error) {
	select {
	case d.removal <- struct{}{}:
		defer func() { <-d.removal }()
	case <-n.stop:
		return 0, store.ErrClosed
	}
	s := n.audits.newSurvey()
	for after, more := (chain.ChunkID{}), true; more; {
		lacked, known := n.lacked(key.Chain)
		if !known {
			return comparePause, nil
		}
		var chunks []data.Chunk
		if chunks, more, err = d.st.List(key, after, removeBatch); err != nil {
			return 0, err
		}
		var candidates []data.Header
		for i := range chunks {
			if after = chunks[i].Header.ID; !lacked[after] {
				candidates = append(candidates, chunks[i].Header)
			}
		}
		ids := s.unneeded(key.Chain, candidates)
		if len(ids) < len(chunks) {
			wait = keptPause
		}
		if len(ids) == 0 || !more && wait == 0 {
			continue
		}
		if err := d.change(func(done func(error)) { d.st.Append(done, store.Remove(key, ids)) }); err != nil {
			return 0, err
		}
		if !n.pause(removePause) {
			return 0, store.ErrClosed
		}
	}
	return wait, nil
}

// lacked returns the chunks that a member of a data chain knows it lacks. A replica that is
// not needed otherwise may have the last copies. known is false while the members still compare their chunks
// in this epoch, and if one does not answer.
func (n *Node) lacked(id chain.ChainID) (chunks map[chain.ChunkID]bool, known bool) {
	if n.Map().MayDeleteRetired(id) {
		return nil, true
	}
	review, err := n.members.reviewOf(new(n.chainConfig(id)))
	chunks = map[chain.ChunkID]bool{}
	for _, lost := range review.Lost {
		chunks[lost] = true
	}
	return chunks, err == nil && review.Done
}

// change starts work, which changes the disk, and waits until it calls done.
func (d *disk) change(work func(done func(error))) error {
	d.begin()
	defer d.end()
	done := make(chan error, 1)
	work(func(err error) { done <- err })
	select {
	case err := <-done:
		return err
	case <-d.failedCh: // a hanging disk may never call done
		return d.failure()
	}
}

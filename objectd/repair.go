package objectd

import (
	"errors"
	"sync/atomic"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/transport"
	"catena/objectd/store"

	"golang.org/x/sync/semaphore"
)

// repair asks the replicas of a disk to copy damaged chunks again from a neighbor. It runs
// every second, since a replica may be unable to copy now, for example because no neighbor
// responds. The damaged copy stays until the new one is sealed; the same log record then
// quarantines it.
func (n *Node) repair(d *disk) {
	byKey := map[store.Key][]chain.ChunkID{}
	for _, c := range d.st.Damaged() {
		byKey[c.Key] = append(byKey[c.Key], c.ID)
	}
	for k, ids := range byKey {
		r := n.replicas.lookup(address{k.Chain, chain.ReplicaID{Store: d.id, Incarnation: k.Incarnation}})
		if r != nil && !r.base().ended.Load() {
			r.base().box.Post(data.Repair{Chunks: ids})
		}
	}
}

// chunkReader is Store.ReadChunk or Store.ReadChunkDirect.
type chunkReader func(store.Key, chain.ChunkID, []byte, uint32) error

// readChunk reads part of a sealed chunk. If this replica's copy is damaged, readChunk starts its
// repair and reads another copy on this node.
func (r *dataReplica) readChunk(read chunkReader, id chain.ChunkID, p []byte, off uint32) error {
	err := read(r.key, id, p, off)
	r.handleReadError(id, err)
	if !errors.Is(err, store.ErrDamaged) {
		return err
	}
	// The checksums of a damaged clone may be unknown.
	info, _ := r.disk.st.Chunk(r.key, id)
	if info.Header.ID != id {
		return err
	}
	r.disk.suspects.addChunk(r.addr.chain, info.Chunk)
	if r.node.finder.readCopy(r.addr.chain, info.Chunk, p, off) || r.readBlocks(info.Chunk, p, off) {
		return nil
	}
	return err
}

// readBlocks reads each block from any copy that has it intact. The copies may be damaged in different
// places.
func (r *dataReplica) readBlocks(c data.Chunk, p []byte, off uint32) bool {
	for len(p) > 0 {
		n := min(len(p), data.BlockSize-int(off%data.BlockSize))
		if r.disk.st.ReadChunk(r.key, c.Header.ID, p[:n], off) != nil && !r.node.finder.readCopy(r.addr.chain, c, p[:n], off) {
			return false
		}
		p, off = p[n:], off+uint32(n)
	}
	return true
}

// copyFinder reads the copies of chunks and payloads from the disks of any node, and decodes shards. It does not use replicas.
type copyFinder struct {
	*nodeView
	restoring restoring
	// stripes counts the bytes that rebuilds are reading.
	stripes *semaphore.Weighted
	// passes counts the disks with an orderedPass.
	passes atomic.Int32
}

// readCopy reads part of a chunk from any copy on the node's disks, also one in quarantine. Members repair
// each other without it. But the last intact copy may belong to a replica that has left the chain,
// for example because its store had an I/O error. A chunk never changes, so every copy is as good.
func (f *copyFinder) readCopy(on chain.ChainID, c data.Chunk, p []byte, off uint32) bool {
	for _, d := range f.disks() {
		if d.failure() == nil && f.readCopyOn(d, on, c, p, off) {
			return true
		}
	}
	return false
}

// readCopyOn is readCopy for one disk.
func (f *copyFinder) readCopyOn(d *disk, on chain.ChainID, c data.Chunk, p []byte, off uint32) bool {
	var b []byte // a read that is left behind still writes to it
	ok := f.tryOn(d, func() bool {
		var err error
		b, err = d.st.ReadCopy(on, c, off, len(p), transport.GetBuffer)
		return err == nil
	})
	if ok {
		copy(p, b)
		transport.PutBuffer(b)
	}
	return ok
}

// tryOn runs a read of another disk. It returns false if the disk fails meanwhile, because a read from a disk
// that hangs may never end. The caller may use what read has set only if the result is true.
func (f *copyFinder) tryOn(d *disk, read func() bool) bool {
	done := make(chan bool, 1)
	f.workers.Run(func() {
		// The caller may hold another disk's lock. Waiting for this one could deadlock with close.
		if !d.tryEnter() {
			done <- false
			return
		}
		defer d.leave()
		done <- read()
	})
	select {
	case ok := <-done:
		return ok
	case <-d.failedCh:
		return false
	}
}

// findCopy returns a chunk from any copy on the node's disks, with its bytes unless noBytes is set. The
// chunk must be known to exist: a replica that has left the chain also has chunks that were removed.
func (f *copyFinder) findCopy(on chain.ChainID, id chain.ChunkID, noBytes bool) (Copy, bool) {
	for _, d := range f.disks() {
		var c data.Chunk
		if d.failure() != nil || !f.tryOn(d, func() (ok bool) { c, ok = d.st.FindChunk(on, id); return ok }) {
			continue
		}
		if noBytes {
			return Copy{Chunk: c}, true
		}
		if b := make([]byte, c.Header.Size); f.readCopy(on, c, b, 0) {
			return Copy{c, b}, true
		}
	}
	return Copy{}, false
}

// findPayload returns the payload of a row from any replica on this node that has it intact.
func (f *copyFinder) findPayload(on chain.ChainID, row []byte) ([]byte, bool) {
	for _, d := range f.disks() {
		var b []byte
		if d.failure() == nil && f.tryOn(d, func() (ok bool) { b, ok = d.st.FindPayload(on, row); return ok }) {
			return b, true
		}
	}
	return nil, false
}

// handleReadError starts a repair after a failed read of a chunk. If the chunk's content is
// damaged, only the chunk is copied again. If its row is damaged, the whole replica is.
func (r *dataReplica) handleReadError(id chain.ChunkID, err error) {
	var e *store.Error
	switch {
	case !errors.Is(err, store.ErrDamaged):
	case errors.As(err, &e) && e.Chunk == id:
		r.box.Post(data.Repair{Chunks: []chain.ChunkID{id}})
	default:
		r.reportDamage(err)
	}
}

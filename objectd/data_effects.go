package objectd

import (
	"errors"
	"fmt"

	"catena/chain"
	"catena/chain/data"
	"catena/objectd/internal/frames"
	"catena/objectd/store"
)

// carryOut executes the machine's effects in order. It stops if the replica ends.
func (r *dataReplica) carryOut(effects []data.Effect) {
	for _, e := range effects {
		if r.ended.Load() {
			return
		}
		r.do(e)
	}
}

func (r *dataReplica) do(effect data.Effect) {
	st := r.disk.st
	switch e := effect.(type) {
	case data.PersistState:
		r.pending[e.Token] = e.State.Config.Epoch
		r.updateConfig(e.State.Config) // it may come from a neighbour, while no map arrives
		st.Append(r.durable(e.Token), store.State(r.key, chain.KindData, data.MarshalState(&e.State)))
	case data.Reserve:
		end := r.disk.reserves.Begin()
		r.reserve(e.Header)
		end()
	case data.WriteFrame:
		end := r.disk.frames.Begin()
		r.writeFrame(e)
		end()
	case data.PersistSeal:
		r.seal(e)
	case data.Release:
		st.Release(r.key, e.Chunk)
	case data.MakeClone:
		err := st.Clone(r.key, e.Header, e.Old, e.Offset, r.durable(e.Token))
		if err != nil {
			r.disk.end() // Clone does not call its callback if it fails
		}
		r.local = append(r.local, data.Cloned{Token: e.Token, Err: r.asRefusal(err)})
	case data.PersistRemove:
		r.removals.add(e.Chunks)
		r.disk.copies.passes.noteRemoval(r, e.Chunks)
		st.Append(r.durable(e.Token), store.Remove(r.key, e.Chunks))
	case data.Quarantine:
		st.Quarantine(r.key, e.Chunks, "joining: chunk is missing or different on the source", r.durable(e.Token))
	case data.List:
		r.noteProgress()
		r.disk.copies.passes.leave(r) // A joiner that scans has given up its pass, and so has this replica if it is one now.
		r.runInBackground(func() { r.list(e) })
	case data.ListInDiskOrder:
		r.listInDiskOrder(e)
	case data.ReadChunk:
		r.runInBackground(func() { r.read(e) })
	case data.Send:
		if frame := frames.Of(&e.Env); frame != nil {
			r.frames.NoteSend(frame, r.node.IsLocal(e.Env.To.Store))
		}
		r.send(e.Env)
	case data.AskTurn:
		r.disk.sched.Ask(r, e.ID, int(e.Bytes))
	case data.EndTurn:
		r.disk.sched.End(r, e.ID)
	case data.Reply:
		if ch, ok := r.waiting[e.ID]; ok {
			delete(r.waiting, e.ID)
			ch <- e.Err
		}
	case data.Report:
		r.node.cfg.Master.Report(e.Report)
	case data.Stop:
		r.fail(r.refusal(chain.RefusedFailed, e.Reason))
	default: // the machine would assume that the effect was executed
		r.fail(r.refusal(chain.RefusedFailed, fmt.Sprintf("unknown effect %T", e)))
	}
}

func (r *dataReplica) durable(token uint64) func(error) {
	return r.notify(func() any { return data.Durable{Token: token} })
}

func (r *dataReplica) seal(e data.PersistSeal) {
	id, seal, done := e.Header.ID, r.disk.st.SealCold, r.durable(e.Token)
	if cfg := r.config(); cfg.Reader(id) == r.addr.replica {
		seal = r.disk.st.Seal
	} else if r.core.TurnOf(id) != 0 {
		seal = r.disk.st.SealCopy
	}
	if r.isFromClient(id) {
		done = r.countWrite(int(e.Header.Size), done)
	}
	seal(r.key, e.Header, e.Sums, done)
}

// isFromClient reports whether a chunk that is being written is neither a copy nor a rebuilt shard.
func (r *dataReplica) isFromClient(id chain.ChunkID) bool {
	_, isRebuilt := r.rebuilt.Load(id)
	return !isRebuilt && !r.core.IsCopying(id)
}

func (r *dataReplica) writeFrame(e data.WriteFrame) {
	sums, err := r.disk.st.WriteFrame(r.key, e.Chunk, e.Offset, e.Bytes, r.frames.NoteWrite(e))
	if err != nil {
		r.fail(err)
		return
	}
	if r.core.IsCopying(e.Chunk) {
		r.countCopied(len(e.Bytes))
		r.disk.sched.Receive(r, r.core.TurnOf(e.Chunk), len(e.Bytes))
	} else if sums == nil && r.isFromClient(e.Chunk) {
		r.node.load.requests.Add(1) // the seal counts the last frame, but a slow upload seals too seldom
	}
	if sums != nil {
		r.local = append(r.local, data.Computed{Chunk: e.Chunk, Sums: sums})
	}
}

// list and read serve a joiner. They run in the background.
func (r *dataReplica) list(e data.List) {
	listed := data.Listed{ID: e.ID}
	if r.retryRead(func() (err error) {
		if e.Digests {
			listed.Digests, err = r.disk.st.Digests(r.key)
		}
		if err == nil && listed.Digests == nil {
			listed.Chunks, listed.More, err = r.disk.st.List(r.key, e.After, e.Max)
		}
		return err
	}) {
		r.box.Post(listed)
	}
}

func (r *dataReplica) read(e data.ReadChunk) {
	if e.Paced && !e.NoBytes {
		if c, b := r.disk.copies.passes.read(r, e.Chunk); b != nil {
			from, until := e.Span(c.Header.Size)
			r.box.Post(data.ChunkRead{ID: e.ID, Chunk: c, Offset: from, Bytes: b[from:until]})
			return
		}
	}
	info, err := r.disk.st.Chunk(r.key, e.Chunk)
	var b []byte
	var offset uint32
	switch {
	case errors.Is(err, store.ErrDamaged) && info.Header.ID == e.Chunk: // a clone without checksums
		r.handleReadError(e.Chunk, err)
		b = make([]byte, info.Header.Size)
		if r.node.finder.readCopy(r.addr.chain, info.Chunk, b, 0) {
			info.Sums, err = store.Sums(b), nil
		}
	case errors.Is(err, store.ErrGone) && (e.Lost || r.node.finder.restoring.has(e.Chunk)):
		c, ok := r.node.finder.findCopy(r.addr.chain, e.Chunk, false)
		if !ok {
			c, ok = r.node.finder.fetchChunk(r.addr.chain, data.Chunk{Header: data.Header{ID: e.Chunk}})
		}
		if ok {
			info.Chunk, b, err = c.Chunk, c.Bytes, nil
		}
	case err != nil:
		r.handleReadError(e.Chunk, err)
	case !e.NoBytes:
		from, until := e.Span(info.Header.Size)
		if e.Paced {
			defer r.awaitRead(int(until - from))()
		}
		b, offset = make([]byte, until-from), from
		err = r.readChunk(r.readerForCopy(info.Header), e.Chunk, b, offset)
	}
	if errors.Is(err, store.ErrDamaged) && info.Header.ID == e.Chunk {
		if c, ok := r.node.finder.fetchChunk(r.addr.chain, info.Chunk); ok {
			info.Sums, b, offset, err = c.Chunk.Sums, c.Bytes, 0, nil
		} else if whole, ok := r.node.finder.assembleChunk(r.addr.chain, info.Chunk); ok {
			info.Sums, b, offset, err = store.Sums(whole), whole, 0, nil
		}
	}
	r.box.Post(data.ChunkRead{ID: e.ID, Chunk: info.Chunk, Offset: offset, Bytes: b, Err: r.asRefusal(err)})
}

// readerForCopy bypasses the page cache, which would evict what clients read. Small chunks use the cache, because
// they would otherwise need a seek each.
func (r *dataReplica) readerForCopy(h data.Header) chunkReader {
	if h.Size < chain.MaxFrame {
		return r.disk.st.ReadChunk
	}
	return r.disk.st.ReadChunkDirect
}

// reserve reserves space for a chunk. If a sealed chunk with this id exists, the event
// describes it, since a joiner may keep it.
func (r *dataReplica) reserve(h data.Header) {
	err := r.disk.st.Reserve(r.key, h)
	ev := data.Reserved{Chunk: h.ID, Err: r.asRefusal(err)}
	if errors.Is(err, store.ErrInvalid) {
		// The description of a damaged chunk has no checksums, so a joiner replaces it.
		if info, herr := r.disk.st.Chunk(r.key, h.ID); herr == nil || errors.Is(herr, store.ErrDamaged) {
			ev.Existing = &info.Chunk
		}
	}
	r.local = append(r.local, ev)
}

// asRefusal converts an error of the store to a *chain.Refusal.
func (r *dataReplica) asRefusal(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, store.ErrFull):
		return r.refusal(chain.RefusedFull, err.Error())
	case errors.Is(err, store.ErrGone):
		return r.refusal(chain.RefusedGone, err.Error())
	case errors.Is(err, store.ErrInvalid):
		return r.refusal(chain.RefusedInvalid, err.Error())
	}
	return r.refusal(chain.RefusedFailed, err.Error())
}

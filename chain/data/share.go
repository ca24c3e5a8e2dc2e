package data

import (
	"slices"

	"catena/chain"
)

// shares remembers which chunks of this replica have the same stored bytes as others of its source. A
// missing chunk with these bytes is then cloned instead of copied. Otherwise a replica would need the
// full size of every clone when it is filled, and might have no room for what fits on its source.
type shares map[ContentID][]sharedChunk

// sharedChunk is a chunk that holds size bytes of some content, starting at offset.
type sharedChunk struct {
	id           chain.ChunkID
	offset, size uint32
}

const (
	// maxShares limits the memory for shares. Clones of further content are copied.
	maxShares = 1 << 14
	// maxAlternatives is the number of chunks to remember for each content, because some may be
	// removed before they are needed.
	maxAlternatives = 4
)

// add records that this replica has a chunk as described by a source. It forgets the smallest of too
// many chunks with the same content, and of these the oldest.
func (s shares) add(c *Chunk) {
	old, known := s[c.Content]
	if c.Content == (ContentID{}) || !known && len(s) >= maxShares {
		return
	}
	old = slices.DeleteFunc(old, func(o sharedChunk) bool { return o.id == c.Header.ID })
	old = append(old, sharedChunk{id: c.Header.ID, offset: c.Offset, size: c.Header.Size})
	if len(old) > maxAlternatives {
		least := slices.MinFunc(old, func(a, b sharedChunk) int { return int(a.size) - int(b.size) })
		old = slices.Delete(old, slices.Index(old, least), slices.Index(old, least)+1)
	}
	s[c.Content] = old
}

// find returns a chunk of this replica that contains the bytes of a source's chunk, and where they start
// in it.
func (s shares) find(c *Chunk) (id chain.ChunkID, offset uint32, ok bool) {
	for _, have := range slices.Backward(s[c.Content]) {
		if have.id != c.Header.ID && c.Offset >= have.offset && c.Offset+c.Header.Size <= have.offset+have.size {
			return have.id, c.Offset - have.offset, true
		}
	}
	return chain.ChunkID{}, 0, false
}

func (s shares) forget(content ContentID, id chain.ChunkID) {
	s[content] = slices.DeleteFunc(s[content], func(o sharedChunk) bool { return o.id == id })
	if len(s[content]) == 0 {
		delete(s, content)
	}
}

// offerForClones records that this replica has a chunk as its source describes it.
func (cp *copier) offerForClones(c *Chunk) { cp.shares.add(c) }

// forgetShares precedes a scan from the beginning, which offers the chunks again.
func (cp *copier) forgetShares() { clear(cp.shares) }

// hasBytesOf reports whether this replica has a chunk from which a source's chunk could be cloned.
func (cp *copier) hasBytesOf(c *Chunk) bool {
	_, _, ok := cp.shares.find(c)
	return ok
}

// canClone reports whether a chunk may be cloned instead of copied.
func (cp *copier) canClone(c *chunkCopy) bool {
	return cp.hasBytesOf(&c.want) && !c.cloned
}

// obtain clones or copies a chunk that the source has just described. A clone needs no bytes from the
// source, but without this question it could undo a removal. If the chunk here is damaged, the store
// refuses a clone of the same damaged bytes.
func (cp *copier) obtain(c *chunkCopy) {
	old, offset, ok := cp.shares.find(&c.want)
	if !ok || c.cloned {
		cp.reserve(c)
		return
	}
	c.state, c.old = copyCloning, old
	c.token = cp.disk.newToken(wait{kind: waitCopy, ids: []chain.ChunkID{c.want.Header.ID}})
	cp.out.emit(MakeClone{Token: c.token, Header: c.want.Header, Old: old, Offset: offset})
}

// onCloned continues a copy whose clone the store has refused. The old chunk may have been removed.
func (cp *copier) onCloned(ev Cloned) {
	if ev.Err == nil {
		return
	}
	for _, c := range cp.queue {
		if c.state == copyCloning && c.token == ev.Token {
			cp.shares.forget(c.want.Content, c.old)
			cp.obtain(c)
			return
		}
	}
}

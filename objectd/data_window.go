package objectd

import (
	"catena/chain"
	"catena/chain/data"
	"catena/objectd/store"
)

// A window of a pass is large enough for its chunks to share a sync, and a page of it fits one message.
const windowBytes, windowChunks = 16 << 20, 256

// window is a part of a pass: chunks that follow each other on the disk.
type window struct {
	// The slices have the same order, and index has the positions in them. They do not grow once the window is offered.
	reads  []*store.ChunkRead
	chunks []data.Chunk
	owners []*passMember
	index  map[offeredChunk]int
	bytes  int
	// reached is the segment of the last chunk.
	reached uint64
	// isWanted is set once a joiner has fetched a chunk. passes.mu guards it.
	isWanted bool
	// loading holds a token while isLoaded is used.
	loading  chan struct{}
	isLoaded bool
}

type offeredChunk struct {
	member *passMember
	id     chain.ChunkID
}

func newWindow() *window {
	return &window{index: map[offeredChunk]int{}, loading: make(chan struct{}, 1)}
}

func (w *window) isFull() bool { return w.bytes >= windowBytes || len(w.chunks) >= windowChunks }

// add adds the next chunk of the disk. Of those that share their bytes, it takes one. The joiner's scan clones the others from it.
func (w *window) add(m *passMember, l store.Located) {
	c, ok := m.source.disk.st.DescribeLocated(l)
	if last := len(w.reads) - 1; !ok || last >= 0 && w.reads[last].Segment == l.Segment && w.reads[last].Offset == l.Offset {
		return
	}
	w.index[offeredChunk{m, l.Header.ID}] = len(w.chunks)
	w.reads, w.chunks, w.owners = append(w.reads, &store.ChunkRead{Located: l}), append(w.chunks, c), append(w.owners, m)
	w.bytes, w.reached = w.bytes+int(l.Size), l.Segment
}

// pageOf returns the chunks of one member. The caller holds passes.mu.
func (w *window) pageOf(m *passMember) data.Listed {
	page := data.Listed{More: w.reached != sweptAll, Reached: w.reached}
	for i, c := range w.chunks {
		if w.owners[i] == m && !m.removed[c.Header.ID] {
			page.Chunks = append(page.Chunks, c)
		}
	}
	return page
}

// load reads the chunks, unless an earlier call has.
func (w *window) load(p *pass) {
	w.loading <- struct{}{}
	defer func() { <-w.loading }()
	if w.isLoaded || len(w.reads) == 0 {
		return
	}
	defer p.disk.sched.Read(p.node.stop, p.urgency, w.bytes)()
	for _, read := range w.reads {
		read.Bytes = make([]byte, read.Header.Size)
	}
	p.disk.st.ReadChunks(w.reads, p.disk.sched.ReadDepth())
	w.isLoaded = true
}

package chaintest

import (
	"bytes"
	"cmp"
	"hash/crc32"
	"maps"
	"slices"

	"catena/chain"
	"catena/chain/data"
)

// dataRecord is one record of a simulated store's log.
type dataRecord struct {
	token       uint64
	state       *data.State
	seal        *dataSealed
	removed     []chain.ChunkID
	quarantined []chain.ChunkID
}

// dataSealed is a chunk with its bytes.
type dataSealed struct {
	info  data.Chunk
	bytes []byte
}

// ChunkHooks connects a ChunkStore to its process.
type ChunkHooks struct {
	// After delivers an event to the replica after a delay, unless the process crashes first.
	After func(d int64, ev data.Event)
	// Sealed is called when a chunk has become readable, and Dropped when it no longer is.
	Sealed  func(data.Chunk, []byte)
	Dropped func(chain.ChunkID)
}

// ChunkStore is the simulated store of a data.Replica. Its disk survives a crash; the space of open chunks does not.
type ChunkStore struct {
	w     *World
	name  string
	hooks ChunkHooks
	disk  *Disk[dataRecord]
	// state, sealed and quarantined are derived from the durable records.
	state       *data.State
	sealed      map[chain.ChunkID]dataSealed
	quarantined map[chain.ChunkID]dataSealed
	open        map[chain.ChunkID]*dataOpen
	// going counts the queued removals, coming the queued seals.
	going  map[chain.ChunkID]int
	coming map[chain.ChunkID]int
	full   bool
	token  uint64
	// contents counts the contents written, for their ids.
	contents uint64
}

type dataOpen struct {
	hdr   data.Header
	bytes []byte
}

// NewChunkStore returns an empty store. The name appears in violations.
func NewChunkStore(w *World, name string, opt DiskOptions, hooks ChunkHooks) *ChunkStore {
	s := &ChunkStore{w: w, name: name, hooks: hooks, sealed: map[chain.ChunkID]dataSealed{}, quarantined: map[chain.ChunkID]dataSealed{}}
	s.disk = NewDisk[dataRecord](w, opt, s.durable)
	s.boot()
	return s
}

// State returns the replica's durable state, or nil.
func (s *ChunkStore) State() *data.State { return s.state }

// Bytes returns the content of a durable chunk, or nil.
func (s *ChunkStore) Bytes(id chain.ChunkID) []byte { return s.sealed[id].bytes }

// Do carries out an effect on the store. It ignores the others.
func (s *ChunkStore) Do(effect data.Effect) {
	switch e := effect.(type) {
	case data.PersistState:
		state := e.State
		s.append(dataRecord{token: e.Token, state: &state})
	case data.Reserve:
		s.hooks.After(0, s.reserve(e))
	case data.WriteFrame:
		s.write(e)
	case data.PersistSeal:
		s.seal(e)
	case data.Release:
		delete(s.open, e.Chunk)
	case data.MakeClone:
		s.clone(e)
	case data.PersistRemove:
		s.append(dataRecord{token: e.Token, removed: e.Chunks})
	case data.Quarantine:
		s.append(dataRecord{token: e.Token, quarantined: e.Chunks})
	case data.List:
		s.hooks.After(s.w.Between(0, chain.Millisecond), s.List(e))
	case data.ListInDiskOrder:
		s.hooks.After(s.w.Between(0, chain.Millisecond), s.listInDiskOrder(e))
	case data.ReadChunk:
		s.hooks.After(s.w.Between(0, 2*chain.Millisecond), s.read(e))
	}
}

// boot resets the state that only a running process has.
func (s *ChunkStore) boot() {
	s.open = map[chain.ChunkID]*dataOpen{}
	s.going, s.coming = map[chain.ChunkID]int{}, map[chain.ChunkID]int{}
	s.token = 0
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Sums returns the checksums of a chunk.
func Sums(b []byte) data.Sums {
	var sums data.Sums
	for block := range slices.Chunk(b, data.BlockSize) {
		sums = append(sums, crc32.Checksum(block, castagnoli))
	}
	return sums
}

// durable applies the records that have just reached the disk.
func (s *ChunkStore) durable(from, to int) {
	for i := from; i < to; i++ {
		rec := s.disk.Records()[i]
		if c := rec.seal; c != nil {
			if _, twice := s.sealed[c.info.Header.ID]; twice {
				s.w.Fail("chunk %s is sealed twice on %s", c.info.Header.ID, s.name)
			}
		}
		s.apply(rec)
		for _, id := range slices.Concat(rec.removed, rec.quarantined) {
			s.hooks.Dropped(id)
		}
		if c := rec.seal; c != nil {
			s.hooks.Sealed(c.info, c.bytes)
		}
	}
}

func (s *ChunkStore) apply(rec dataRecord) {
	if rec.state != nil {
		s.state = rec.state
	}
	for _, id := range rec.removed {
		delete(s.sealed, id)
		delete(s.quarantined, id)
	}
	s.quarantine(rec.quarantined)
	if c := rec.seal; c != nil {
		s.sealed[c.info.Header.ID] = *c
	}
}

func (s *ChunkStore) quarantine(ids []chain.ChunkID) {
	for _, id := range ids {
		if c, ok := s.sealed[id]; ok {
			s.quarantined[id] = c
			delete(s.sealed, id)
		}
	}
}

// append queues a record. The replica is notified once the record is durable.
func (s *ChunkStore) append(rec dataRecord) {
	if rec.token != s.token+1 {
		s.w.Fail("token %d follows %d", rec.token, s.token)
	}
	s.token = rec.token
	for _, id := range rec.removed {
		s.going[id]++
	}
	if rec.seal != nil {
		s.coming[rec.seal.info.Header.ID]++
	}
	s.disk.Append(rec, func() {
		for _, id := range rec.removed {
			s.going[id]--
		}
		if rec.seal != nil {
			s.coming[rec.seal.info.Header.ID]--
		}
		s.hooks.After(0, data.Durable{Token: rec.token})
	})
}

func (s *ChunkStore) reserve(e data.Reserve) data.Reserved {
	id := e.Header.ID
	ev := data.Reserved{Chunk: id}
	held, sealed := s.sealed[id]
	switch {
	case sealed:
		ev.Existing, ev.Err = &held.info, &chain.Refusal{Kind: chain.RefusedInvalid}
	case s.open[id] != nil || s.coming[id] > 0:
		ev.Err = &chain.Refusal{Kind: chain.RefusedInvalid}
	case s.full:
		ev.Err = &chain.Refusal{Kind: chain.RefusedFull}
	default:
		s.open[id] = &dataOpen{hdr: e.Header}
	}
	return ev
}

func (s *ChunkStore) write(e data.WriteFrame) {
	o := s.open[e.Chunk]
	if o == nil || len(o.bytes) != int(e.Offset) || len(o.bytes)+len(e.Bytes) > int(o.hdr.Size) {
		s.w.Fail("%s: frame of %s at unexpected offset %d", s.name, e.Chunk, e.Offset)
		return
	}
	o.bytes = append(o.bytes, e.Bytes...)
	if len(o.bytes) == int(o.hdr.Size) {
		s.hooks.After(0, data.Computed{Chunk: e.Chunk, Sums: Sums(o.bytes)})
	}
}

func (s *ChunkStore) seal(e data.PersistSeal) {
	o := s.open[e.Header.ID]
	if o == nil || o.hdr != e.Header || len(o.bytes) != int(e.Header.Size) || !slices.Equal(Sums(o.bytes), e.Sums) {
		s.w.Fail("%s seals %s, but its bytes were not written", s.name, e.Header.ID)
		return
	}
	delete(s.open, e.Header.ID)
	s.contents++
	info := data.Chunk{Header: e.Header, Sums: e.Sums, Content: data.ContentID{Extent: [3]uint64{s.contents}}}
	s.append(dataRecord{token: e.Token, seal: &dataSealed{info, o.bytes}})
}

// clone usually responds before the record is durable, but sometimes afterwards.
func (s *ChunkStore) clone(e data.MakeClone) {
	old, ok := s.sealed[e.Old]
	ev := data.Cloned{Token: e.Token}
	_, exists := s.sealed[e.Header.ID]
	switch {
	case !ok || s.going[e.Old] > 0:
		ev.Err = &chain.Refusal{Kind: chain.RefusedGone}
	case exists || s.coming[e.Header.ID] > 0 || s.open[e.Header.ID] != nil || int(e.Offset+e.Header.Size) > len(old.bytes):
		ev.Err = &chain.Refusal{Kind: chain.RefusedInvalid}
	}
	if s.w.Chance(0.1) {
		s.hooks.After(s.w.Between(0, 5*chain.Millisecond), ev)
	} else {
		s.hooks.After(0, ev)
	}
	if ev.Err != nil {
		s.token = e.Token
		return
	}
	b := bytes.Clone(old.bytes[e.Offset : e.Offset+e.Header.Size])
	info := data.Chunk{Header: e.Header, Sums: Sums(b), Content: old.info.Content, Offset: old.info.Offset + e.Offset}
	s.append(dataRecord{token: e.Token, seal: &dataSealed{info, b}})
}

// List returns a page of the durable chunks.
func (s *ChunkStore) List(e data.List) data.Listed {
	if e.Digests {
		return data.Listed{ID: e.ID, Digests: s.digests()}
	}
	var all []data.Chunk
	for id, c := range s.sealed {
		if id.Compare(e.After) > 0 {
			all = append(all, c.info)
		}
	}
	slices.SortFunc(all, func(a, b data.Chunk) int { return a.Header.ID.Compare(b.Header.ID) })
	return data.Listed{ID: e.ID, Chunks: all[:min(len(all), e.Max)], More: len(all) > e.Max}
}

func (s *ChunkStore) digests() *data.Digests {
	byRange := map[data.Range]data.Digest{}
	for _, c := range s.sealed {
		d := data.DigestOf(&c.info.Header, c.info.Sums, 0, c.info.Content != data.ContentID{})
		sum := byRange[d.Range]
		byRange[d.Range] = data.Digest{
			Range: d.Range, Chunks: sum.Chunks + d.Chunks, Clones: sum.Clones + d.Clones,
			Headers: sum.Headers + d.Headers, Contents: sum.Contents + d.Contents,
		}
	}
	return &data.Digests{Ranges: slices.SortedFunc(maps.Values(byRange), func(a, b data.Digest) int { return cmp.Compare(a.Range, b.Range) })}
}

// listInDiskOrder returns the next page of a pass. A pass has all chunks that were ever sealed, so that many of them are out of
// date. Some passes end early.
func (s *ChunkStore) listInDiskOrder(e data.ListInDiskOrder) data.Listed {
	records := s.disk.Records()
	page := data.Listed{ID: e.ID, Reached: min(e.From, uint64(len(records)))}
	for size := int(s.w.Between(0, 8)); int(page.Reached) < len(records) && len(page.Chunks) < size; page.Reached++ {
		if c := records[page.Reached].seal; c != nil {
			page.Chunks = append(page.Chunks, c.info)
		}
	}
	page.More = int(page.Reached) < len(records) && !s.w.Chance(0.05)
	return page
}

func (s *ChunkStore) read(e data.ReadChunk) data.ChunkRead {
	c, ok := s.sealed[e.Chunk]
	if !ok {
		return data.ChunkRead{ID: e.ID, Err: &chain.Refusal{Kind: chain.RefusedGone}}
	}
	if e.NoBytes {
		return data.ChunkRead{ID: e.ID, Chunk: c.info}
	}
	if e.ID%4 == 0 { // like an older release
		return data.ChunkRead{ID: e.ID, Chunk: c.info, Bytes: c.bytes}
	}
	from, until := e.Span(c.info.Header.Size)
	return data.ChunkRead{ID: e.ID, Chunk: c.info, Offset: from, Bytes: c.bytes[from:until]}
}

// Crash keeps what is on disk and reads it again.
func (s *ChunkStore) Crash() {
	s.disk.Crash()
	s.boot()
	s.sealed, s.quarantined = map[chain.ChunkID]dataSealed{}, map[chain.ChunkID]dataSealed{}
	for _, rec := range s.disk.Records() {
		s.apply(rec)
	}
}

package gc

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/tablet"
	"catena/chain/transport/retry"
	"catena/objectd/disksort"
)

// A scan lists chunks by id, but their owners have their rows in the order of keys. Asking in the order of the list would take a seek
// for each chunk. So the scan sorts a batch of chunks by key, and asks once for all shards of an object. All chains advance together,
// so that a batch has the objects of one period.

const (
	// listPage is the number of chunks that are listed together, and the most in one query.
	listPage = 1000
	// maxBatchBytes limits a batch, and so its scratch file. It holds about 30 million objects with four shards each.
	maxBatchBytes = 16 << 30
	// maxErrors is the number of errors that a scan reports.
	maxErrors = 10
	// After each scanStep of work, a scan rests for scanRest times as long, to leave the disks to clients.
	scanStep, scanRest = time.Second, 3
)

// asker asks the owner of an object which of the given chunks are orphans.
type asker func(ctx context.Context, object objectKey, ask tablet.AskUnreferenced) (tablet.Result, error)

// objectKey identifies the object that a chunk was written for.
type objectKey struct {
	bucket chain.BucketID
	key    string
}

// scan is one search for orphans.
type scan struct {
	w *Worker
	// isCandidate is called after the chunk was listed, because InUse.OldestStamp covers only chunks written before the call.
	isCandidate func(*data.Header) bool
	ask         asker
	// cursors has the last listed id of each chain with further chunks.
	cursors map[chain.ChainID]chain.ChunkID
	// group has the chunks of one object that wait for their query.
	group    []listedChunk
	restedAt time.Time
	removed  int
	errs     []error
}

// listedChunk is a chunk on one chain.
type listedChunk struct {
	data.Header
	on chain.ChainID
}

// scan removes the candidates after an id that the tablets confirm as orphans.
func (w *Worker) scan(ctx context.Context, after chain.ChunkID, isCandidate func(*data.Header) bool, ask asker) (removed int, err error) {
	if w.cfg.Lister == nil {
		return 0, nil
	}
	s := &scan{w: w, isCandidate: isCandidate, ask: ask, cursors: map[chain.ChainID]chain.ChunkID{}, restedAt: time.Now()}
	for _, c := range w.cfg.DataChains() {
		s.cursors[c] = after
	}
	for len(s.cursors) > 0 && err == nil {
		err = s.checkBatch(ctx)
	}
	return s.removed, errors.Join(append(s.errs, err)...)
}

// checkBatch checks the next chunks. These are as many as fit in half of the room for a scratch file, or else in memory.
func (s *scan) checkBatch(ctx context.Context) error {
	cfg, limit := s.w.cfg.Sort(), int64(disksort.DefaultMemory*3/4)
	for cfg.FS != nil && limit < maxBatchBytes && (cfg.HasRoom == nil || cfg.HasRoom(4*limit)) {
		limit = min(2*limit, maxBatchBytes)
	}
	begin := s.cursors
	err := disksort.Each(cfg, func(add func([]byte)) error {
		s.cursors = maps.Clone(begin) // the sort may list the batch again
		for size := int64(0); size < limit && len(s.cursors) > 0 && ctx.Err() == nil; s.rest(ctx) {
			size += s.listNext(ctx, add)
		}
		return ctx.Err()
	}, func(record []byte) error {
		c := decodeListed(record)
		if n := len(s.group); n == listPage || n > 0 && (s.group[0].Bucket != c.Bucket || s.group[0].Key != c.Key) {
			s.checkGroup(ctx)
		}
		s.group = append(s.group, c)
		return ctx.Err()
	})
	if err == nil && len(s.group) > 0 {
		s.checkGroup(ctx)
	}
	return err
}

// listNext lists a page of the chain that is furthest behind, and returns the size of its candidates. A chain that fails leaves the scan.
func (s *scan) listNext(ctx context.Context, add func([]byte)) (size int64) {
	c := slices.MinFunc(slices.Sorted(maps.Keys(s.cursors)), func(a, b chain.ChainID) int { return s.cursors[a].Compare(s.cursors[b]) })
	page, more, err := s.w.cfg.Lister.ListChunks(ctx, c, s.cursors[c], listPage)
	if err != nil {
		s.fail(fmt.Errorf("gc: orphans of chain %d: %w", c, err))
		page = nil
	}
	if more && len(page) > 0 {
		s.cursors[c] = page[len(page)-1].ID
	} else {
		delete(s.cursors, c)
	}
	var record []byte
	for _, h := range page {
		if !h.Bucket.IsZero() && s.isCandidate(&h) {
			record = appendListed(record[:0], listedChunk{h, c})
			add(record)
			size += int64(len(record))
		}
	}
	return size
}

// checkGroup asks the owner of the group which of its chunks are unreferenced, and removes those.
func (s *scan) checkGroup(ctx context.Context) {
	defer s.rest(ctx)
	group := s.group
	s.group = nil
	q := tablet.AskUnreferenced{}
	for _, c := range group {
		q.Chunks = append(q.Chunks, c.ID)
		q.Stamp = max(q.Stamp, c.Stamp)
	}
	q.Chunks = slices.Compact(q.Chunks)
	object := objectKey{group[0].Bucket, group[0].Key}
	res, err := s.ask(ctx, object, q)
	if err != nil {
		s.w.m.failures.Inc()
		s.fail(fmt.Errorf("gc: orphans of bucket %s: %w", object.bucket, err))
		return
	}
	orphans := map[chain.ChainID][]listedChunk{}
	for _, c := range group {
		if slices.Contains(res.Unreferenced, c.ID) {
			orphans[c.on] = append(orphans[c.on], c)
		}
	}
	for _, on := range slices.Sorted(maps.Keys(orphans)) {
		s.remove(ctx, on, orphans[on])
	}
}

func (s *scan) remove(ctx context.Context, on chain.ChainID, orphans []listedChunk) {
	var ids []chain.ChunkID
	var size, stamp int64
	for _, c := range orphans {
		ids, size, stamp = append(ids, c.ID), size+int64(c.Size), max(stamp, c.Stamp)
	}
	w := s.w
	if err := w.removeChunks(ctx, on, ids); err != nil {
		w.m.failures.Inc()
		s.fail(fmt.Errorf("gc: orphans of chain %d: %w", on, err))
		return
	}
	s.removed += len(ids)
	w.room.noteFreeing(w.cfg.Now(), size)
	w.m.orphans.Add(float64(len(ids)))
	w.cfg.Logger.InfoContext(ctx, "orphans removed", "chain", on, "bucket", orphans[0].Bucket, "chunks", len(ids), "stamp", time.UnixMilli(stamp).UTC())
}

func (s *scan) fail(err error) {
	if len(s.errs) < maxErrors {
		s.errs = append(s.errs, err)
	}
}

// rest pauses after each scanStep. A call that has timed out must not make the pause longer.
func (s *scan) rest(ctx context.Context) {
	if time.Since(s.restedAt) < scanStep {
		return
	}
	retry.Pause(ctx, scanRest*scanStep)
	s.restedAt = time.Now()
}

// listedTailBytes is the size of the fields of a record that follow its bucket and its key.
const listedTailBytes = 20 + 8 + 8 + 4

func appendListed(b []byte, c listedChunk) []byte {
	b = append(append(b, c.Bucket[:]...), c.Key...)
	b = binary.BigEndian.AppendUint32(append(b, c.ID.Blob[:]...), c.ID.Ordinal)
	b = binary.BigEndian.AppendUint64(b, uint64(c.on))
	b = binary.BigEndian.AppendUint64(b, uint64(c.Stamp))
	return binary.BigEndian.AppendUint32(b, c.Size)
}

func decodeListed(b []byte) (c listedChunk) {
	owner, tail := b[:len(b)-listedTailBytes], b[len(b)-listedTailBytes:]
	c.Key = string(owner[copy(c.Bucket[:], owner):])
	c.ID = chain.ChunkID{Blob: chain.BlobID(tail), Ordinal: binary.BigEndian.Uint32(tail[16:])}
	c.on = chain.ChainID(binary.BigEndian.Uint64(tail[20:]))
	c.Stamp = int64(binary.BigEndian.Uint64(tail[28:]))
	c.Size = binary.BigEndian.Uint32(tail[36:])
	return c
}

package cluster

import (
	"context"
	"slices"
	"sync"

	"catena/s3api/objects"
)

// maxMissingLogged is the number of objects that missing remembers as logged.
const maxMissingLogged = 10_000

// missing counts the reads of objects whose data has no intact copy. It logs each of these objects once, so that the log
// names all of them, but clients cannot fill it.
type missing struct {
	mu     sync.Mutex
	reads  uint64
	logged map[string]bool
}

// add counts a read, and reports whether the object has to be logged.
func (m *missing) add(bucket, key string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.reads++
	name := bucket + "/" + key
	if m.logged[name] {
		return false
	}
	if m.logged == nil || len(m.logged) == maxMissingLogged {
		m.logged = map[string]bool{}
	}
	m.logged[name] = true
	return true
}

// MissingReads returns how many reads have failed because data of their object has no intact copy.
func (c *Cluster) MissingReads() uint64 {
	c.missing.mu.Lock()
	defer c.missing.mu.Unlock()
	return c.missing.reads
}

// dataMissing returns the error of a read whose row refers to data without an intact copy.
func (r *request) dataMissing(cause error) error {
	if r.c.missing.add(r.bucket, r.key) {
		r.c.cfg.Logger.Error("object data missing", "bucket", r.bucket, "key", r.key, "err", cause)
	}
	return r.fail(objects.KindDamaged, "", cause)
}

// probeDamaged reads the parts of a range that the tail has marked as damaged. Once a response has begun, it can only break
// off. The reads decide, so a stale mark does no harm.
func (o *object) probeDamaged(ctx context.Context, off, n int64) error {
	if len(o.row.Damaged) == 0 {
		return nil
	}
	var damage error
	_ = o.eachPlace(ctx, off, func(p Place) bool { // the read itself handles other errors
		if slices.Contains(o.row.Damaged, p.Extent.Chunk) {
			damage = o.probePlace(ctx, &p, max(off-p.Offset, 0), min(off+n-p.Offset, p.Size))
		}
		return damage == nil && p.Offset+p.Size < off+n
	})
	return damage
}

// probePlace reads and discards a range of a chunk.
func (o *object) probePlace(ctx context.Context, p *Place, from, to int64) error {
	rd := &reader{o: o, pos: p.Offset + from, left: to - from}
	rd.content = contentOf(o.req, o.ref, o.row, rd.pos)
	for rd.left > 0 {
		piece := rd.fetch(ctx, 0)
		err := piece.err
		if rd.release(&piece); err != nil {
			return err
		}
	}
	return nil
}

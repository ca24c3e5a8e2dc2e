package cluster

import (
	"context"
	"math"
	"slices"
	"sync"
	"time"

	"catena/chain"
	"catena/chain/tablet"
	"catena/s3api/objects"
)

// maxMissingLogged is the number of objects that missing remembers as logged.
const maxMissingLogged = 10_000

// missing counts the reads of objects whose data has no intact copy. It logs each of these objects once, so that the log
// names all of them, but clients cannot fill it.
type missing struct {
	mu sync.Mutex
	// reads includes repaired, which counts those whose objects have been repaired since.
	reads, repaired uint64
	logged          map[ObjectName]failedReads
}

// ObjectName names a key in a bucket.
type ObjectName struct{ Bucket, Key string }

type failedReads struct {
	count uint64
	last  time.Time
}

// add counts a read, and reports whether the object has to be logged.
func (m *missing) add(name ObjectName) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.reads++
	count := m.logged[name].count
	if m.logged == nil || count == 0 && len(m.logged) == maxMissingLogged {
		m.logged = map[ObjectName]failedReads{}
	}
	m.logged[name] = failedReads{count: count + 1, last: time.Now()}
	return count == 0
}

// ForgetFailedReads records that an object has been repaired.
func (c *Cluster) ForgetFailedReads(name ObjectName) {
	m := &c.missing
	m.mu.Lock()
	defer m.mu.Unlock()
	m.repaired += m.logged[name].count
	delete(m.logged, name)
}

// UnrepairedReads is like MissingReads, without the reads of the objects that have been repaired since. It also returns up to
// limit objects whose reads have failed within the last minute.
func (c *Cluster) UnrepairedReads(limit int) (reads uint64, recent []ObjectName) {
	c.missing.mu.Lock()
	defer c.missing.mu.Unlock()
	for name, failed := range c.missing.logged {
		if len(recent) < limit && time.Since(failed.last) < time.Minute {
			recent = append(recent, name)
		}
	}
	return c.missing.reads - c.missing.repaired, recent
}

// MissingReads returns how many reads have failed because data of their object has no intact copy.
func (c *Cluster) MissingReads() uint64 {
	c.missing.mu.Lock()
	defer c.missing.mu.Unlock()
	return c.missing.reads
}

// dataMissing returns the error of a read whose row refers to data without an intact copy.
func (r *request) dataMissing(cause error) error {
	r.countMissing(cause)
	return r.fail(objects.KindDamaged, "", cause)
}

func (r *request) countMissing(cause error) {
	if !r.foundDamage.Swap(true) && r.c.missing.add(ObjectName{r.bucket, r.key}) {
		r.c.cfg.Logger.Error("object data missing", "bucket", r.bucket, "key", r.key, "err", cause)
	}
}

// loadBytes completes a row that lacks its bytes. That usually fails, but the damage may have been repaired, or have been that of
// an earlier revision.
func (o *object) loadBytes(ctx context.Context) error {
	if !o.lacksBytes {
		return nil
	}
	row, ref, err := o.req.object(ctx, tablet.AskObject{Bytes: true})
	if err != nil {
		return err
	}
	if ref.id != o.ref.id || row.Object.Rev != o.row.Object.Rev {
		return o.req.fail(objects.KindUnavailable, "", errReplaced)
	}
	o.row, o.lacksBytes = row, false
	return o.openLateKeys(ctx)
}

// probeDamaged reads the parts of a range that the tail has marked as damaged, or whose group lacks too many positions. Once a response
// has begun, it can only break off. The reads decide, so a stale mark or map does no harm.
func (o *object) probeDamaged(ctx context.Context, off, n int64) error {
	var unreadable []chain.ChainID
	if coder := o.req.c.cfg.Coder; coder != nil {
		unreadable = coder.UnreadableGroups()
	}
	if len(o.row.Damaged) == 0 && len(unreadable) == 0 {
		return nil
	}
	var damage error
	_ = o.eachPlace(ctx, off, func(p Place) bool { // the read itself handles other errors
		if slices.Contains(o.row.Damaged, p.Extent.Chunk) || slices.Contains(unreadable, p.Extent.Chain) {
			damage = o.probePlace(ctx, &p, max(off-p.Offset, 0), min(off+n-p.Offset, p.Size))
		}
		if damage != nil && objects.KindOf(damage) == objects.KindUnavailable && slices.Contains(unreadable, p.Extent.Chain) {
			damage = o.req.fail(objects.KindUnavailable, "too many stores with shards of this object are missing; see `catena status`", damage)
		}
		return damage == nil && p.Offset+p.Size < off+n
	})
	return damage
}

// probePlace reads and discards a range of a chunk.
func (o *object) probePlace(ctx context.Context, p *Place, from, to int64) error {
	rd := &reader{o: o, ctx: ctx, pos: p.Offset + from, end: p.Offset + to, perMiB: math.MaxInt64} // as a slow client, it reads nothing ahead
	rd.content = partsOf(o.req, o.ref, o.row, rd.pos)
	defer rd.release(&rd.last)
	for rd.pos < rd.end {
		if err := rd.nextPiece(); err != nil {
			return err
		}
	}
	return nil
}

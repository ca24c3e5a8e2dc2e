package cluster

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"catena/chain"
	"catena/chain/tablet"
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
	r.countMissing(cause)
	return r.fail(objects.KindDamaged, "", cause)
}

func (r *request) countMissing(cause error) {
	if !r.foundDamage.Swap(true) && r.c.missing.add(r.bucket, r.key) {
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
	rd := &reader{o: o, pos: p.Offset + from, left: to - from}
	rd.content = partsOf(o.req, o.ref, o.row, rd.pos)
	for rd.left > 0 {
		piece := rd.fetch(ctx, 0)
		err := piece.err
		if rd.release(&piece); err != nil {
			return err
		}
	}
	return nil
}

// probePart reads a part that the tail has marked as damaged. Damage makes the part invalid, because the client may still have
// the data. If the part is so large that it has a manifest, the mark alone decides.
func (r *request) probePart(ctx context.Context, p *tablet.Part) error {
	invalid := r.fail(objects.KindInvalidPart, fmt.Sprintf("part %d is damaged; upload it again", p.Number), nil)
	if p.Layout.Kind != tablet.LayoutExtents {
		return invalid
	}
	content, mem := extentContent{c: r.c, extents: p.Layout.Extents}, buffer{from: &r.c.buffers}
	defer mem.release()
	for left := p.Layout.StoredSize(p.Size); left > 0; {
		b, err := content.read(ctx, smallPiece, &mem) // small, because this memory is not charged
		if chain.IsRefusal(err, chain.RefusedDamaged) || chain.IsRefusal(err, chain.RefusedGone) {
			return invalid
		}
		if err != nil {
			return r.readError(err)
		}
		left -= int64(len(b))
	}
	return nil
}

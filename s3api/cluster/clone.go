package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/tablet"
	"catena/s3api/objects"
	"catena/s3api/stage"
)

// fragment is a piece of the source of a copy: either an extent to clone, or inline bytes.
type fragment struct {
	extent tablet.Extent
	bytes  []byte
	// isPartial is set if extent is only a part of the source's.
	isPartial bool
}

func (f *fragment) size() int64 {
	if f.bytes != nil {
		return int64(len(f.bytes))
	}
	return int64(f.extent.Length)
}

// fragments returns the pieces of a range in order. It may stop when it has found more than most.
// It reads only the parts that contain the range: an object can have 10,000 of them.
func (s *source) fragments(ctx context.Context, off, n int64, most int) (all []fragment, err error) {
	walk := partsOf(s.r, s.ref, s.row, off)
	for n > 0 && len(all) <= most {
		part, skip, err := walk.part(ctx)
		if err != nil {
			return nil, err
		}
		take := min(part.Part.Size-skip, n)
		all = append(all, cut(blobFragments(part), skip, take)...)
		walk.advance(take)
		n -= take
	}
	return all, nil
}

// blobFragments returns the stored bytes of a blob.
func blobFragments(b *tablet.PartResult) (all []fragment) {
	if b.Part.Layout.Kind == tablet.LayoutInline {
		return []fragment{{bytes: b.Bytes}}
	}
	for _, e := range b.Extents {
		all = append(all, fragment{extent: e})
	}
	return all
}

// cut returns the fragments of the bytes [off, off+n).
func cut(all []fragment, off, n int64) (out []fragment) {
	for _, f := range all {
		size := f.size()
		if off >= size {
			off -= size
			continue
		}
		take := min(size-off, n)
		if take <= 0 {
			break
		}
		if f.bytes != nil {
			f.bytes = f.bytes[off : off+take]
		} else {
			f.extent.Offset += uint32(off)
			f.extent.Length, f.isPartial = uint32(take), take < size
		}
		out = append(out, f)
		off, n = 0, n-take
	}
	return out
}

// maxPieces is how many pieces of its source a copy of n bytes may clone. Without a limit, copies of
// copies could have pieces of one byte, and each costs as much as a whole chunk. Uploads have far fewer
// pieces, even after a copy in ranges that differ from their parts.
func (x *copier) maxPieces(n int64) int {
	const (
		inChunk  = 3 // such as a range of 8 MiB of an object with parts of 5 MiB
		perChunk = 8
	)
	size := int64(x.dst.c.cfg.ChunkSize)
	if n <= size {
		return inChunk
	}
	return int(min(n*perChunk/size, tablet.MaxExtents))
}

// copyRange creates a blob from a range of the source. It clones chunks, and writes bytes only if they
// fit inline, if there are too many pieces, if the range cuts a chunk, or if their code or their key forbids it (planClone). It sets
// the keys of parts. The caller has called awaitClones.
//
// A joiner cannot share overlapping parts of a chunk. With clones of these, a new disk could need any multiple of the
// space of the one that it replaces.
func (x *copier) copyRange(ctx context.Context, bucket chain.BucketID, off, n int64, parts []tablet.PartSize) (*blob, error) {
	defer x.src.turn.end()
	plan, err := x.planClone(ctx, off, n, parts)
	if err != nil {
		return nil, err
	}
	if plan != nil {
		switch b, err := x.clone(ctx, bucket, plan.frags, n); {
		case err == nil:
			b.describe(n, plan.ciphertext)
			if x.mayBeConverted(b, parts) {
				b.written = n // no quota limits the conversion, so the copy pays for it
			}
			for i := range parts {
				parts[i].Key = plan.partKeys[parts[i].Number]
			}
			return b, nil
		case !errors.Is(err, errCodedClone):
			return nil, err
		}
	}
	body, err := x.src.bytes(ctx, off, n)
	if err != nil {
		return nil, err
	}
	defer body.Close()
	return x.dst.store(ctx, bucket, body, n)
}

// mayClone reports whether clones of the fragments would suit a blob of the request, with these parts. Replicated ones also suit a
// coded blob while its bytes would have to be replicated anyway.
func (x *copier) mayClone(plan *clonePlan, size int64, parts []tablet.PartSize) bool {
	frags := plan.frags
	extents := make([]tablet.Extent, len(frags))
	for i := range frags {
		e := frags[i].extent
		if !e.Code.IsZero() && (e.Code != x.dst.code || size < x.dst.minCoded.Bytes() || !x.dst.c.cfg.Coder.CanClone(e)) {
			return false
		}
		extents[i] = tablet.Extent{Code: e.Code, Length: uint32(frags[i].size())}
	}
	return x.dst.conforms(plan.ciphertext, extents, parts) || !x.dst.c.cfg.Coder.CanCode(x.dst.code)
}

// mayBeConverted reports whether a cloned blob waits for conversion, or whether a lifecycle rule could convert it.
// The bucket's current rules do not matter, because the client can add one after the copy.
func (x *copier) mayBeConverted(b *blob, parts []tablet.PartSize) bool {
	coding := x.dst.c.cfg.Coding()
	isReplicated := x.dst.code.IsZero() || b.size < x.dst.minCoded.Bytes()
	mayTransition := isReplicated && b.size >= coding.MinCoded.Bytes() && coding.IsEnabled()
	return mayTransition || !x.dst.conforms(b.ciphertext, b.extents, parts)
}

// errCodedClone is the cause of a failed clone of a coded chunk. That needs all positions of its group, but a read needs only K. So
// the caller writes the bytes instead of retrying.
var errCodedClone = errors.New("cannot clone a coded chunk")

// clone creates the chunks of a new blob. The copy has a turn, unless it has few pieces.
func (x *copier) clone(ctx context.Context, bucket chain.BucketID, frags []fragment, size int64) (*blob, error) {
	stamp, err := x.dst.stamp(ctx, bucket)
	if err != nil {
		return nil, err
	}
	id, err := x.dst.c.ids.newBlobID()
	if err != nil {
		return nil, x.dst.fail(objects.KindInternal, "", err)
	}
	h := &headers{blob: id, bucket: bucket, key: x.dst.key, stamp: stamp}
	b := &blob{id: id, size: size, stamp: stamp}
	for i := range frags {
		b.written += int64(len(frags[i].bytes))
	}
	for len(frags) > 0 && err == nil {
		n := min(len(frags), turnClones)
		var clones []tablet.Extent
		clones, err = x.cloneFragments(ctx, h, frags[:n])
		b.extents = append(b.extents, clones...)
		if frags = frags[n:]; len(frags) > 0 && err == nil {
			err = x.src.turn.begin(ctx, objects.CloneChunks)
		}
	}
	if err != nil {
		x.dst.discard(ctx, b)
		return nil, x.src.r.readError(err)
	}
	return b, nil
}

// cloneFragments creates the chunks of fragments, several at a time. After an error, it returns those that
// it has created.
func (x *copier) cloneFragments(ctx context.Context, h *headers, frags []fragment) ([]tablet.Extent, error) {
	clones := make([]tablet.Extent, len(frags))
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	slots := make(chan struct{}, x.dst.c.cfg.CopyParallel)
	var wg sync.WaitGroup
	began := time.Now()
	for i := range frags {
		slots <- struct{}{}
		if ctx.Err() != nil {
			break
		}
		wg.Go(func() {
			defer func() { <-slots }()
			var err error
			if clones[i], err = x.cloneFragment(stage.Detach(ctx), h, &frags[i]); err != nil {
				cancel(err)
			}
		})
	}
	wg.Wait()
	stage.Record(ctx, stage.DataWrite, began)
	clones = slices.DeleteFunc(clones, func(e tablet.Extent) bool { return e.Length == 0 })
	return clones, context.Cause(ctx)
}

// cloneFragment creates the chunk of a fragment.
func (x *copier) cloneFragment(ctx context.Context, h *headers, f *fragment) (e tablet.Extent, err error) {
	ctx, cancel := context.WithTimeout(ctx, x.dst.c.cfg.WriteTimeout)
	defer cancel()
	if !f.extent.Code.IsZero() {
		if e, err = x.dst.c.chunks.Clone(ctx, f.extent, h.next(int(f.size()))); err != nil {
			return tablet.Extent{}, x.dst.fail(objects.KindUnavailable, "", fmt.Errorf("%w: %w", errCodedClone, err))
		}
		return e, nil
	}
	err = x.dst.c.retry(ctx, func() (err error) {
		e, err = x.tryClone(ctx, h.next(int(f.size())), f)
		return err
	})
	if chain.IsRefusal(err, chain.RefusedDamaged) || isRetryableDamage(err) {
		return tablet.Extent{}, err // clone attributes it to the source
	}
	if err != nil {
		return tablet.Extent{}, x.dst.writeError(ctx, err)
	}
	return e, nil
}

// tryClone makes one attempt to create the chunk of a fragment. A failed attempt may have created it nevertheless, so
// tryClone discards it then. It would otherwise keep its space for a day, and count for no quota.
func (x *copier) tryClone(ctx context.Context, h data.Header, f *fragment) (e tablet.Extent, err error) {
	var on chain.ChainID // zero while the chunk cannot exist
	defer func() {
		if err != nil && on != 0 && !chain.IsRefusal(err, chain.RefusedFull) && !chain.IsRefusal(err, chain.RefusedGone) {
			x.dst.discard(ctx, &blob{extents: []tablet.Extent{{Chain: on, Chunk: h.ID, Length: h.Size}}})
		}
	}()
	if f.bytes == nil {
		on = f.extent.Chain
		return x.dst.c.chunks.Clone(ctx, f.extent, h)
	}
	w, err := x.dst.c.create(ctx, h, nil)
	if err != nil {
		return tablet.Extent{}, err
	}
	defer w.Abort() // has no effect after Seal
	if err := w.Write(ctx, f.bytes); err != nil {
		return tablet.Extent{}, err
	}
	on = w.Chain()
	return w.Seal(ctx)
}

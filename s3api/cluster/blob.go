package cluster

import (
	"context"
	"errors"
	"io"
	"sync"
	"sync/atomic"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/tablet"
	"catena/s3api/objects"
	"catena/s3api/quota"
)

// headers creates the headers of a blob's chunks. Each has a new id.
type headers struct {
	blob   chain.BlobID
	bucket chain.BucketID
	key    string // of the row that owns the chunks
	stamp  int64
	used   atomic.Uint32 // number of ids
}

func (h *headers) next(size int) data.Header {
	return data.Header{
		ID:     chain.ChunkID{Blob: h.blob, Ordinal: h.used.Add(1) - 1},
		Bucket: h.bucket, Key: h.key, Stamp: h.stamp, Size: uint32(size),
	}
}

// blob is a stored body that no row refers to yet.
type blob struct {
	id      chain.BlobID
	size    int64 // of the plaintext
	stamp   int64 // 0 if there are no chunks
	bytes   []byte
	extents []tablet.Extent
	// written is the number of bytes in chunks that are not clones.
	written int64
	// ciphertext is nil unless the stored bytes are encrypted.
	ciphertext *tablet.Ciphertext
}

// layout returns the layout for the row, and the manifest if one is needed. parts are the parts
// to record for an object that keeps its parts.
func (b *blob) layout(parts []tablet.PartSize) (tablet.Layout, *tablet.Manifest) {
	manifest := &tablet.Manifest{Extents: b.extents}
	if len(parts) > tablet.MaxRowParts {
		manifest.Parts = parts
	}
	switch {
	case b.size == 0:
		return tablet.Layout{}, nil
	case len(b.extents) == 0:
		return tablet.Layout{Kind: tablet.LayoutInline, Blob: b.id, Ciphertext: b.ciphertext}, nil
	case len(b.extents) <= tablet.MaxRowExtents && manifest.Parts == nil:
		return tablet.Layout{Kind: tablet.LayoutExtents, Extents: b.extents, Ciphertext: b.ciphertext}, nil
	}
	return tablet.Layout{Kind: tablet.LayoutManifest, Blob: b.id, Ciphertext: b.ciphertext}, manifest
}

// budget limits the bytes held in memory by all requests.
type budget struct {
	mu   sync.Mutex
	free int64
}

func (b *budget) take(n int64) bool { return b.takeAbove(n, 0) }

// takeAbove takes n bytes if at least reserve bytes stay free.
func (b *budget) takeAbove(n, reserve int64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.free-n < reserve {
		return false
	}
	b.free -= n
	return true
}

func (b *budget) give(n int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.free += n
}

func (b *budget) left() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.free
}

var (
	errBodySize = errors.New("body size differs from the announced size")
	errNotHeld  = errors.New("chunk failed and its bytes are not held for a retry")
)

// storeAsIs is like store for bytes that have their stored form already. For ciphertext, the caller must call blob.describe.
func (r *request) storeAsIs(ctx context.Context, bucket chain.BucketID, body io.Reader, size int64, form storedForm) (*blob, error) {
	id, err := r.c.ids.newBlobID()
	if err != nil {
		return nil, r.fail(objects.KindInternal, "", err)
	}
	inline, release := form.storedSize(int64(r.c.cfg.Inline)), func(int64) {}
	if b, ok := body.(objects.Retainer); ok && (size < 0 || size > inline) {
		release = b.Retain()
	}
	switch {
	case size < 0:
		// Read one byte more than fits inline. If the body ends before that, it is complete.
		first := make([]byte, inline+1)
		n, err := io.ReadFull(body, first)
		if err == io.EOF || err == io.ErrUnexpectedEOF {
			return &blob{id: id, size: int64(n), bytes: first[:n]}, nil
		}
		if err != nil {
			return nil, err
		}
		body = &prefixedReader{first, body}
	case size <= inline:
		b := make([]byte, size)
		_, err := io.ReadFull(body, b)
		if err == io.EOF || err == io.ErrUnexpectedEOF {
			return nil, r.fail(objects.KindInternal, "", errBodySize)
		}
		if err == nil {
			err = r.atEnd(body)
		}
		if err != nil {
			return nil, err
		}
		return &blob{id: id, size: size, bytes: b}, nil
	}
	known := form.plainSize(max(size, 0))
	if err := quota.FromContext(ctx).Check(ctx, quota.Write{Size: known, Chunks: known}); err != nil {
		return nil, err
	}
	stamp, err := r.stamp(ctx, bucket) // only chunks need one
	if err != nil {
		return nil, err
	}
	w := &writer{
		r: r, ctx: ctx, headers: &headers{blob: id, bucket: bucket, key: r.key, stamp: stamp},
		slots: make(chan struct{}, r.c.cfg.Inflight), release: release, form: form,
	}
	if form == plaintext {
		body = &plainReader{from: body, r: r, ctx: ctx, bucket: bucket, checked: r.c.cfg.Now()}
	}
	return w.copy(body, size)
}

// atEnd checks that a body of known size ends here.
func (r *request) atEnd(body io.Reader) error {
	var b [1]byte
	switch n, err := io.ReadFull(body, b[:]); {
	case n > 0:
		return r.fail(objects.KindInternal, "", errBodySize)
	case err != io.EOF:
		return err
	}
	return nil
}

// prefixedReader returns bytes that have already been read, followed by the rest.
type prefixedReader struct {
	head []byte
	rest io.Reader
}

func (p *prefixedReader) Read(b []byte) (int, error) {
	if len(p.head) > 0 {
		n := copy(b, p.head)
		if p.head = p.head[n:]; len(p.head) == 0 {
			p.head = nil // an empty slice would keep the bytes alive
		}
		return n, nil
	}
	return p.rest.Read(b)
}

// writer writes a blob. The caller fills one chunk after the other, while earlier ones are being
// sealed or written again.
type writer struct {
	r       *request
	ctx     context.Context
	headers *headers
	form    storedForm
	slots   chan struct{}
	chunks  []*chunk
	wg      sync.WaitGroup
	// release must be called before bytes of the body are changed: see objects.Retainer.
	release func(end int64)
	// fast reports whether the client has sent the last frame at fastRate.
	fast bool
	// hasWaitedInVain is set once awaitMemory has given up.
	hasWaitedInVain bool
}

// chunk is a chunk that is being written.
type chunk struct {
	size   int
	used   int  // bytes of the body; the rest is zeros
	held   bool // frames has all bytes, so that a failed chunk can be written again
	frames [][]byte
	// memory has room for the whole chunk, and frames are parts of it. It is nil if the chunk is short or not held.
	memory  []byte
	buffer  buffer      // provides memory
	charged int64       // bytes of frames charged to Config.HoldBudget
	w       ChunkWriter // nil after a failure
	avoid   []chain.ChainID
	err     error // the last failure
	id      chain.ChunkID
	extent  tablet.Extent
	done    bool
	// isCoded is set while the chunk is meant to be coded.
	isCoded bool
	// orphans has the chunks of failed tries, which may have been sealed nevertheless. No command
	// will refer to them.
	orphans []tablet.Extent
}

// copy writes a body to chunks.
func (w *writer) copy(body io.Reader, size int64) (*blob, error) {
	var total int64
	var err error
	for err == nil && (size < 0 || total < size) {
		var n int
		if size >= 0 {
			n, err = w.writeSized(body, total, size)
		} else {
			n, err = w.writeUnsized(body, total)
		}
		total += int64(n)
	}
	if err == io.EOF {
		err = nil
	}
	if err == nil && size >= 0 {
		err = w.r.atEnd(body)
	}
	return w.finish(total, err)
}

// finish waits for all chunks. After an error of the caller or of a chunk, it discards all of
// them, because no command refers to them.
func (w *writer) finish(total int64, err error) (*blob, error) {
	end := beginDataWrite(w.ctx)
	w.wg.Wait()
	end()
	b := &blob{id: w.headers.blob, size: total, written: total, stamp: w.headers.stamp}
	orphans := &blob{}
	for _, k := range w.chunks {
		w.r.c.inflight.Add(-int64(k.size))
		orphans.extents = append(orphans.extents, k.orphans...)
		if err == nil && !k.done {
			err = w.r.writeError(w.ctx, k.err)
		}
		if k.done {
			b.extents = append(b.extents, k.extent)
		}
	}
	if err != nil {
		orphans.extents = append(orphans.extents, b.extents...)
	}
	w.r.discard(w.ctx, orphans)
	if err != nil {
		return nil, err
	}
	return b, nil
}

// commit sends the command whose row refers to a blob. If the command has no effect and never will,
// commit discards the blob. Otherwise repeated refused writes would fill the disks for a day. If that is
// unknown, a row may refer to the blob.
func (r *request) commit(ctx context.Context, ref bucketRef, b *blob, act tablet.Action) (tablet.Answer, error) {
	if err := r.c.limits.awaitOverwrite(ctx, ref.id, r.key, len(b.bytes)); err != nil {
		r.discard(ctx, b)
		return tablet.Answer{}, r.chainError(err, false)
	}
	_, isPart := act.(*tablet.PutPart)
	err := quota.FromContext(ctx).Charge(ctx, quota.Write{Size: b.size, Chunks: b.written, Inline: min(int64(len(b.bytes)), b.size), IsPart: isPart})
	if err != nil {
		r.discard(ctx, b)
		return tablet.Answer{}, err
	}
	a, err := r.command(ctx, ref, b.stamp, act)
	if a.Unused || err != nil && objects.KindOf(err) != objects.KindUnknown {
		r.discard(ctx, b)
		quota.FromContext(ctx).Refund()
	}
	return a, err
}

// discard removes the chunks of a blob to which no row refers or ever will.
func (r *request) discard(ctx context.Context, b *blob) {
	if len(b.extents) > 0 {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), r.c.cfg.CommandTimeout)
		defer cancel()
		r.c.chunks.Discard(ctx, b.extents)
	}
}

// writeError returns the error of a failed write. It is never KindUnknown: the state of a chunk
// may be unknown, but the request has had no visible effect.
func (r *request) writeError(ctx context.Context, err error) error {
	r.c.space.noteRefusal(ctx, err)
	e := r.chainError(err, false)
	if objects.KindOf(e) == objects.KindUnknown {
		return r.fail(objects.KindUnavailable, "", err)
	}
	return e
}

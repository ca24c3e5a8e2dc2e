package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"
	"time"

	"catena/chain"
	"catena/chain/tablet"
	"catena/s3api/objects"
	"catena/s3api/stage"
)

func errUnexpected(s tablet.Status) error { return fmt.Errorf("unexpected answer: %s", s) }

// Head implements objects.Backend.
func (c *Cluster) Head(ctx context.Context, bucket, key, version string) (objects.Info, error) {
	r := c.request("head", bucket, key)
	r.version = version
	defer r.reading.end()
	res, ref, err := r.object(ctx, tablet.AskObject{})
	if err == nil {
		err = r.openDigests(ctx, res.Object.Meta.Envelope)
	}
	if err != nil {
		return objects.Info{}, err
	}
	return r.infoOfRead(res, &ref), nil
}

// infoOfRead is like info for the result of a query.
func (r *request) infoOfRead(res *tablet.ObjectResult, ref *bucketRef) objects.Info {
	info := r.info(&res.Object)
	info.Replication, info.IsReplica = res.Replication, ref.migration.IsReplica()
	return info
}

// object returns the row of the request's version, whose content r.reading then protects.
func (r *request) object(ctx context.Context, ask tablet.AskObject) (*tablet.ObjectResult, bucketRef, error) {
	ask.Version, ask.Kept = r.version, r.kept
	r.reading.lookUp()
	res, ref, err := r.query(ctx, tablet.Query{Key: r.key, Ask: ask})
	switch {
	case err != nil:
		return nil, ref, err
	case res.Marker != nil:
		return nil, ref, r.markerError(res.Marker)
	case res.Status != tablet.StatusOK:
		return nil, ref, r.statusError(res.Status, objects.Condition{})
	case r.version != "" && res.Object.Object.VersionID != r.version: // from a tail of a release without versions
		return nil, ref, r.statusError(tablet.NotFound, objects.Condition{})
	}
	r.reading.found(&res.Object.Object.Layout)
	if ask.Bytes {
		r.holdContent(ref.id, &res.Object.Object.Layout)
	}
	m := &res.Object.Object.Meta
	guarded := objects.Meta{Owner: m.Owner, ACL: m.ACL, Tags: tagsOfRow(m.Tags), Encryption: encryptionOfRow(m)}
	return res.Object, ref, objects.GuardOf(ctx).CheckObject(ctx, r.bucket, r.key, guarded)
}

// Get implements objects.Backend.
func (c *Cluster) Get(ctx context.Context, bucket, key, version string) (objects.Object, error) {
	r := c.request("get", bucket, key)
	r.version = version
	res, ref, err := r.object(ctx, tablet.AskObject{Bytes: true})
	lacksBytes := objects.KindOf(err) == objects.KindDamaged
	if lacksBytes { // the request may need only the metadata
		res, ref, err = r.object(ctx, tablet.AskObject{})
	}
	if err == nil {
		err = r.openKeys(ctx, res.Object.Meta.Envelope, objects.CustomerKeyOf(ctx))
	}
	if err != nil {
		r.reading.end()
		return nil, err
	}
	return &object{req: r, ref: ref, row: res, lacksBytes: lacksBytes}, nil
}

// object is an object that is open for reading.
type object struct {
	req *request
	ref bucketRef
	row *tablet.ObjectResult
	// lacksBytes is set if row was read without AskObject.Bytes, because an inline body is damaged.
	lacksBytes bool
}

// Info implements objects.Object.
func (o *object) Info() objects.Info {
	return o.req.infoOfRead(o.row, &o.ref)
}

// Parts implements objects.Object.
func (o *object) Parts(ctx context.Context) (iter.Seq[objects.PartInfo], error) {
	row, keys := o.row, o.req.keys
	sizes, err := o.partSizes(ctx)
	if err != nil {
		return nil, err
	}
	return func(yield func(objects.PartInfo) bool) {
		for p := range sizes {
			if !yield(objects.PartInfo{Number: int(p.Number), Size: p.Size, Checksum: keys.partChecksum(&row.Object, &p)}) {
				return
			}
		}
	}, nil
}

func (o *object) partSizes(ctx context.Context) (iter.Seq[tablet.PartSize], error) {
	if o.lacksBytes && o.row.Object.Parts <= tablet.MaxRowParts {
		return slices.Values(o.row.Object.PartSizes), nil
	}
	if err := o.loadBytes(ctx); err != nil {
		return nil, err
	}
	list, err := o.req.partList(ctx, o.ref, o.row)
	return list.All(), err
}

// partList returns all parts of an object that r.reading protects.
func (r *request) partList(ctx context.Context, ref bucketRef, row *tablet.ObjectResult) (tablet.PartList, error) {
	list := row.Parts
	if l := &row.Object.Layout; l.Kind == tablet.LayoutUpload && row.Object.Parts > tablet.MaxRowParts {
		res, _, err := r.queryIn(ctx, ref, tablet.Query{Key: r.key, Ask: tablet.AskPartList{Upload: l.Upload}})
		switch {
		case err != nil:
			return tablet.PartList{}, err
		case res.PartList == nil:
			return tablet.PartList{}, r.fail(objects.KindUnavailable, "", errRowGone)
		}
		list = *res.PartList
	}
	if err := list.Check(&row.Object); err != nil { // the tail of an older release does not check
		return tablet.PartList{}, r.fail(objects.KindInternal, "", err)
	}
	return list, nil
}

// Close implements objects.Object.
func (o *object) Close() error {
	o.req.reading.end()
	return nil
}

// Range implements objects.Object. It reads the first piece, so that errors are known before a
// response is started.
func (o *object) Range(ctx context.Context, off, n int64) (io.ReadCloser, error) {
	if off < 0 || n < 0 || off > o.row.Object.Size-n {
		return nil, o.req.fail(objects.KindInvalidRange, "", nil)
	}
	if err := o.loadBytes(ctx); err != nil {
		return nil, err
	}
	if err := o.req.keys.usable(); err != nil {
		return nil, err
	}
	b, err := o.inlineBytes()
	if err != nil {
		return nil, err
	}
	if off+n <= int64(len(b)) {
		return inlineReader{bytes.NewBuffer(b[off : off+n])}, nil
	}
	if err := o.checkLost(ctx, off, n); err != nil {
		return nil, err
	}
	if err := o.probeDamaged(ctx, off, n); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	rd := &reader{o: o, ctx: ctx, cancel: cancel, pos: off, left: n, ahead: make(chan piece, 1)}
	rd.content = partsOf(o.req, o.ref, o.row, off)
	o.req.c.readers.Add(1)
	if n > 0 {
		if err := rd.advance(); err != nil {
			rd.Close()
			return nil, err
		}
	}
	return rd, nil
}

// inlineReader reads bytes that came with the row.
type inlineReader struct{ buf *bytes.Buffer }

func (r inlineReader) Read(p []byte) (int, error) { return r.buf.Read(p) }
func (inlineReader) Close() error                 { return nil }

// ImmutableBytes implements objects.InMemory.
func (r inlineReader) ImmutableBytes() []byte { return r.buf.Bytes() }

// ReadMemory returns how much of Config.ReadBudget is in use.
func (c *Cluster) ReadMemory() int64 { return c.cfg.ReadBudget - c.reads.left() }

// reader streams a range of an object in pieces.
//
// For a fast client it reads large pieces. Once the client has taken as much as a large piece, the
// reader also prefetches the next one. The first piece is shorter, so that a client that disconnects
// early causes little work. All these pieces are charged to Config.ReadBudget. If a client is slower
// than fastRate, or the budget is exhausted, the reader uses small pieces without prefetching. So a
// client that stops reading holds little memory.
//
// A whole coded chunk can take the place of a large piece: see nextWhole. The client gets it in portions of that size.
type reader struct {
	o       *object
	ctx     context.Context
	cancel  context.CancelFunc
	content *partContent
	// pos and left describe what has not been fetched yet. While a fetch is running, its
	// goroutine owns them and content.
	pos, left int64
	ahead     chan piece
	running   bool
	cur       []byte
	err       error
	isClosed  bool

	taken   int64     // what the caller has consumed
	last    piece     // the caller's piece, without the portions that it has got
	portion int       // the size of its last portion
	handed  time.Time // when the caller got that
	slow    bool      // the caller consumed its last portion at less than fastRate
}

type piece struct {
	bytes   []byte
	mem     buffer
	charged int64 // how much of the budget it uses
	err     error
}

const (
	// smallPiece is the size of the pieces for slow clients. It is also the size of the blocks
	// that stores verify.
	smallPiece = 64 << 10
	// firstPiece is the maximum size of the first piece. It exceeds what the kernel accepts for a
	// client that does not read, which is up to 290 KiB. So the second piece is read only for a
	// client that reads. A smaller first piece would save nothing, and cost more reads.
	firstPiece = 320 << 10
	// fastRate is the rate in bytes per second above which a client gets large pieces, and sends
	// large frames.
	fastRate = 1 << 20
)

// start fetches the next piece in the background if the client has taken enough and the budget
// allows it.
func (r *reader) start() {
	if r.running || r.left == 0 || r.taken < int64(r.o.req.c.cfg.ReadPiece) {
		return
	}
	charged := r.charge(true)
	if charged == 0 {
		return
	}
	r.running = true
	ctx := stage.Detach(r.ctx)
	go func() { r.ahead <- r.fetch(ctx, charged) }()
}

// charge charges a large piece to the budget and returns the charge. It returns 0 for a slow
// client, or if the budget is exhausted.
func (r *reader) charge(isPrefetch bool) int64 {
	if r.slow {
		return 0
	}
	c := r.o.req.c
	n := min(r.left, int64(c.cfg.ReadPiece))
	switch whole := r.content.nextWhole(r.left).size; {
	case whole > 0 && whole <= int64(c.cfg.ReadPiece):
		n = whole
	case r.taken == 0:
		n = min(n, firstPiece)
	case whole > 0 && c.chargeWhole(whole, isPrefetch):
		return whole
	case whole > 0 && isPrefetch:
		return 0 // the current piece makes room when it ends
	}
	n *= r.memoryPerByte()
	if !c.reads.take(n) {
		return 0
	}
	return n
}

// memoryPerByte accounts for the ciphertext, which a fetch may hold beside the plaintext.
func (r *reader) memoryPerByte() int64 {
	if r.o.req.keys != nil {
		return 2
	}
	return 1
}

// release releases the memory of a piece.
func (r *reader) release(p *piece) {
	p.mem.release()
	r.o.req.c.reads.give(p.charged)
	*p = piece{}
}

// advance moves on to the next portion, and starts to fetch the next piece.
func (r *reader) advance() error {
	r.slow = time.Since(r.handed) > time.Duration(r.portion)*time.Second/fastRate && r.portion > 0
	r.taken += int64(r.portion)
	r.portion = 0
	if len(r.last.bytes) == 0 {
		if err := r.nextPiece(); err != nil {
			return err
		}
	}
	r.portion = min(len(r.last.bytes), r.o.req.c.cfg.ReadPiece)
	r.cur, r.last.bytes = r.last.bytes[:r.portion], r.last.bytes[r.portion:]
	r.start()
	r.handed = time.Now()
	return nil
}

// nextPiece replaces the caller's piece.
func (r *reader) nextPiece() error {
	r.release(&r.last)
	switch {
	case r.running:
		began := time.Now()
		r.last = <-r.ahead
		stage.Record(r.ctx, stage.DataRead, began)
		r.running = false
	case r.left == 0:
		return io.EOF
	default:
		r.last = r.fetch(r.ctx, r.charge(false))
	}
	r.err = r.last.err
	return r.err
}

// fetch reads a piece of the charged size, or a small one if charged is 0.
func (r *reader) fetch(ctx context.Context, charged int64) piece {
	p := piece{charged: charged, mem: buffer{from: &r.o.req.c.buffers}}
	p.bytes, p.err = r.read(ctx, max(charged/r.memoryPerByte(), min(r.left, smallPiece, int64(r.o.req.c.cfg.ReadPiece))), &p.mem)
	if unused := charged - int64(max(len(p.bytes), p.mem.size())); unused > 0 {
		r.o.req.c.reads.give(unused)
		p.charged -= unused
	}
	return p
}

// read returns up to n of the next bytes.
func (r *reader) read(ctx context.Context, n int64, mem *buffer) ([]byte, error) {
	for range maxRereads {
		b, err := r.readOnce(ctx, n, mem)
		if err == nil {
			r.pos += int64(len(b))
			r.left -= int64(len(b))
			return b, nil
		}
		if !chain.IsRefusal(err, chain.RefusedGone) && !errors.Is(err, errRowGone) {
			return nil, r.o.req.readError(err)
		}
		if err := r.reread(ctx, err); err != nil {
			return nil, err
		}
	}
	return nil, r.o.req.fail(objects.KindUnavailable, "", errMoving)
}

// readOnce reads a whole chunk if that fits into n bytes, and otherwise a piece.
func (r *reader) readOnce(ctx context.Context, n int64, mem *buffer) ([]byte, error) {
	if whole := r.content.nextWhole(r.left); whole.size > 0 && whole.size <= n {
		return r.content.readWhole(ctx, whole, mem)
	}
	return r.content.read(ctx, min(n, r.left, int64(r.o.req.c.cfg.ReadPiece)), mem)
}

// maxRereads is how often a piece is looked up again because its row has changed.
const maxRereads = 3

var (
	errMoving   = errors.New("the object's data keeps moving")
	errRowGone  = errors.New("part row no longer exists")
	errReplaced = errors.New("the object was replaced while it was being read")
	errDangling = errors.New("row refers to data that no longer exists")
)

// reread reads the row again if its data was not found. If the same revision has another layout,
// reading continues at the same position. Another revision is another object, and reading fails
// so that the two are not mixed.
func (r *reader) reread(ctx context.Context, cause error) error {
	if r.o.ref.versioned { // the version may have become noncurrent
		r.o.req.version = r.o.row.Object.VersionID
	}
	row, ref, err := r.o.req.object(ctx, tablet.AskObject{Bytes: true})
	switch kind := objects.KindOf(err); {
	case kind == objects.KindNoSuchKey, kind == objects.KindNoSuchVersion, kind == objects.KindDeleteMarker,
		err == nil && row.Object.Rev != r.o.row.Object.Rev:
		return r.o.req.fail(objects.KindUnavailable, "", errors.Join(errReplaced, cause))
	case err != nil:
		return err
	case row.Object.LayoutGen == r.o.row.Object.LayoutGen:
		return r.o.req.dataMissing(errors.Join(errDangling, cause))
	}
	r.o.row, r.o.ref = row, ref
	r.content = partsOf(r.o.req, ref, row, r.pos)
	return r.o.openLateKeys(ctx)
}

// openLateKeys opens the keys of a version whose encryption began after it was opened.
func (o *object) openLateKeys(ctx context.Context) error {
	if o.req.keys != nil {
		return nil
	}
	return o.req.openKeys(ctx, o.row.Object.Meta.Envelope, nil)
}

func (r *request) readError(err error) error {
	var e *objects.Error
	if errors.As(err, &e) {
		return err
	}
	return r.chainError(err, false)
}

// Next returns the next bytes without copying them. The caller must not change them.
func (r *reader) Next() ([]byte, error) {
	for len(r.cur) == 0 {
		if r.err != nil {
			return nil, r.err
		}
		if err := r.advance(); err != nil {
			return nil, err
		}
	}
	b := r.cur
	r.cur = nil
	return b, nil
}

// Read implements io.Reader.
func (r *reader) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	b, err := r.Next()
	if err != nil {
		return 0, err
	}
	n := copy(p, b)
	r.cur = b[n:]
	return n, nil
}

// Close implements io.Closer. It waits for a running fetch.
func (r *reader) Close() error {
	if r.isClosed {
		return nil
	}
	r.isClosed = true
	r.o.req.c.readers.Add(-1)
	r.cancel()
	if r.running {
		p := <-r.ahead
		r.release(&p)
		r.running = false
	}
	r.release(&r.last)
	r.cur, r.err = nil, io.ErrClosedPipe
	return nil
}

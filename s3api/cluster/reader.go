package cluster

import (
	"context"
	"errors"
	"io"
	"slices"
	"time"

	"catena/chain"
	"catena/chain/tablet"
	"catena/s3api/objects"
	"catena/s3api/stage"
)

// reader streams a range of an object in pieces. readahead.go decides their sizes, and how many are read at once. The caller gets
// a piece in portions of at most Config.ReadPiece.
type reader struct {
	o      *object
	ctx    context.Context
	cancel context.CancelFunc
	// pos and end are the offsets in the object of the next piece for the caller, and of the end of the range.
	pos, end int64
	// ahead has the pieces from pos on that have been started. content is at their end.
	ahead    []*piece
	content  *partContent
	cur      []byte
	err      error
	isClosed bool

	taken   int64         // what the caller has consumed
	last    piece         // the caller's piece, without the portions that it has got
	portion int           // the size of its last portion
	handed  time.Time     // when the caller got that
	perMiB  time.Duration // how long the caller needs for a MiB, judged by its last portion
}

// piece is one read of a reader. Pieces do not depend on each other.
type piece struct {
	source  content // nil if the part could not be looked up
	size    int64
	charged int64 // how much of the budget it uses
	// done is closed when a read in the background has ended. Until then, its goroutine owns charged and the fields below.
	done  chan struct{}
	bytes []byte
	mem   buffer
	took  time.Duration
	err   error
}

// fetch reads a piece, and returns the part of its charge that it does not need.
func (r *reader) fetch(ctx context.Context, p *piece) {
	if p.source == nil {
		return
	}
	began := time.Now()
	p.mem.from = &r.o.req.c.buffers
	p.bytes, p.err = p.source.read(ctx, p.size, &p.mem)
	p.took = time.Since(began)
	if p.err == nil && int64(len(p.bytes)) != p.size { // the next piece would leave a gap
		p.err = io.ErrUnexpectedEOF
	}
	if unused := p.charged - int64(max(len(p.bytes), p.mem.size())); unused > 0 {
		r.o.req.c.reads.give(unused)
		p.charged -= unused
	}
}

// release releases the memory of a piece that is not being read.
func (r *reader) release(p *piece) {
	p.mem.release()
	r.o.req.c.reads.give(p.charged)
	p.bytes, p.charged = nil, 0
}

// dropAhead waits for the pieces that were started, and releases them.
func (r *reader) dropAhead() {
	for _, p := range r.ahead {
		<-p.done
		r.release(p)
	}
	r.ahead = nil
}

// advance moves on to the next portion, and reads ahead.
func (r *reader) advance() error {
	if r.portion > 0 {
		r.perMiB = time.Duration(float64(time.Since(r.handed)) * (1 << 20) / float64(r.portion))
	}
	r.taken += int64(r.portion)
	r.portion = 0
	if len(r.last.bytes) == 0 {
		if r.err = r.nextPiece(); r.err != nil {
			return r.err
		}
	}
	r.portion = min(len(r.last.bytes), r.o.req.c.cfg.ReadPiece)
	r.cur, r.last.bytes = r.last.bytes[:r.portion], r.last.bytes[r.portion:]
	r.readAhead()
	r.handed = time.Now()
	return nil
}

// nextPiece replaces the caller's piece.
func (r *reader) nextPiece() error {
	r.release(&r.last)
	if r.pos == r.end {
		return io.EOF
	}
	for range maxRereads {
		r.last = *r.awaitPiece()
		err := r.last.err
		if err == nil {
			r.pos += r.last.size
			return nil
		}
		r.release(&r.last)
		if !chain.IsRefusal(err, chain.RefusedGone) && !errors.Is(err, errRowGone) {
			return r.o.req.readError(err)
		}
		r.dropAhead()
		if err := r.reread(r.ctx, err); err != nil {
			return err
		}
	}
	return r.o.req.fail(objects.KindUnavailable, "", errMoving)
}

// awaitPiece returns the piece at pos once it has been read.
func (r *reader) awaitPiece() *piece {
	if len(r.ahead) == 0 {
		p := r.plan(false)
		r.readAhead()
		r.fetch(r.ctx, p)
		return p
	}
	p, began := r.ahead[0], time.Now()
	<-p.done
	stage.Record(r.ctx, stage.DataRead, began)
	r.ahead = slices.Delete(r.ahead, 0, 1)
	return p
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

// Close implements io.Closer. It waits for the pieces that are being read.
func (r *reader) Close() error {
	if r.isClosed {
		return nil
	}
	r.isClosed = true
	r.o.req.c.reads.readers.Add(-1)
	r.cancel()
	r.dropAhead()
	r.release(&r.last)
	r.cur, r.err = nil, io.ErrClosedPipe
	return nil
}

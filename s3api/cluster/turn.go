package cluster

import (
	"context"
	"io"

	"catena/s3api/objects"
	"catena/s3api/stage"
)

// turn is the present turn of a copy, if it has one. A copy has at most one turn, and none while it
// waits for the next. So copies cannot block each other.
type turn struct {
	wait    objects.Turn // nil if copies do not wait
	release func()       // nil if the copy has no turn
}

// begin waits for a new turn.
func (t *turn) begin(ctx context.Context, w objects.CopyWork) (err error) {
	t.end()
	if t.wait != nil {
		t.release, err = t.wait(ctx, w)
	}
	return err
}

// end ends the present turn, if any.
func (t *turn) end() {
	if t.release != nil {
		t.release()
		t.release = nil
	}
}

// yield lets other requests run between the steps of a long deletion.
func (r *request) yield(ctx context.Context) error {
	if err := objects.Yield(ctx); err != nil {
		return r.chainError(err, false)
	}
	return nil
}

// awaitClones waits until the copy may look up and clone the pieces of n bytes. Copies of at most one
// chunk do not wait, because they have few pieces (maxPieces).
func (s *source) awaitClones(ctx context.Context, n int64) error {
	if n <= int64(s.r.c.cfg.ChunkSize) {
		return nil
	}
	return s.turn.begin(ctx, objects.CloneChunks)
}

// A short copy must not wait for the end of a long one. So copies read and clone in turns.
const (
	// firstTurn is how much a copy reads in its first turn if it has waited for it. Clients copy parts of up to
	// 8 MiB by default, and these need no other turn.
	firstTurn = 8 << 20
	// laterTurn is the same for its other turns. It is shorter, so that a long copy delays others by less than a
	// short one does.
	laterTurn = 2 << 20
	// loneTurn is how much a copy reads in a turn that it has not waited for. Each turn starts without bytes that
	// were read ahead, and short ones would make a lone copy a tenth slower.
	loneTurn = 32 << 20
	// turnClones is how many pieces a copy clones in one turn.
	turnClones = 32
)

// bytes returns a reader for a range of the source. If the range is long, it reads in turns with
// other copies. It waits for the first turn at once, so that a waiting copy uses no memory for the
// bytes.
func (s *source) bytes(ctx context.Context, off, n int64) (io.ReadCloser, error) {
	s.turn.end()
	from := &object{req: s.r, ref: s.ref, row: s.row}
	if n <= smallPiece {
		return from.Range(ctx, off, n)
	}
	t := &turnReader{ctx: ctx, from: from, turn: &s.turn, off: off, left: n}
	if err := t.begin(firstTurn); err != nil {
		return nil, err
	}
	return t, nil
}

// turnReader reads a range of an object in turns. While it waits for one, it has no memory for the bytes.
type turnReader struct {
	ctx       context.Context
	from      *object
	turn      *turn
	off, left int64         // the range that is left for later turns
	body      io.ReadCloser // the range of the present turn; nil without a turn
}

// begin waits for a turn and opens its range, which has up to n bytes if the reader had to wait.
func (t *turnReader) begin(n int64) error {
	queued := stage.Queued(t.ctx)
	if err := t.turn.begin(t.ctx, objects.ReadSource); err != nil {
		return err
	}
	if stage.Queued(t.ctx) == queued {
		n = loneTurn
	}
	n = min(n, t.left)
	body, err := t.from.Range(t.ctx, t.off, n)
	if err != nil {
		t.turn.end()
		return err
	}
	t.body, t.off, t.left = body, t.off+n, t.left-n
	return nil
}

// Read implements io.Reader.
func (t *turnReader) Read(p []byte) (int, error) {
	for {
		if t.body != nil {
			if n, err := t.body.Read(p); err != io.EOF {
				return n, err
			}
			t.Close()
		}
		if t.left == 0 {
			return 0, io.EOF
		}
		if err := t.begin(laterTurn); err != nil {
			return 0, err
		}
	}
}

// Close implements io.Closer. It ends the present turn.
func (t *turnReader) Close() error {
	defer t.turn.end()
	if t.body == nil {
		return nil
	}
	body := t.body
	t.body = nil
	return body.Close()
}

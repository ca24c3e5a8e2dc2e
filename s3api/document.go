package s3api

import (
	"bufio"
	"bytes"
	"context"
	"io"
	"sync"

	"catena/s3api/edge"
	"catena/s3api/s3err"
)

// isEmptyDocument reports whether decoding failed because the body was empty.
func isEmptyDocument(err error) bool {
	return err != nil && s3err.From(err).Code == s3err.MissingRequestBodyError
}

// documents decodes the bodies of requests, and builds those of responses. It is safe for concurrent use.
type documents struct {
	// turns limits how many requests at once decode or build a document, parse or evaluate costly rules, or execute an IAM call.
	turns   *edge.Semaphore
	buffers sync.Pool // of *[]byte
}

// newDocuments lets documents use at most half of the processors, so that other requests are not delayed.
func newDocuments(processors int) *documents {
	n := max(1, processors/2)
	return &documents{turns: edge.NewSemaphore(n, n), buffers: sync.Pool{New: func() any { return new([]byte) }}}
}

// documentReader reads a body for a decoder. The decoder has a turn while it works, and none while it waits for the
// client. So a long document does not delay short ones.
type documentReader struct {
	ctx   context.Context
	req   *edge.Request
	turns *edge.Semaphore
	end   func() // nil without a turn
}

// Read implements io.Reader.
func (r *documentReader) Read(p []byte) (int, error) {
	r.endTurn()
	n, err := r.req.Body.Read(p)
	if n > 0 {
		var refused error
		if r.end, refused = r.turns.Acquire(r.ctx, r.req); refused != nil {
			return 0, s3err.New(s3err.SlowDown).WithCause(refused) // any other error would be MalformedXML
		}
	}
	return n, err
}

func (r *documentReader) endTurn() {
	if r.end != nil {
		r.end()
		r.end = nil
	}
}

// maxMalformedRest is how much more of a body is hashed after the decoder has refused it.
const maxMalformedRest = 128 << 10

// decodeBody decodes an XML body while it arrives. A body that was damaged in transit is a BadDigest, not MalformedXML,
// unless it continues for maxMalformedRest bytes after the decoder's error.
func decodeBody[T any](ctx context.Context, d *documents, req *edge.Request, decode func(io.Reader) (T, error)) (doc T, err error) {
	doc, err = decodeInTurns(&documentReader{ctx: ctx, req: req, turns: d.turns}, decode)
	if err != nil {
		if n, _ := io.CopyN(io.Discard, req.Body, maxMalformedRest); n == maxMalformedRest { // Finish reports read errors
			return doc, err
		}
	}
	if _, damaged := req.Body.Finish(); damaged != nil {
		return doc, damaged
	}
	return doc, err
}

// decodeDigested is decodeBody for operations that require a digest of their body.
func decodeDigested[T any](ctx context.Context, d *documents, req *edge.Request, decode func(io.Reader) (T, error)) (doc T, err error) {
	if !req.Body.IsVerified() {
		return doc, s3err.NewMessage(s3err.InvalidRequest, "Missing required header for this request: Content-MD5 OR x-amz-checksum-*")
	}
	return decodeBody(ctx, d, req, decode)
}

// maxPiece is how much of a document is decoded in one turn. That takes about as long as building a listing.
const maxPiece = 64 << 10

func decodeInTurns[T any](r *documentReader, decode func(io.Reader) (T, error)) (T, error) {
	defer r.endTurn()
	size := r.req.Body.Length()
	if size < 0 || size > maxPiece {
		size = maxPiece
	}
	return decode(bufio.NewReaderSize(r, int(size)))
}

// encodable is a document of a response.
type encodable interface{ AppendXML([]byte) []byte }

// entrySize is about the size of an entry of a listing, without its key.
const entrySize = 320

// listingXML returns a response with a listing of about size bytes. A short one is encoded at once, because that takes
// much less time than the turn of a long one. A long one is only encoded if there is memory to keep it.
func (d *documents) listingXML(ctx context.Context, req *edge.Request, doc encodable, size int) (*edge.Response, error) {
	if size <= maxPiece {
		return d.encode(doc), nil
	}
	if err := req.ReserveListing(int64(size)); err != nil {
		return nil, err
	}
	return d.largeXML(ctx, req, doc)
}

// largeXML returns a response with a document that can be large. It waits for a turn.
func (d *documents) largeXML(ctx context.Context, req *edge.Request, doc encodable) (*edge.Response, error) {
	end, err := d.turns.Acquire(ctx, req)
	if err != nil {
		return nil, err
	}
	defer end()
	return d.encode(doc), nil
}

// encode returns a response with a document. Building in a reused buffer and copying the result is cheaper than
// growing a new one.
func (d *documents) encode(doc encodable) *edge.Response {
	buf := d.buffers.Get().(*[]byte)
	defer d.buffers.Put(buf)
	*buf = doc.AppendXML((*buf)[:0])
	return edge.XML(200, bytes.Clone(*buf))
}

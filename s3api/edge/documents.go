package edge

import (
	"errors"
	"io"
	"time"

	"catena/s3api/route"
)

// XML documents are kept in memory as a whole: request bodies while they are decoded, and
// responses until the client has read them. A listing can take almost 2 MB, because escaping turns
// a byte of a key into up to 6.
//
// The size of a listing is only known once its rows have been read. Claiming the maximum until the
// client has read it would make small listings wait for slow clients. So the rows are read on a
// separate budget, where no client can delay others. Then the size is charged to the budget of unread
// documents. If it does not fit, the rows are discarded, and read again when there is room. Encoding
// takes much longer than reading, so it comes after that (Request.ReserveListing).
//
// Request bodies have a budget of their own. Otherwise a few clients that send large ones slowly would
// delay all listings. A request that holds memory for its body can wait for memory for its response, but
// never the other way round, so there is no deadlock. Completions have a separate budget, because unread responses
// to DeleteObjects can block that of the other bodies.
//
// The responses to DeleteObjects have a budget of their own too. Their size is only known afterwards, and the
// maximum is so large that two such requests would delay all listings.
const (
	// smallDocument is the size up to which documents are not charged.
	smallDocument = 64 << 10
	// escaped is how many bytes of XML a byte of a key can take.
	escaped = 6
	// largestKey is the memory for one key of a listing: its row, and its XML. Pages with keys of
	// more than 256 bytes have fewer of them.
	largestKey = 4 << 10
	// largestPart is the memory for one part or bucket of a listing.
	largestPart = 512
	// minPage is the number of keys for which even a short listing counts. It may have to step over many deleted rows, so
	// only a few may run at once.
	minPage = 500
	// buildTime is much longer than building a listing takes, even if the processors are busy.
	// After that time the listing is probably waiting for a chain, and must not block others.
	buildTime = time.Second
)

// newBuildBudget returns the budget for building listings. There is room for 8 full pages, and the
// clients of one network can use 6 of them.
func newBuildBudget() *budget {
	const page = 1000 * largestKey
	return newBudget(8*page, 6*page)
}

// newBodyBudget returns the budget for the documents in requests.
func newBodyBudget(total int64) *budget {
	b := newBudget(total, total/2)
	b.alternateSmallest = true
	return b
}

// newDocumentBudget returns the budget for responses that their clients have not read yet.
func newDocumentBudget(total int64) *budget {
	b := newBodyBudget(total)
	b.protectQueued = true // a listing that waits to be encoded does not depend on its client
	return b
}

// listingMemory returns the maximum memory for building the response to a listing. It returns 0
// for other requests.
func listingMemory(r *route.Request) int64 {
	switch r.Op {
	case route.ListObjects, route.ListObjectsV2, route.ListObjectVersions, route.ListMultipartUploads:
		return int64(max(r.MaxKeys, minPage)) * largestKey
	case route.ListParts, route.ListBuckets:
		return max(int64(r.MaxKeys)*largestPart, minPage*largestKey)
	case route.GetBucketLifecycleConfiguration:
		return 1000 * largestKey // each rule can have a key as its prefix
	case route.GetObjectAttributes:
		return 10_000 * largestPart // the row contains all parts, even if the response does not
	}
	return 0
}

// handle calls the handler within the memory budgets for documents.
func (ex *exchange) handle() (*Response, error) {
	if n := listingMemory(ex.route); n > smallDocument {
		return ex.list(n)
	}
	if ex.isQueryRead() {
		return ex.list(queryReadMemory)
	}
	bodies, unread := ex.srv.documentBudgets(ex.route.Op)
	if n := ex.bodyMemory(); n > smallDocument { // others must not wait for slow clients with large bodies
		body, err := ex.hold(bodies, n)
		if err != nil {
			return nil, err
		}
		defer body.release()
	}
	resp, err := ex.srv.cfg.Handler(ex.ctx, ex.req)
	n := documentSize(resp)
	if n > 0 && ex.h.Method == "GET" && !ex.reserve(n) { // a read can be repeated when there is room
		return ex.list(n)
	}
	if n > 0 || ex.memory != nil {
		if ex.memory == nil {
			ex.memory = unread.claim(ex, ex.party(), 0)
		}
		ex.memory.resize(n)
	}
	return resp, err
}

// documentBudgets returns the budgets for the body of an operation and for its response.
func (s *Server) documentBudgets(op route.Operation) (bodies, unread *budget) {
	switch op {
	case route.CompleteMultipartUpload:
		return s.completions, s.documents
	case route.DeleteObjects:
		return s.bodies, s.deletions
	}
	return s.bodies, s.documents
}

// bodyMemory returns the maximum size of the document in the request's body, or 0 if there is none.
func (ex *exchange) bodyMemory() int64 {
	switch {
	case !takesBody(ex.route.Op) || ex.isUpload():
		return 0
	case ex.h.Chunked:
		return ex.srv.cfg.MaxXMLBody
	}
	return ex.h.ContentLength
}

// deleteBody is the body of a DeleteObjects. The response repeats its keys, escaped. If it can be large, the end
// of the body is only returned once there is memory for it.
type deleteBody struct{ ex *exchange }

func (b deleteBody) Read(p []byte) (int, error) {
	ex := b.ex
	n, err := ex.c.wire.Read(p)
	if size := ex.c.wire.received.Load(); err == io.EOF && size*escaped > smallDocument && ex.memory == nil {
		var refused error
		if ex.memory, refused = ex.hold(ex.srv.deletions, size*escaped); refused != nil {
			return n, refused
		}
	}
	return n, err
}

// noRoomError is the error of a handler whose listing does not fit into the budget of unread documents.
type noRoomError struct{ size int64 }

func (noRoomError) Error() string { return "edge: no memory for the listing" }

// ReserveListing claims memory for a listing of about size bytes. A handler calls it after it has read the rows, and
// before it encodes them. The handler must return its error unchanged, and is then called again when there is room.
func (r *Request) ReserveListing(size int64) error {
	if r.ex == nil || r.ex.building == nil {
		return nil
	}
	if !r.ex.reserve(size) {
		return noRoomError{size}
	}
	r.ex.building.release() // others can read their rows while this listing waits to be encoded
	return nil
}

// reserve charges size to the budget of unread documents. It reports whether the request had memory there, or got it
// without waiting.
func (ex *exchange) reserve(size int64) bool {
	if ex.memory == nil {
		c := ex.srv.documents.claim(ex, ex.party(), size)
		if !c.isReady() {
			c.release()
			return false
		}
		ex.memory = c
	}
	ex.memory.resize(size)
	return true
}

// keyRange is what a listing covers.
type keyRange struct{ bucket, prefix string }

// list calls the handler for a listing that needs up to n bytes to build.
func (ex *exchange) list(n int64) (*Response, error) {
	ex.listed = keyRange{ex.route.Bucket, ex.route.Query.Get("prefix")}
	for {
		resp, err := ex.build(n)
		need := noRoomError{documentSize(resp)}
		if !errors.As(err, &need) && ex.reserve(need.size) {
			return resp, err
		}
		if ex.memory, err = ex.hold(ex.srv.documents, need.size); err != nil {
			return nil, err
		}
	}
}

// build calls the handler within the budget for building listings.
func (ex *exchange) build(n int64) (_ *Response, err error) {
	if ex.building, err = ex.hold(ex.srv.building, n); err != nil {
		return nil, err
	}
	defer ex.building.release()
	defer time.AfterFunc(buildTime, ex.building.release).Stop()
	return ex.srv.cfg.Handler(ex.ctx, ex.req)
}

// documentSize returns the size to charge for a response, which can be nil.
func documentSize(r *Response) int64 {
	if r == nil || len(r.Body) <= smallDocument {
		return 0
	}
	return int64(len(r.Body))
}

// hold claims memory and waits until it is granted. It does not keep the request's slot while it
// waits. Otherwise many expensive requests could block all others.
func (ex *exchange) hold(b *budget, n int64) (*claim, error) {
	c := b.add(&claim{ex: ex, size: min(n, b.share), listed: ex.listed}, ex.party())
	if c.isReady() {
		return c, nil
	}
	ex.releaseSlot(func() { ex.cancel(nil) })
	if !c.wait(ex.srv.cfg.DocumentWait) {
		c.release()
		ex.srv.overload.noteHolders("most_document_bytes", b.largest)
		return c, slowDown()
	}
	if err := ex.takeSlot(); err != nil {
		c.release()
		return c, err
	}
	return c, nil
}

package edge

import (
	"math/bits"
	"net/netip"
	"strings"
)

// A queued request loses its slot to a new one, which may be quick. But if one client sends more writes than the disks
// take, each new write would join the same queue, and the work on the old one would be lost. So a write does not replace
// a queued one of its own kind. It waits for a slot, or is refused before it has cost anything.

// writeKind is what writes have in common if they probably wait for the same things.
type writeKind struct {
	from                 netip.Prefix
	method, host, bucket string
	// sizeClass is the number of bits in the length of the body.
	sizeClass int
}

// writeKind returns the kind of an upload or a delete, and zero for other requests. It needs only the head, because a
// request is authenticated after it has got its slot. Presigned requests have no kind: others in their network must
// not wait for a flood with a leaked URL.
func (ex *exchange) writeKind() writeKind {
	h := ex.h
	isWrite := h.Method == "PUT" && h.ContentLength > 0 || h.Method == "DELETE"
	if !isWrite || !h.Fields.Has("authorization") {
		return writeKind{}
	}
	bucket, _, ok := strings.Cut(strings.TrimPrefix(h.Target, "/"), "/")
	if !ok {
		bucket = "" // it is in the host name
	}
	return writeKind{from: ex.client(), method: h.Method, host: h.Host, bucket: bucket, sizeClass: bits.Len64(uint64(h.ContentLength))}
}

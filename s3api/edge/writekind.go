package edge

import (
	"math/bits"
	"net/netip"

	"catena/s3api/sigv4"
)

// A queued request loses its slot to a new one, which may be quick. But if one client sends more writes than the disks
// take, each new write would join the same queue, and the work on the old one would be lost. So a write does not replace
// a queued one of its own kind. It waits for a slot, or is refused before it has cost anything. After
// slowAfter, the queue may be stuck, and the new write may need another one. So the rule then ends.

// signer is an access key in a client network. The network's presigned and anonymous requests have one signer together.
type signer struct {
	from netip.Prefix
	// key is the access key in the Authorization header, or empty.
	key string
}

// signer returns who has sent the request. It needs only the headers, because a request is authenticated after it has
// got its slot.
func (ex *exchange) signer() signer {
	return signer{ex.client(), sigv4.ClaimOf(ex.h.Fields, nil).AccessKey}
}

// writeKind groups writes that probably wait for the same resources.
type writeKind struct {
	signer
	method string
	// sizeClass is the number of bits in the length of the body.
	sizeClass int
}

// writeKind returns the kind of an upload or a delete, and zero for other requests. Presigned requests have no kind, because others in
// their network must not wait for a flood with a leaked URL.
func (ex *exchange) writeKind() writeKind {
	h := ex.h
	isWrite := h.Method == "PUT" && h.ContentLength > 0 || h.Method == "DELETE"
	signer := ex.signer()
	if !isWrite || signer.key == "" {
		return writeKind{}
	}
	return writeKind{signer: signer, method: h.Method, sizeClass: bits.Len64(uint64(h.ContentLength))}
}

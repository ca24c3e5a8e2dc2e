package edge

import (
	"math/bits"
	"net/netip"
	"strings"
)

// A queued request loses its slot to a new one, which may be quick. But if one client sends more writes than the disks
// take, each new write would join the same queue, and the work on the old one would be lost. So a write does not replace
// a queued one of its own kind. It waits for a slot, or is refused before it has cost anything. After
// slowAfter, the queue may be stuck, and the new write may need another one. So the rule then ends.

// signer is an access key in a client network.
type signer struct {
	from netip.Prefix
	// credential is the start of the Authorization header, which ends with the access key.
	credential string
}

// signer returns who has sent the request. It needs only the headers, because a request is authenticated after it has
// got its slot. ok is false for presigned requests: others in their network must not wait for a flood with a leaked URL.
func (ex *exchange) signer() (s signer, ok bool) {
	authorization := ex.h.Fields.Get("authorization")
	end := strings.IndexAny(authorization, "/:") // Version 2 has a colon after the key
	return signer{ex.client(), authorization[:max(end, 0)]}, end >= 0
}

// writeKind groups writes that probably wait for the same resources.
type writeKind struct {
	signer
	method string
	// sizeClass is the number of bits in the length of the body.
	sizeClass int
}

// writeKind returns the kind of an upload or a delete with a signer, and zero for other requests.
func (ex *exchange) writeKind() writeKind {
	h := ex.h
	isWrite := h.Method == "PUT" && h.ContentLength > 0 || h.Method == "DELETE"
	signer, ok := ex.signer()
	if !isWrite || !ok {
		return writeKind{}
	}
	return writeKind{signer: signer, method: h.Method, sizeClass: bits.Len64(uint64(h.ContentLength))}
}

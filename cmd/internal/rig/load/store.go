package load

import (
	"context"
	"errors"
	"net"

	"catena/s3api/objects"
)

// Store is a gateway. A path is "BUCKET/KEY". A failure is an *objects.Error. Faults explain KindUnknown and the kinds of
// HadNoEffect. Any other kind is a result, such as KindNoSuchKey, or a finding.
type Store interface {
	// Write puts or deletes an object. existed is the result of a delete, or nil if the store does not report it.
	Write(ctx context.Context, w Write) (existed *bool, err error)
	// Read gets an object. If the body ends early, it returns the received part with the error.
	Read(ctx context.Context, path string) (etag string, body []byte, err error)
	// List returns the objects below "BUCKET/PREFIX", from all pages.
	List(ctx context.Context, path string, pageSize int) ([]objects.Listed, error)
	// Divides reports whether the keys with a prefix may be in several tablets. A listing of them is then not atomic.
	Divides(prefix string) bool
	// String returns the name by which a finding refers to the store.
	String() string
}

// Write is a put or a delete.
type Write struct {
	Path string
	// Body is nil for a delete.
	Body []byte
	// If is only for registers, which SDK does not support.
	If objects.Condition
	// Source is an object with the same body, to copy. InParts asks for a multipart upload with parts of partSize. Only SDK
	// heeds them. The other stores put the body.
	Source  string
	InParts bool
}

// Stores converts a list of one kind of store.
func Stores[S Store](list []S) (stores []Store) {
	for _, s := range list {
		stores = append(stores, s)
	}
	return stores
}

// HadNoEffect reports whether a fault explains an error, and a write was certainly not applied.
func HadNoEffect(err error) bool {
	k := objects.KindOf(err)
	return k == objects.KindUnavailable || k == objects.KindSlowDown || k == objects.KindFull
}

// IsFull reports whether a write was refused for lack of space.
func IsFull(err error) bool { return objects.KindOf(err) == objects.KindFull }

// isTemporary reports whether a fault explains an error.
func isTemporary(err error) bool {
	return HadNoEffect(err) || objects.KindOf(err) == objects.KindUnknown
}

// isUnreachable reports whether a request got no connection.
func isUnreachable(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	return ok && op.Op == "dial"
}

package tablet

import (
	"bytes"

	"catena/chain"
)

// Claim describes how the rows refer to a chunk. A chunk goes from ClaimNone to ClaimLive, to ClaimReleased and to ClaimNone again.
type Claim uint8

// The claims. Nodes exchange these numbers, so they must not change.
const (
	ClaimNone Claim = 0
	// ClaimLive means that a version or an unfinished upload needs the chunk.
	ClaimLive Claim = 1
	// ClaimReleased means that a release row covers the chunk, so a worker may have removed it already.
	ClaimReleased Claim = 2
)

// Claims returns how the rows of owner refer to each chunk. It omits unclaimed ones. Unlike AskUnreferenced, it skips malformed
// rows and does not rule out later references, so it never justifies a removal.
func Claims(r Reader, owner []byte, chunks []chain.ChunkID) (map[chain.ChunkID]Claim, error) {
	x := &rowFinder{r: r}
	x.moveTo(chain.ParseOwnerKey(owner))
	claims, wanted := map[chain.ChunkID]Claim{}, map[chain.ChunkID]bool{}
	for _, id := range chunks {
		wanted[id] = true
	}
	x.eachLayout(func(k rowKey, l *Layout) bool {
		for _, e := range x.extents(l) {
			if wanted[e.Chunk] && x.claimOf(k) != ClaimNone {
				claims[e.Chunk] = x.claimOf(k)
				delete(wanted, e.Chunk)
			}
		}
		return len(wanted) > 0
	})
	return claims, x.err
}

// rowFinder follows the references between the rows of one key. It skips malformed rows, which Audit reports when it reaches them.
type rowFinder struct {
	r      Reader
	bucket chain.BucketID
	key    string
	// upload caches the upload of the last part row; it may be nil.
	upload *uploadState
	// err is the first error of r.
	err error
}

// uploadState determines the claims of an upload's parts.
type uploadState struct {
	id                 chain.ID128
	isOpen, isReleased bool
	// completed is the manifest of the upload's version, or nil.
	completed *Manifest
}

func (x *rowFinder) moveTo(bucket chain.BucketID, key string) {
	x.bucket, x.key, x.upload = bucket, key, nil
}

func (x *rowFinder) find(row []byte) (value []byte, ok bool) {
	if x.err == nil {
		value, ok, x.err = x.r.Get(row)
	}
	return value, ok
}

// get implements rowSource.
func (x *rowFinder) get(row []byte) []byte {
	if value, ok := x.find(row); ok {
		return present(value)
	}
	return nil
}

// fail implements rowSource. It ignores the error, so that load treats a malformed row as absent.
func (x *rowFinder) fail(...error) {}

func (x *rowFinder) has(row []byte) bool {
	_, ok := x.find(row)
	return ok
}

func (x *rowFinder) hasAny(from, to []byte) (found bool) {
	x.scan(from, to, func(_, _ []byte) bool { found = true; return false })
	return found
}

func (x *rowFinder) scan(from, to []byte, fn func(row, value []byte) bool) {
	if x.err != nil || bytes.Compare(from, to) >= 0 {
		return
	}
	if err := x.r.Scan(from, to, func(row, value []byte) bool { return fn(row, value) && x.err == nil }); err != nil {
		x.err = err
	}
}

// eachLayout calls fn for the rows of the key that have a layout, until it returns false.
func (x *rowFinder) eachLayout(fn func(rowKey, *Layout) bool) {
	o := load(x, currentKey(x.bucket, x.key), decObject)
	more := o == nil || fn(rowKey{kind: kindCurrent}, &o.Layout)
	for _, kind := range []rowKind{kindVersion, kindKept, kindRelease, kindPart} {
		more = more && x.eachLayoutOf(kind, fn)
	}
}

// eachLayoutOf is eachLayout for one kind. It returns false if fn stopped the scan.
func (x *rowFinder) eachLayoutOf(kind rowKind, fn func(rowKey, *Layout) bool) bool {
	prefix, more := ownerPrefix(kind, x.bucket, x.key, 0), true
	x.scan(prefix, prefixEnd(prefix), func(row, value []byte) bool {
		k, _, ok := splitRowKey(row)
		if l, _, err := layoutOf(kind, value); ok && err == nil {
			more = fn(k, l)
		}
		return more
	})
	return more
}

// dependentOf returns the key of the body or manifest row that a layout names, or nil.
func (x *rowFinder) dependentOf(l *Layout) []byte {
	switch l.Kind {
	case LayoutInline:
		return bodyKey(x.bucket, x.key, l.Blob)
	case LayoutManifest, LayoutUpload:
		return manifestKey(x.bucket, x.key, l.Content())
	}
	return nil
}

// extents returns the extents of a layout. An upload's extents belong to its part rows instead.
func (x *rowFinder) extents(l *Layout) []Extent {
	if l.Kind == LayoutManifest {
		if m := load(x, x.dependentOf(l), decManifest); m != nil {
			return m.Extents
		}
	}
	return l.Extents
}

// claimOf returns the claim of a row to the extents of its layout.
func (x *rowFinder) claimOf(k rowKey) Claim {
	switch k.kind {
	case kindCurrent, kindVersion, kindKept:
		return ClaimLive
	case kindRelease:
		return ClaimReleased
	}
	if x.upload == nil || x.upload.id != k.id {
		x.upload = x.readUpload(k.id)
	}
	switch u := x.upload; {
	case u.isOpen || u.completed != nil && u.completed.lists(k.number):
		return ClaimLive
	case u.isReleased:
		return ClaimReleased
	}
	return ClaimNone
}

func (x *rowFinder) readUpload(id chain.ID128) *uploadState {
	u := &uploadState{id: id, isOpen: x.has(uploadKey(x.bucket, x.key, id))}
	if findVersion(x, x.bucket, x.key, uploadName(id)).Object != nil || !u.isOpen && x.keepsUpload(id) {
		u.completed = load(x, manifestKey(x.bucket, x.key, id), decManifest)
	}
	u.isReleased = !x.eachLayoutOf(kindRelease, func(_ rowKey, l *Layout) bool { return l.Upload != id })
	return u
}

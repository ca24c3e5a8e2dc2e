package tablet

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"

	"catena/chain"
)

// The versions of a key are its current row and its version rows. These invariants hold after every entry:
//   - The current row is newer than all version rows, and is never a delete marker.
//   - If a key has version rows but no current row, the newest one is a delete marker.
//   - No two versions of a key have the same rev or the same id.
//   - A version row has a lookup row for each of its lookupNames. There are no other lookup rows.

// Versioning is the versioning state of a bucket. It never returns to Unversioned.
type Versioning uint8

// The states. The numbers are stored.
const (
	Unversioned Versioning = 0
	// VersioningEnabled means that each write and each delete adds a version.
	VersioningEnabled Versioning = 1
	// VersioningSuspended means that writes and deletes replace the null version and keep the others.
	VersioningSuspended Versioning = 2
)

// NullVersion is the id of a version that was written while versioning was not enabled.
const NullVersion = "null"

// newVersionID returns the id of a version that an entry creates. The rev locates its row. The part of the opID keeps an id
// from another key or bucket from naming a version by accident.
func newVersionID(rev uint64, op chain.OpID) string {
	var id [16]byte
	binary.BigEndian.PutUint64(id[:], rev)
	copy(id[8:], op[8:])
	return hex.EncodeToString(id[:])
}

// revOf returns the rev that a version id encodes, or 0 if the id has another form.
func revOf(id string) uint64 {
	var raw [16]byte
	if len(id) != hex.EncodedLen(len(raw)) {
		return 0
	}
	if _, err := hex.Decode(raw[:], []byte(id)); err != nil {
		return 0
	}
	return binary.BigEndian.Uint64(raw[:])
}

// MultipartETag returns S3's ETag for a completed upload. sum is the MD5 of the parts' MD5s.
func MultipartETag(sum []byte, parts int) string { return fmt.Sprintf("%x-%d", sum, parts) }

// uploadName returns the look-up name of the version that an upload created. No version id starts with a zero byte.
func uploadName(upload chain.ID128) string { return "\x00" + string(upload[:]) }

// lookupNames returns the names of a version that do not encode its rev: a null or foreign id, and its upload.
func (o *Object) lookupNames() (names []string) {
	if revOf(o.VersionID) != o.Rev {
		names = append(names, o.VersionID)
	}
	if o.Layout.Kind == LayoutUpload {
		names = append(names, uploadName(o.Layout.Upload))
	}
	return names
}

// isNamed reports whether name is the id of the version, or the uploadName of its upload.
func (o *Object) isNamed(name string) bool {
	return o.VersionID == name || o.Layout.Kind == LayoutUpload && uploadName(o.Layout.Upload) == name
}

// version is a version of a key. Its Object is nil if there is no such version.
type version struct {
	*Object
	// isCurrent reports whether it is in the current row.
	isCurrent bool
}

// row returns the key of the version's row.
func (v version) row(bucket chain.BucketID, key string) []byte {
	if v.isCurrent {
		return currentKey(bucket, key)
	}
	return versionKey(bucket, key, v.Rev)
}

// rowSource is a state of the rows in which versions can be looked up. It records its own errors.
type rowSource interface {
	// get returns the value of a row, or nil.
	get(key []byte) []byte
	fail(errs ...error)
}

// present returns the value of an existing row for rowSource.get. An empty one must reach its decoder, not pass for absent.
func present(value []byte) []byte {
	if value == nil {
		return []byte{}
	}
	return value
}

// load reads and decodes a row. It returns nil if there is none.
func load[T any](rows rowSource, key []byte, dec func([]byte) (*T, error)) *T {
	v := rows.get(key)
	if v == nil {
		return nil
	}
	t, err := dec(v)
	if err != nil {
		rows.fail(err)
		return nil
	}
	return t
}

// findVersion returns the version of a key with the given name. It reads at most four rows, however many versions there are.
func findVersion(rows rowSource, bucket chain.BucketID, key, name string) version {
	if o := load(rows, currentKey(bucket, key), decObject); o != nil && o.isNamed(name) {
		return version{o, true}
	}
	return version{Object: findVersionRow(rows, bucket, key, name)}
}

// findVersionRow is like findVersion, but ignores the current row.
func findVersionRow(rows rowSource, bucket chain.BucketID, key, name string) *Object {
	if rev := revOf(name); rev != 0 {
		if o := load(rows, versionKey(bucket, key, rev), decObject); o != nil && o.isNamed(name) {
			return o
		}
	}
	if l := load(rows, lookupKey(bucket, key, name), decLookup); l != nil {
		return load(rows, versionKey(bucket, key, l.rev), decObject)
	}
	return nil
}

// lookup is the value of a lookup row: the rev of a version row.
type lookup struct{ rev uint64 }

package tablet

import (
	"fmt"

	"catena/chain"
)

// Status is the outcome of a command or query.
type Status uint8

// The outcomes. A refusal orders nothing and guarantees that this attempt has no effect. Negative
// answers are final. If the command is a repeat, they are ordered as entries, so that a delayed
// first attempt cannot take effect later.
const (
	StatusOK Status = 1

	// RefusedTablet means that the key is not in this tablet, or that the request names a later generation.
	// A change of a bucket row also gets it during a split.
	RefusedTablet Status = 10
	// RefusedObservedTime means that the command's ObservedTime is later than T, or earlier than
	// T - MaxObservedAge. The answer's Time is T.
	RefusedObservedTime Status = 11
	// RefusedStamp means that the stamp is older than T - StampAge, or than a CodeFence of the chunks. The caller must clone the
	// chunks to new ids with a newer stamp. It must never send the old ids with a newer stamp.
	RefusedStamp Status = 12
	// RefusedBucket means that this tablet's row of the bucket is missing, closed or of a different
	// generation. Bucket is the row, or nil.
	RefusedBucket Status = 13
	// RefusedInvalid means that the command or query is malformed.
	RefusedInvalid Status = 14
	// RefusedTime means that the query can be answered only after an entry with a later time. The
	// caller should order an Empty and retry.
	RefusedTime Status = 15
	// RefusedEntryFull means that the entry had no room for this key of a DeleteMany. The caller sends the key again.
	RefusedEntryFull Status = 16

	// NotFound means that the object, upload, release or record does not exist.
	NotFound Status = 20
	// PreconditionFailed means that a condition did not hold.
	PreconditionFailed Status = 21
	// NoSuchUpload means that the upload was completed or aborted, or never existed.
	NoSuchUpload Status = 22
	// PartChanged means that the part named by Part does not exist or was overwritten.
	PartChanged Status = 23
	// NotEmpty means that the tablet contains an object, version or upload of the bucket.
	NotEmpty Status = 24
	// NewerBucket means that the tablet has a bucket row of a newer generation, which is in Bucket.
	NewerBucket Status = 25
	// CompareFailed means that the record differs. Record is the current one, or nil.
	CompareFailed Status = 26
	// SizeDiffers means that the sum of the parts' sizes is not the given size.
	SizeDiffers Status = 27
	// TooManyUploads means that the key has too many unfinished uploads for another one. See MaxUploads.
	TooManyUploads Status = 28
	// Locked means that the command would remove a protected version, weaken its retention, or turn off versions or object
	// lock of a bucket.
	Locked Status = 29
	// NoObjectLock means that the command has a retention or a legal hold, but the bucket has no object lock.
	NoObjectLock Status = 30
	// IsDeleteMarker means that the version to update is a delete marker.
	IsDeleteMarker Status = 31
	// NotDue means that an Expiry is not due yet by the clocks of the head and its successor (clock.go).
	NotDue Status = 32
	// WrongWriter means that the bucket's migration does not admit the command's Run.
	WrongWriter Status = 33
	// AlreadyImported means that the version exists, so the import has changed nothing.
	AlreadyImported Status = 34
	// NoVersioning means that an import has a version id or is a delete marker, but the bucket has never had versioning.
	NoVersioning Status = 35
	// Uncopied means that an Expiry has to wait, because a replica may still need the key.
	Uncopied Status = 36
)

var statusNames = map[Status]string{
	StatusOK: "ok", RefusedTablet: "wrong tablet", RefusedObservedTime: "observed time out of range", RefusedStamp: "stamp too old",
	RefusedBucket: "wrong bucket generation", RefusedInvalid: "invalid", RefusedTime: "tablet time too early", NotFound: "not found",
	PreconditionFailed: "precondition failed", NoSuchUpload: "no such upload", PartChanged: "part changed", NotEmpty: "not empty",
	NewerBucket: "newer bucket row", CompareFailed: "compare failed", SizeDiffers: "size differs", TooManyUploads: "too many uploads",
	RefusedEntryFull: "entry full", Locked: "locked", NoObjectLock: "no object lock", IsDeleteMarker: "delete marker", NotDue: "not due",
	WrongWriter: "wrong writer", AlreadyImported: "already imported", NoVersioning: "no versioning", Uncopied: "not copied yet",
}

// String returns a description of the status.
func (s Status) String() string {
	if n, ok := statusNames[s]; ok {
		return n
	}
	return fmt.Sprintf("status(%d)", uint8(s))
}

// Refused reports whether the status is a refusal, so that this attempt had no effect.
func (s Status) Refused() bool { return s >= 10 && s < 20 }

// ResponseHeader is part of every response. It identifies the tablet that answered.
type ResponseHeader struct {
	Tablet     chain.TabletID
	Generation uint64
	// Start and End are the range of owner keys to which the answer applies. An empty End means no
	// upper bound.
	Start, End []byte
	// Time is the time of a committed entry of this tablet, for use as ObservedTime and as a stamp;
	// 0 if none is available.
	Time int64
}

// Answer is the response to a command.
type Answer struct {
	Status Status
	ResponseHeader
	// Rev, Modified and VersionID are those of the row that was written. All delete markers that an entry adds have the same id.
	Rev       uint64
	Modified  int64
	VersionID string
	// Existed reports whether the command found the object, version or row that it acts on. For CountUsage, it reports whether
	// the count is complete. For SetCode, it reports whether the version had that code already.
	Existed bool
	// Marker reports whether a delete added or removed a delete marker.
	Marker bool
	Bucket *BucketRow // for RefusedBucket and NewerBucket
	Record *Record    // for SetRecord and CompareFailed: the current record
	Part   uint32     // for PartChanged
	// Keys contains one answer for each key of DeleteMany, or for each edit of EditChanges.
	Keys []KeyAnswer
	// Detail describes what is malformed, for the log.
	Detail string
	// Recorded reports that this is the answer to an earlier attempt with the same opID. Op rows do
	// not contain it.
	Recorded bool
	// Unused reports that the command had no effect and never will, so that its chunks can be removed.
	// The client that routes the command sets it (see Attempts). It is not encoded.
	Unused bool
	// SyncNanos is how long the head needed to make the entry durable on its disk, and HopsNanos how long it then
	// waited for the other replicas. objectd sets them. Op rows do not contain them.
	SyncNanos, HopsNanos int64
}

// KeyAnswer is the response for one key of DeleteMany.
type KeyAnswer struct {
	Status  Status
	Existed bool
	Marker  bool
}

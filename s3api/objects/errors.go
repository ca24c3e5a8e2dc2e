package objects

import (
	"errors"
	"fmt"
)

// Kind is the kind of an error.
type Kind uint8

// The kinds of error that a Backend returns.
const (
	KindInternal         Kind = iota // a bug or a damaged row
	KindNoSuchBucket                 // the bucket does not exist
	KindBucketExists                 // the name is taken
	KindBucketNotEmpty               // the bucket has objects or versions
	KindNoSuchKey                    // the object does not exist
	KindNoSuchUpload                 // the upload was completed or aborted, or never existed
	KindPrecondition                 // a condition was not met
	KindConflict                     // a concurrent change; the client should retry (409)
	KindInvalidPart                  // a listed part is missing or has another ETag or checksum
	KindInvalidPartOrder             // the parts are not in ascending order
	KindEntityTooSmall               // a part other than the last is smaller than 5 MiB
	KindInvalidRange                 // the range is outside the source
	KindTooLarge                     // the result would be larger than 48.8 TiB
	KindBadChecksum                  // the checksum in a completion is wrong
	KindUnavailable                  // chains are down; nothing was done, retry
	KindSlowDown                     // a limit was exceeded; nothing was done, retry
	KindUnknown                      // the outcome is unknown
	KindFull                         // there is no space for new objects
	KindNotModified                  // the source of a copy was not modified
	KindBadSize                      // the size in a completion is not the sum of its parts
	KindTooManyUploads               // the key has too many unfinished uploads
	KindNoSuchVersion                // the named version does not exist
	KindDeleteMarker                 // the named version is a delete marker
	KindLocked                       // a retention or a legal hold forbids the change
	KindNoObjectLock                 // the request has a lock, but the bucket has no object lock
	KindBucketState                  // the bucket's versioning state or object lock forbids the change
	KindNeedsUpgrade                 // the cluster's feature level is too low
	KindDamaged                      // data of the object has no intact copy; a retry does not help
	KindNoCode                       // the request needs a code that the cluster has not enabled
	KindKeyRequired                  // the object or upload has SSEC, and the request has no customer key
	KindWrongKey                     // the customer key is not that of the object or upload
	KindKeyNotApplicable             // the request has a customer key, but the object or upload has no SSEC
	KindKeyNotFound                  // the named key does not exist
	KindKeyDisabled                  // the named key is disabled
	KindKeyUnavailable               // the root key is missing, wrong or out of reach
)

var kindNames = map[Kind]string{
	KindInternal: "internal", KindNoSuchBucket: "no such bucket", KindBucketExists: "bucket exists", KindBucketNotEmpty: "bucket not empty",
	KindNoSuchKey: "no such key", KindNoSuchUpload: "no such upload", KindPrecondition: "precondition failed", KindConflict: "conflict",
	KindInvalidPart: "invalid part", KindInvalidPartOrder: "invalid part order", KindEntityTooSmall: "part too small", KindInvalidRange: "invalid range",
	KindTooLarge: "too large", KindBadChecksum: "bad checksum", KindUnavailable: "unavailable", KindSlowDown: "slow down",
	KindUnknown: "outcome unknown", KindFull: "full", KindNotModified: "not modified",
	KindBadSize: "bad size", KindTooManyUploads: "too many uploads", KindNoSuchVersion: "no such version",
	KindDeleteMarker: "delete marker", KindLocked: "locked", KindNoObjectLock: "no object lock", KindBucketState: "wrong bucket state",
	KindNeedsUpgrade: "needs upgrade", KindDamaged: "damaged", KindNoCode: "code not enabled",
	KindKeyRequired: "customer key required", KindWrongKey: "wrong customer key", KindKeyNotApplicable: "customer key not applicable",
	KindKeyNotFound: "encryption key not found", KindKeyDisabled: "encryption key disabled", KindKeyUnavailable: "encryption key unavailable",
}

// String returns the name of the kind.
func (k Kind) String() string { return kindNames[k] }

// Error is the error of one operation.
type Error struct {
	Kind        Kind
	Op          string
	Bucket, Key string
	// Detail is shown to the client, for example which part or which condition.
	Detail string
	// Marker is set for KindDeleteMarker, and for KindNoSuchKey if a read found the newest version to be a delete marker.
	Marker *Marker
	// Cause is only logged.
	Cause error
}

// Error implements error.
func (e *Error) Error() string {
	s := fmt.Sprintf("%s %s/%s: %s", e.Op, e.Bucket, e.Key, e.Kind)
	if e.Detail != "" {
		s += ": " + e.Detail
	}
	if e.Cause != nil {
		s += ": " + e.Cause.Error()
	}
	return s
}

// Unwrap returns the cause.
func (e *Error) Unwrap() error { return e.Cause }

// KindOf returns the kind of an error, or KindInternal if it is not an *Error.
func KindOf(err error) Kind {
	var e *Error
	if errors.As(err, &e) {
		return e.Kind
	}
	return KindInternal
}

// maxAttempts limits the attempts of a change that conflicts with concurrent ones.
const maxAttempts = 10

// RetryConflicts repeats a compare-and-set while it fails with KindConflict, and returns its last error.
func RetryConflicts(try func() error) (err error) {
	for range maxAttempts {
		if err = try(); KindOf(err) != KindConflict {
			break
		}
	}
	return err
}

package cluster

import (
	"errors"

	"catena/chain"
	"catena/chain/tablet"
	"catena/s3api/objects"
	"catena/s3api/s3err"
)

var errBucketChanges = errors.New("bucket state keeps changing")

// fail returns an error of the operation.
func (r *request) fail(kind objects.Kind, detail string, cause error) error {
	return &objects.Error{Kind: kind, Op: r.op, Bucket: r.bucket, Key: r.key, Detail: detail, Cause: cause}
}

// chainError returns the operation's error for an error of Index or Chunks. If command is set and
// the error guarantees nothing else, the outcome is unknown.
func (r *request) chainError(err error, command bool) error {
	if chain.IsRefusal(err, chain.RefusedDamaged) {
		return r.dataMissing(err)
	}
	if isRetryableDamage(err) {
		r.countMissing(err)
	}
	kind := objects.KindUnavailable
	if command {
		kind = objects.KindUnknown
	}
	var refusal *chain.Refusal
	if errors.As(err, &refusal) {
		kind = kindOfRefusal(refusal.Kind)
	}
	return r.fail(kind, "", err)
}

// isRetryableDamage reports whether no member has an intact copy, but a store may be restarting with one.
func isRetryableDamage(err error) bool {
	r, ok := errors.AsType[*chain.Refusal](err)
	return ok && r.Kind == chain.RefusedDown && r.Damaged
}

func kindOfRefusal(k chain.RefusalKind) objects.Kind {
	switch k {
	case chain.RefusedUnknown:
		return objects.KindUnknown
	case chain.RefusedFull:
		return objects.KindFull
	case chain.RefusedBusy:
		return objects.KindSlowDown
	case chain.RefusedInvalid:
		return objects.KindInternal
	}
	return objects.KindUnavailable
}

// statusError returns the operation's error for the status of an answer, or nil if it is OK. cond is
// the condition that may have failed.
func (r *request) statusError(s tablet.Status, cond objects.Condition) error {
	switch s {
	case tablet.StatusOK, tablet.AlreadyImported:
		return nil
	case tablet.NoVersioning:
		return r.conflict(s3err.InvalidBucketState, "has no versioning, so it takes neither version ids nor delete markers")
	case tablet.Locked:
		return r.fail(objects.KindLocked, "", nil)
	case tablet.NoObjectLock:
		return r.fail(objects.KindNoObjectLock, "", nil)
	case tablet.NotFound:
		if r.version != "" {
			return r.fail(objects.KindNoSuchVersion, "", nil)
		}
		return r.fail(objects.KindNoSuchKey, "", nil)
	case tablet.PreconditionFailed:
		return r.fail(objects.KindPrecondition, conditionHeader(cond), nil)
	case tablet.NoSuchUpload:
		return r.fail(objects.KindNoSuchUpload, "", nil)
	case tablet.TooManyUploads:
		return r.fail(objects.KindTooManyUploads, "", nil)
	case tablet.SizeDiffers:
		return r.fail(objects.KindConflict, "", errors.New("parts changed while they were completed"))
	}
	return r.fail(objects.KindInternal, "", errors.New("unexpected answer: "+s.String()))
}

// conditionHeader returns the name of the header with the condition.
func conditionHeader(c objects.Condition) string {
	switch {
	case c.IfMatch != "":
		return "If-Match"
	case c.IfNoneMatch != "":
		return "If-None-Match"
	case c.IfSize != nil:
		return "x-amz-if-match-size"
	case c.IfModified != nil:
		return "x-amz-if-match-last-modified-time"
	}
	return ""
}

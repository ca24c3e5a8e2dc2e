package s3api

import (
	"context"
	"strings"
	"time"

	"catena/s3api/access"
	"catena/s3api/edge"
	"catena/s3api/objects"
	"catena/s3api/s3err"
	"catena/s3api/s3xml"
)

const (
	lockModeHeader    = "x-amz-object-lock-mode"
	retainUntilHeader = "x-amz-object-lock-retain-until-date"
	legalHoldHeader   = "x-amz-object-lock-legal-hold"
	bypassHeader      = "x-amz-bypass-governance-retention"
)

// boolHeader parses a boolean header. A missing or empty header means false.
func boolHeader(req *edge.Request, name string) (bool, error) {
	switch v := req.Header.Get(name); {
	case v == "" || strings.EqualFold(v, "false"):
		return false, nil
	case strings.EqualFold(v, "true"):
		return true, nil
	default:
		return false, s3err.InvalidArg(name, v, "The value of "+name+" must be true or false.")
	}
}

// parseLockHeaders parses the lock of the object that a request creates. A retention must end after now.
func parseLockHeaders(req *edge.Request, now func() time.Time) (l objects.Lock, err error) {
	if text, sent := req.Header.Lookup(legalHoldHeader); sent {
		if l.Hold = objects.ParseLegalHold(text); l.Hold == objects.HoldUnset {
			return l, s3err.InvalidArg(legalHoldHeader, text, "Legal Hold must be either of 'ON' or 'OFF'")
		}
	}
	mode, hasMode := req.Header.Lookup(lockModeHeader)
	date, hasDate := req.Header.Lookup(retainUntilHeader)
	if hasMode != hasDate {
		return l, s3err.InvalidArg(lockModeHeader, mode, retainUntilHeader+" and "+lockModeHeader+" must both be supplied")
	}
	if !hasMode {
		return l, nil
	}
	until, err := time.Parse(time.RFC3339Nano, date)
	if err != nil {
		return l, s3err.InvalidArg(retainUntilHeader, date, "The retain until date must be provided in ISO 8601 format, such as 2030-01-31T00:00:00Z.")
	}
	l.Retention, err = newRetention(s3xml.Retention{Mode: mode, Until: until}, now())
	return l, err
}

// newRetention validates a client's retention. Dates are stored in milliseconds, so it rounds up: a retention must never
// end early.
func newRetention(sent s3xml.Retention, now time.Time) (objects.Retention, error) {
	r := objects.Retention{Until: sent.Until.Add(time.Millisecond - 1).Truncate(time.Millisecond).UTC()}
	if r.Mode = objects.ParseLockMode(sent.Mode); r.Mode == objects.NoRetention {
		return r, s3err.InvalidArg(lockModeHeader, sent.Mode, "The mode must be GOVERNANCE or COMPLIANCE.")
	}
	switch {
	case !r.Until.After(now):
		return r, s3err.InvalidArg("RetainUntilDate", formatLockTime(r.Until), "The retain until date must be in the future!")
	case r.Until.Year() > 9999:
		return r, s3err.InvalidArg("RetainUntilDate", formatLockTime(r.Until), "The retain until date must be before the year 10000.")
	}
	return r, nil
}

func formatLockTime(t time.Time) string { return t.UTC().Format("2006-01-02T15:04:05.000Z") }

// setLock sets the object lock headers of a GET or HEAD response.
func setLock(r *edge.Response, l objects.Lock) {
	if l.Retention.Mode != objects.NoRetention {
		r.Set(lockModeHeader, l.Retention.Mode.String()).Set(retainUntilHeader, formatLockTime(l.Retention.Until))
	}
	setIfNotEmpty(r, legalHoldHeader, l.Hold.String())
}

// checkLockedBody requires a digest for the body of a locked object, because a version corrupted in transit could not be deleted.
func checkLockedBody(req *edge.Request, l objects.Lock) error {
	if l.Retention.Mode == objects.NoRetention && l.Hold != objects.HoldOn || req.Body.IsVerified() {
		return nil
	}
	return s3err.NewMessage(s3err.InvalidRequest, "Content-MD5 OR x-amz-checksum- HTTP header is required for requests with Object Lock parameters")
}

func lockDisabledError() *s3err.Error {
	return s3err.NewMessage(s3err.InvalidRequest, "Bucket is missing Object Lock Configuration")
}

func (a *API) getBucketLock(ctx context.Context, req *edge.Request) (*edge.Response, error) {
	b, err := a.backend.Bucket(ctx, req.Bucket)
	if err != nil {
		return nil, backendError(req, err)
	}
	if !b.Lock.Enabled {
		return notSet(req)
	}
	return a.docs.encode(s3xml.ObjectLockConfiguration{Mode: b.Lock.Mode.String(), Days: b.Lock.Days, Years: b.Lock.Years}), nil
}

func (a *API) putBucketLock(ctx context.Context, req *edge.Request) (*edge.Response, error) {
	doc, err := decodeDigested(ctx, a.docs, req, s3xml.DecodeObjectLockConfiguration)
	if err != nil {
		return nil, err
	}
	l := objects.BucketLock{Enabled: true, Days: doc.Days, Years: doc.Years}
	l.Mode = objects.ParseLockMode(doc.Mode)
	if err := a.backend.SetBucketLock(ctx, req.Bucket, l); err != nil {
		return nil, backendError(req, err)
	}
	return &edge.Response{}, nil
}

func (a *API) getRetention(ctx context.Context, req *edge.Request) (*edge.Response, error) {
	info, err := a.head(ctx, req)
	if err != nil {
		return nil, err
	}
	r := info.Meta.Lock.Retention
	if r.Mode == objects.NoRetention {
		return nil, a.missingLockError(ctx, req)
	}
	a.noteRead(req, &info)
	return a.docs.encode(s3xml.Retention{Mode: r.Mode.String(), Until: r.Until}), nil
}

func (a *API) putRetention(ctx context.Context, req *edge.Request) (*edge.Response, error) {
	bypass, err := boolHeader(req, bypassHeader)
	if err != nil {
		return nil, err
	}
	doc, err := decodeDigested(ctx, a.docs, req, s3xml.DecodeRetention)
	if err != nil {
		return nil, err
	}
	var r objects.Retention
	if doc.Mode != "" {
		if r, err = newRetention(doc, a.cfg.Clock()); err != nil {
			return nil, err
		}
	}
	if err := permitOf(req).AuthorizeBody(ctx, access.Body{Lock: objects.Lock{Retention: r}}); err != nil {
		return nil, backendError(req, err)
	}
	return a.update(ctx, req, objects.Update{Retention: &r, Bypass: bypass && permitOf(req).AuthorizeBypass(ctx)}, 200)
}

func (a *API) getLegalHold(ctx context.Context, req *edge.Request) (*edge.Response, error) {
	info, err := a.head(ctx, req)
	if err != nil {
		return nil, err
	}
	if info.Meta.Lock.Hold == objects.HoldUnset {
		return nil, a.missingLockError(ctx, req)
	}
	a.noteRead(req, &info)
	return a.docs.encode(s3xml.LegalHold{Status: info.Meta.Lock.Hold.String()}), nil
}

func (a *API) putLegalHold(ctx context.Context, req *edge.Request) (*edge.Response, error) {
	doc, err := decodeDigested(ctx, a.docs, req, s3xml.DecodeLegalHold)
	if err != nil {
		return nil, err
	}
	hold := objects.ParseLegalHold(doc.Status)
	if err := permitOf(req).AuthorizeBody(ctx, access.Body{Lock: objects.Lock{Hold: hold}}); err != nil {
		return nil, backendError(req, err)
	}
	return a.update(ctx, req, objects.Update{Hold: hold}, 200)
}

// missingLockError returns the error for a version that does not have the requested retention or legal hold.
func (a *API) missingLockError(ctx context.Context, req *edge.Request) error {
	b, err := a.backend.Bucket(ctx, req.Bucket)
	switch {
	case err != nil:
		return backendError(req, err)
	case !b.Lock.Enabled:
		return lockDisabledError()
	}
	return s3err.New(s3err.NoSuchObjectLockConfiguration)
}

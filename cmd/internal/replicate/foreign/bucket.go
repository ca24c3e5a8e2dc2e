package foreign

import (
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"sync/atomic"
	"time"

	"catena/cmd/internal/copying/imports"
	"catena/cmd/internal/copying/plan"
	"catena/cmd/internal/copying/s3client"
	"catena/cmd/internal/replicate/local"
	"catena/cmd/internal/replicate/remote"
	"catena/cmd/internal/replicate/rule"
	"catena/s3api/objects"
)

const enabled = "Enabled"

// Bucket implements remote.Bucket for any S3 service. It learns some traits of the target from failed requests, and keeps those in
// memory.
type Bucket struct {
	source  local.Bucket
	target  rule.Target
	rules   rule.Rules
	streams remote.Streams
	client  *s3client.Client
	reader  *s3client.Bucket
	state   atomic.Pointer[bucketState]
	// hasOtherETags is set once the target has returned another ETag than the version has here.
	hasOtherETags atomic.Bool
	// needsEqualParts is set once the target has refused parts of different sizes.
	needsEqualParts atomic.Bool
	// hasStoredPlaintext is set once the target has ignored a request to encrypt.
	hasStoredPlaintext atomic.Bool
	// refusesConditions is set once the target has refused a write whose condition was true.
	refusesConditions atomic.Bool
}

// bucketState is what Prepare has last seen. It is immutable.
type bucketState struct {
	hasVersions, hasLock bool
	// offset is how far the target's clock is ahead.
	offset time.Duration
}

// New returns a Bucket. It sends no request.
func New(a remote.Access, from local.Bucket, streams remote.Streams) (*Bucket, error) {
	t := a.Replication.Target
	endpoint, err := url.Parse(t.Endpoint)
	if err != nil {
		return nil, err
	}
	client := s3client.New(s3client.Config{
		URL: endpoint, Access: t.AccessKey, Secret: a.Secret, Region: t.Region, Transport: a.Transport, ThrottledFor: a.ThrottledFor, Noun: "target",
	})
	s := &Bucket{source: from, target: t, rules: a.Replication.Rules, streams: streams, client: client, reader: client.Current(t.Bucket)}
	s.state.Store(&bucketState{})
	return s, nil
}

// HasLock reports whether the bucket had object lock at the last Prepare.
func (s *Bucket) HasLock() bool { return s.state.Load().hasLock }

type versioning struct {
	XMLName xml.Name `xml:"VersioningConfiguration"`
	Status  string
}

// Prepare implements remote.Bucket.
func (s *Bucket) Prepare(ctx context.Context, from objects.Bucket) error {
	err := s.readState(ctx, from)
	if !errors.Is(err, imports.ErrNotFound) {
		return err
	}
	if err := s.create(ctx, from); err != nil {
		return fmt.Errorf("create the bucket %s: %w", s.target.Bucket, err)
	}
	return s.readState(ctx, from)
}

// readState returns imports.ErrNotFound if the bucket is missing. A setting that the target does not reveal counts as off.
func (s *Bucket) readState(ctx context.Context, from objects.Bucket) error {
	var versions versioning
	header, err := s.send(ctx, s3client.Request{Query: url.Values{"versioning": {""}}}, &versions)
	if isRefusal(err) { // only a listing tells wrong keys from a missing right or feature
		header, err = s.send(ctx, s3client.Request{Query: url.Values{"list-type": {"2"}, "max-keys": {"1"}, "prefix": {s.rules.Prefix()}}}, nil)
		if err != nil && s3client.AsError(err).Code == "AccessDenied" {
			return fmt.Errorf("%w (s3:ListBucket)", err)
		}
	}
	if err != nil {
		return err
	}
	state := &bucketState{hasVersions: versions.Status == enabled}
	if date, err := http.ParseTime(header.Get("Date")); err == nil {
		state.offset = time.Until(date)
	}
	if from.Lock.Enabled {
		var lock struct{ ObjectLockEnabled string }
		_, err := s.send(ctx, s3client.Request{Query: url.Values{"object-lock": {""}}}, &lock)
		if s3client.AsError(err).Status == http.StatusForbidden {
			return fmt.Errorf("read whether the bucket has object lock (s3:GetBucketObjectLockConfiguration): %w", err)
		}
		if err != nil && !isRefusal(err) {
			return err
		}
		state.hasLock = lock.ObjectLockEnabled == enabled
	}
	s.state.Store(state)
	return nil
}

// create creates the bucket with the versioning and the object lock of the source, as far as the target has them.
func (s *Bucket) create(ctx context.Context, from objects.Bucket) error {
	r := s3client.Request{Method: http.MethodPut, Header: http.Header{}}
	if region := s.client.Region; region != "us-east-1" && region != "auto" {
		r.Body = []byte("<CreateBucketConfiguration><LocationConstraint>" + region + "</LocationConstraint></CreateBucketConfiguration>")
	}
	if from.Lock.Enabled {
		r.Header.Set("X-Amz-Bucket-Object-Lock-Enabled", "true")
	}
	_, err := s.send(ctx, r, nil)
	if from.Lock.Enabled && s3client.AsError(err).Status == http.StatusNotImplemented {
		r.Header = nil
		_, err = s.send(ctx, r, nil)
	}
	if err != nil && s3client.AsError(err).Code != "BucketAlreadyOwnedByYou" {
		return err
	}
	if from.Versioning != objects.VersioningEnabled && !s.target.Features.HasVersions {
		return nil
	}
	if err := s.putDocument(ctx, "", "versioning", versioning{Status: enabled}); !isRefusal(err) {
		return err
	}
	return nil
}

// List implements remote.Bucket.
func (s *Bucket) List(ctx context.Context, prefix, after string, _ remote.Depth) plan.Listing {
	return func(yield func(plan.Version, error) bool) {
		for v, err := range s.reader.List(ctx, prefix, after) {
			v.Modified = v.Modified.Add(-s.state.Load().offset) // dates are compared by the clock here
			if !yield(v, classify(err)) {
				return
			}
		}
	}
}

// CheckListing implements remote.Bucket.
func (s *Bucket) CheckListing(ctx context.Context, prefix string) (string, error) {
	omission, err := s.reader.CheckListing(ctx, prefix)
	return omission, classify(err)
}

// CopiedVersions implements remote.Bucket.
func (s *Bucket) CopiedVersions(versions []plan.Version) []plan.Version {
	if v, r := s.current(versions); r != nil && !v.Marker {
		return []plan.Version{v}
	}
	return nil
}

// current returns the newest version of a key, and the rule that copies it. The rule is nil if the target is not to get that
// version.
func (s *Bucket) current(versions []plan.Version) (plan.Version, *rule.Rule) {
	if len(versions) == 0 {
		return plan.Version{}, nil
	}
	last := len(versions) - 1
	v, r := versions[last], s.rules.Of(versions)[last]
	if r != nil && v.Marker && !r.Deletes && !s.state.Load().hasVersions { // a deletion there would destroy the copy
		return v, nil
	}
	return v, r
}

// Open implements remote.Bucket. It opens the current version of the key.
func (s *Bucket) Open(ctx context.Context, v plan.Version) (plan.Version, io.ReadCloser, error) {
	there, err := s.head(ctx, v.Key, true)
	if err != nil {
		return v, nil, err
	}
	if there == nil {
		return v, nil, fmt.Errorf("the target lacks it: %w", imports.ErrNotFound)
	}
	if err := s.reader.CheckArchive(ctx, *there); err != nil {
		return v, nil, classify(err)
	}
	delete(there.Headers, etagHeader)
	for name, value := range s.target.Features.Defaults {
		if value == "" || value == there.Headers[name] {
			delete(there.Headers, name)
		}
	}
	return *there, s.reader.Range(ctx, *there, 0, there.Size), nil
}

// head returns the current version at the target, or nil.
func (s *Bucket) head(ctx context.Context, key string, expectsTags bool) (*plan.Version, error) {
	if plan.IsWriterRecord(key) { // it is no copy, so it must not be compared or deleted
		return nil, nil
	}
	v, header, err := s.reader.Head(ctx, key)
	if e := s3client.AsError(err); e.Status == http.StatusNotFound || e.Header.Get("X-Amz-Delete-Marker") == "true" {
		return nil, nil
	}
	if err != nil {
		return nil, classify(err)
	}
	f := &s.target.Features
	decodeMetadata(v.Headers)
	if f.EncryptsSilently {
		v.Encryption = "AES256"
	}
	if f.HasTags && (expectsTags || !f.CountsTags || countsTags(header)) {
		err = s.reader.ReadTags(ctx, v)
	}
	return &v, classify(err)
}

func countsTags(h http.Header) bool {
	count := h.Get("X-Amz-Tagging-Count")
	return count != "" && count != "0"
}

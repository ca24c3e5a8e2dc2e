package foreign

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"catena/chain/tablet"
	"catena/cmd/internal/copying/imports"
	"catena/cmd/internal/copying/plan"
	"catena/cmd/internal/copying/s3client"
	"catena/cmd/internal/replicate/remote"
	"catena/cmd/internal/replicate/writer"
	"catena/s3api/objects"
)

// This file stores the writer record at a foreign target, in the metadata of a small object with a reserved name. The record names
// the site that writes to the target. Package writer explains it.

const writerText = "Catena records here which site copies to this bucket, so that no outdated site overwrites it. Please keep this object.\n"

var errReserved = failure{
	cause: errors.New("keys that end in " + plan.WriterName + " are reserved at the target; rename or delete it here"),
	kind:  imports.ErrUnacceptable,
}

// ReadWriter implements remote.WriterRecords.
func (s *Bucket) ReadWriter(ctx context.Context, prefix string) (writer.Record, error) {
	header, err := s.send(ctx, s3client.Request{Method: http.MethodHead, Key: prefix + plan.WriterName}, nil)
	if errors.Is(err, imports.ErrNotFound) || header.Get("X-Amz-Delete-Marker") == "true" {
		return writer.Record{Prefix: prefix}, nil
	}
	if err != nil {
		return writer.Record{}, s.explainRecordError(ctx, err)
	}
	var r writer.Record
	text, err := base64.RawURLEncoding.DecodeString(header.Get(plan.WriterHeader))
	if err != nil || json.Unmarshal(text, &r) != nil {
		r = writer.Record{}
	}
	r.Prefix, r.Version = prefix, header.Get("Etag")
	return r, nil
}

// WriteWriter implements remote.WriterRecords. It uses a condition until the target has refused one that was true.
func (s *Bucket) WriteWriter(ctx context.Context, old, next writer.Record) error {
	isConditional := !s.refusesConditions.Load()
	err := s.putWriter(ctx, old, next, isConditional)
	if !isConditional || !isRefusal(err) {
		return s.explainRecordError(ctx, err)
	}
	now, err := s.ReadWriter(ctx, old.Prefix)
	if err != nil {
		return err
	}
	if now != old {
		return remote.ErrWriterRecordChanged
	}
	s.refusesConditions.Store(true)
	return s.explainRecordError(ctx, s.putWriter(ctx, old, next, false))
}

func (s *Bucket) putWriter(ctx context.Context, old, next writer.Record, isConditional bool) error {
	text, err := json.Marshal(next)
	if err != nil {
		return err
	}
	header := http.Header{"Content-Type": {"text/plain"}, plan.WriterHeader: {base64.RawURLEncoding.EncodeToString(text)}}
	switch {
	case isConditional && old.Version == "":
		header.Set("If-None-Match", "*")
	case isConditional:
		header.Set("If-Match", old.Version)
	}
	body := append([]byte(writerText), text...) // each record needs an ETag of its own
	_, err = s.send(ctx, s3client.Request{Method: http.MethodPut, Key: old.Prefix + plan.WriterName, Header: header, Body: body}, nil)
	return err
}

// explainRecordError adds remote.ErrNoRecord if the target works, but not for the record. That includes a full one, since
// deletions must still reach it.
func (s *Bucket) explainRecordError(ctx context.Context, err error) error {
	if !isRefusal(err) && !errors.Is(err, imports.ErrFull) {
		return err
	}
	if err := s.readState(ctx, objects.Bucket{Lock: objects.BucketLock{Enabled: s.HasLock()}}); err != nil {
		return err
	}
	return fmt.Errorf("%w: %w", remote.ErrNoWriterRecord, err)
}

// HasBytes reports whether the target has the bytes of a version, whatever others have done to its tags and metadata.
func (s *Bucket) HasBytes(ctx context.Context, v plan.Version) (bool, error) {
	there, err := s.head(ctx, v.Key, false)
	return there != nil && there.Size == v.Size && s.hasSameBytes(v, *there), err
}

// HasEarlier reports whether the target has the bytes of a version before the newest of these, including those that were kept here.
// The date of a copy cannot show that: it is the time of its arrival, which can be after the next write here.
func (s *Bucket) HasEarlier(ctx context.Context, versions []plan.Version) (bool, error) {
	newest := versions[len(versions)-1]
	kept, err := s.source.KeptBefore(ctx, newest.Key, newest.Modified)
	if err != nil || len(kept) == 0 && len(versions) == 1 {
		return false, err
	}
	there, err := s.head(ctx, newest.Key, false)
	if err != nil || there == nil {
		return false, err
	}
	isCopied := func(etag string) bool {
		return etag != "" && (etag == there.ETag || etag == there.Headers[etagHeader])
	}
	return slices.ContainsFunc(kept, func(o tablet.Object) bool { return isCopied(o.ETag) }) ||
		slices.ContainsFunc(versions[:len(versions)-1], func(v plan.Version) bool { return isCopied(v.ETag) }), nil
}

// Parts returns the parts of a copy that Open has returned, or nil if it has none or the target does not reveal them.
func (s *Bucket) Parts(ctx context.Context, there plan.Version) ([]plan.Part, error) {
	parts, err := s.reader.Parts(ctx, there)
	return parts, classify(err)
}

package foreign

import (
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"time"

	"golang.org/x/text/unicode/norm"

	"catena/cmd/internal/copying/imports"
	"catena/cmd/internal/copying/plan"
	"catena/cmd/internal/copying/s3client"
	"catena/cmd/internal/replicate/remote"
	"catena/s3api/objects"
)

// Sync implements remote.Bucket. It deletes the key at the target, corrects its tags and locks, or uploads the current version.
func (s *Bucket) Sync(ctx context.Context, t remote.Task) (remote.Work, error) {
	v, r := s.current(t.Versions)
	isTaken, err := s.isKeyTaken(ctx, t.Key)
	switch {
	case err != nil:
		return remote.Work{}, err
	case isTaken && r != nil && !v.Marker:
		return remote.Work{}, errKeyTaken
	case isTaken: // the copy belongs to the other key
		return remote.Work{}, nil
	case len(t.Versions) == 0 && len(t.Removed) > 0 && s.rules.HasDeletes():
		return s.remove(ctx, t.Key, func(there *plan.Version) bool {
			r := s.rules.Match(t.Key, there.Tags)
			return r != nil && r.Deletes
		})
	case r == nil:
		return remote.Work{}, nil
	case v.Marker:
		return s.remove(ctx, t.Key, func(*plan.Version) bool { return true })
	case plan.IsWriterRecord(t.Key):
		return remote.Work{}, errReserved
	}
	// A small new object is sent without asking. A locked one is not, because a needless second upload could not be removed.
	skipsHead := t.IsNew && v.Size <= remote.SmallBody && !v.Hold && !s.isRetained(v)
	if !skipsHead && len(t.Damaged) == 0 {
		there, err := s.head(ctx, t.Key, len(v.Tags) > 0)
		if err != nil && !isRefusal(err) { // only the response to the upload tells the reason for a refusal
			return remote.Work{}, err
		}
		if err == nil && there != nil && s.contentDifference(v, *there) == "" {
			work, err := s.setAttributes(ctx, v, *there)
			if err != nil || !work.HasWritten {
				return work, err
			}
			// SeaweedFS changes other metadata along with a legal hold.
			if difference, err := s.Inspect(ctx, t.Key, t.Versions); err != nil || difference == "" {
				return work, err
			}
		}
	}
	return s.upload(ctx, v, r.StorageClass)
}

var errKeyTaken = failure{
	cause: errors.New("another key here is the same text in Unicode, and the target can keep only one of them; rename either"),
	kind:  imports.ErrUnacceptable,
}

// isKeyTaken reports whether the target would confuse a key with its normalized spelling, which has an object here too.
func (s *Bucket) isKeyTaken(ctx context.Context, key string) (bool, error) {
	if !s.target.Features.NormalizesKeys || norm.NFC.IsNormalString(key) {
		return false, nil
	}
	versions, err := s.source.Versions(ctx, norm.NFC.String(key), true)
	return len(versions) > 0 && !versions[len(versions)-1].Marker, err
}

// remove deletes a key if the target has it, and isFollowed accepts its copy. It asks first, because a second DELETE would add a
// second marker.
func (s *Bucket) remove(ctx context.Context, key string, isFollowed func(*plan.Version) bool) (remote.Work, error) {
	there, err := s.head(ctx, key, false)
	if s3client.AsError(err).Status == http.StatusBadRequest { // the target cannot have such a key
		return remote.Work{}, nil
	}
	if err != nil || there == nil || !isFollowed(there) {
		return remote.Work{}, err
	}
	_, err = s.send(ctx, s3client.Request{Method: http.MethodDelete, Key: key}, nil)
	if err != nil {
		err = fmt.Errorf("delete it: %w", err)
	}
	return remote.Work{HasWritten: true}, err
}

func (s *Bucket) setAttributes(ctx context.Context, v, there plan.Version) (work remote.Work, err error) {
	if s.needsRetention(v, there) {
		work.HasWritten = true
		if err := s.putRetention(ctx, v, there); err != nil {
			return work, fmt.Errorf("set its retention: %w", err)
		}
	}
	if s.needsLegalHold(v, there) {
		work.HasWritten = true
		if err := s.putLegalHold(ctx, v.Key, v.Hold); err != nil {
			return work, fmt.Errorf("set its legal hold: %w", err)
		}
	}
	if s.needsTags(v, there) {
		work.HasWritten = true
		if err := s.putTags(ctx, v.Key, v.Tags); err != nil {
			return work, fmt.Errorf("set its tags: %w", err)
		}
	}
	return work, nil
}

// putRetention sets the stricter mode and the later date of both sides.
func (s *Bucket) putRetention(ctx context.Context, v, there plan.Version) error {
	mode, until := v.LockMode, v.RetainUntil
	if there.RetainUntil.After(until) {
		until = there.RetainUntil
	}
	if there.LockMode == objects.Compliance.String() {
		mode = there.LockMode
	}
	return s.putDocument(ctx, v.Key, "retention", struct {
		XMLName               xml.Name `xml:"Retention"`
		Mode, RetainUntilDate string
	}{Mode: mode, RetainUntilDate: formatRetention(until)})
}

// formatRetention rounds up, because some services keep only seconds.
func formatRetention(until time.Time) string {
	return until.Add(time.Second - 1).UTC().Format(time.RFC3339)
}

func (s *Bucket) putLegalHold(ctx context.Context, key string, isOn bool) error {
	status := objects.HoldOff
	if isOn {
		status = objects.HoldOn
	}
	return s.putDocument(ctx, key, "legal-hold", struct {
		XMLName xml.Name `xml:"LegalHold"`
		Status  string
	}{Status: status.String()})
}

func (s *Bucket) putTags(ctx context.Context, key string, tags map[string]string) error {
	if len(tags) == 0 {
		_, err := s.send(ctx, s3client.Request{Method: http.MethodDelete, Key: key, Query: url.Values{"tagging": {""}}}, nil)
		return err
	}
	var document struct {
		XMLName xml.Name      `xml:"Tagging"`
		Tags    []objects.Tag `xml:"TagSet>Tag"`
	}
	for _, name := range slices.Sorted(maps.Keys(tags)) {
		document.Tags = append(document.Tags, objects.Tag{Key: name, Value: tags[name]})
	}
	return s.putDocument(ctx, key, "tagging", document)
}

package foreign

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"time"

	"catena/cmd/internal/copying/plan"
	"catena/cmd/internal/replicate/remote"
	"catena/s3api/objects"
)

// This file decides whether the copy at a foreign target equals the version here. The target may compute other ETags, so a copy can
// carry the ETag from here in its metadata (etagHeader). A listing does not show that, and only a HEAD can prove such a copy equal.

// clockSlack covers the error in the measured offset of the target's clock, and dates that are rounded to seconds.
const clockSlack = 5 * time.Second

// MayDiffer implements remote.Bucket. If only the ETags differ, a HEAD is needed once after either side has
// been written, because the last comparison has inspected all that is older.
func (s *Bucket) MayDiffer(p plan.Pair, depth remote.Depth) bool {
	v, r := s.current(p.Source)
	switch {
	case r == nil:
		return false
	case v.Marker:
		return len(p.Target) > 0
	case len(p.Target) == 0, depth.IsDeep, p.Target[0].Size != v.Size:
		return true
	case p.Target[0].ETag == v.ETag:
		return false
	}
	written, checked := p.Target[0].Modified, depth.CheckedUpTo.Add(-clockSlack)
	isStale := written.Add(clockSlack).Before(v.Modified)
	return isStale || !written.Before(checked) || !v.Modified.Before(checked)
}

// Inspect implements remote.Bucket.
func (s *Bucket) Inspect(ctx context.Context, key string, versions []plan.Version) (string, error) {
	v, r := s.current(versions)
	if r == nil {
		return "", nil
	}
	there, err := s.head(ctx, key, len(v.Tags) > 0)
	switch {
	case err != nil, v.Marker && there == nil:
		return "", err
	case v.Marker:
		return "it is deleted here, but not at the target", nil
	case there == nil:
		return "it is missing at the target", nil
	}
	if what := s.contentDifference(v, *there); what != "" {
		return "its " + what + " differs", nil
	}
	if s.needsTags(v, *there) || s.needsRetention(v, *there) || s.needsLegalHold(v, *there) {
		return "its tags, retention or legal hold differ", nil
	}
	return "", nil
}

// contentDifference names what only a new upload can correct, or returns "".
func (s *Bucket) contentDifference(v, there plan.Version) string {
	switch {
	case v.Size != there.Size:
		return "size"
	case !s.hasSameBytes(v, there):
		return "ETag"
	case v.Encryption != "" && there.Encryption == "":
		return "encryption"
	case !maps.Equal(userMetadata(v), userMetadata(there)):
		return "metadata"
	case slices.ContainsFunc(s.target.Features.Headers, func(name string) bool { return !s.isSameHeader(name, v, there) }):
		return "metadata"
	}
	return ""
}

func (s *Bucket) hasSameBytes(v, there plan.Version) bool {
	if v.ETag == there.ETag || v.ETag == there.Headers[etagHeader] {
		return true
	}
	// If the metadata had no room for etagHeader, a copy counts as equal if it is clearly younger than the version.
	hasRoomForETag := hasRoom(metadataToSend(v, s.target.Features.NeedsASCII), etagHeader, v.ETag)
	return !hasRoomForETag && there.Modified.Add(-s.state.Load().offset).After(v.Modified.Add(clockSlack))
}

func (s *Bucket) isSameHeader(name string, v, there plan.Version) bool {
	want, got := v.Headers[name], there.Headers[name]
	if want == "" && got == s.target.Features.Defaults[name] {
		return true
	}
	switch name {
	case "content-type":
		return want == "" || want == got // each service has its own default
	case "expires":
		wantTime, err := http.ParseTime(want)
		gotTime, _ := http.ParseTime(got)
		return want != "" && err != nil || wantTime.Equal(gotTime) // stores drop or refuse what is no date
	}
	return want == got
}

func (s *Bucket) needsTags(v, there plan.Version) bool {
	return s.target.Features.HasTags && !maps.Equal(v.Tags, there.Tags)
}

// isRetained reports whether a version has a retention that the target can get. Services refuse one that ends while it is sent.
func (s *Bucket) isRetained(v plan.Version) bool {
	state := s.state.Load()
	return state.hasLock && v.LockMode != "" && time.Until(v.RetainUntil) > max(state.offset, 0)+clockSlack
}

// needsRetention reports whether the copy has a weaker retention than the version.
func (s *Bucket) needsRetention(v, there plan.Version) bool {
	compliance := objects.Compliance.String()
	return s.isRetained(v) && (there.RetainUntil.Before(v.RetainUntil) || v.LockMode == compliance && there.LockMode != compliance)
}

func (s *Bucket) needsLegalHold(v, there plan.Version) bool {
	return s.HasLock() && v.Hold != there.Hold
}

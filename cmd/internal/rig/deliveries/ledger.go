package deliveries

import (
	"slices"
	"strings"

	"catena/cmd/internal/events/message"
)

// The buckets of a Load. Only LockedBucket has versions. BoundedBucket sends to BoundedTarget, and the others to Target.
const (
	PlainBucket   = "events-plain"
	LockedBucket  = "events-locked"
	BoundedBucket = "events-bounded"
)

// Buckets returns the names of the buckets of a Load.
func Buckets() []string { return []string{PlainBucket, LockedBucket, BoundedBucket} }

// ExpiringPrefix begins the keys that expire after one day. Each has at most one write.
const ExpiringPrefix = "x"

// Path names a key.
type Path struct{ Bucket, Key string }

func (p Path) String() string { return p.Bucket + "/" + p.Key }

func (p Path) expires() bool { return strings.HasPrefix(p.Key, ExpiringPrefix) }

// Attributes are the parts of a version that can change.
type Attributes struct {
	// Tags is the number of tags.
	Tags   int
	IsHeld bool
	// Until is the end of the retention in seconds since 1970, or 0.
	Until int64
}

// Version is an object or a delete marker. Its ID is empty in a bucket without versions.
type Version struct {
	ID, ETag string
	IsMarker bool
	Attributes
}

// Write is a request that changes its key.
type Write struct {
	// Name is that of its event.
	Name message.Name
	// Version is the one that it adds or removes, or the one that it updates, with the new attributes. The id of a new version is
	// known only after an acknowledgement.
	Version
	// Source is the id of the version that a restore copies. Any other copy reads SourceKey in PlainBucket.
	Source string
	// IsUnknown is set if the outcome is unknown. Only the last write of a key may have it.
	IsUnknown bool
}

// AddsVersion reports whether the write adds an object or a delete marker.
func (w *Write) AddsVersion() bool {
	return slices.Contains([]message.Name{message.Put, message.Copy, message.CompleteMultipartUpload, message.DeleteMarkerCreated}, w.Name)
}

// History is the ledger of one key.
type History struct {
	// Writes omits those that have certainly had no effect.
	Writes []Write
	// Final has the versions after the run, newest first. Only one that an unknown write names needs its Attributes.
	Final []Version
}

// versionsAfter returns the versions that some acknowledged writes leave, newest first.
func versionsAfter(p Path, writes []Write) (versions []Version) {
	for _, w := range writes {
		i := slices.IndexFunc(versions, func(v Version) bool { return v.ID == w.ID })
		switch {
		case w.AddsVersion() && p.Bucket == LockedBucket:
			versions = slices.Insert(versions, 0, w.Version)
		case w.AddsVersion():
			versions = []Version{w.Version}
		case w.Name == message.Delete:
			versions = slices.Delete(versions, i, i+1)
		default:
			versions[i] = w.Version
		}
	}
	return versions
}

// happened returns the writes that have taken effect, including an expiry.
func (h *History) happened(p Path, hasEvents bool) []Write {
	writes := slices.Clone(h.Writes)
	if n := len(writes) - 1; n >= 0 && writes[n].IsUnknown {
		last := &writes[n]
		// An object that has expired leaves no trace. It must then have both of its events, or none.
		mayHaveExpired := p.expires() && p.Bucket != LockedBucket && len(h.Final) == 0
		if !(mayHaveExpired && hasEvents) && !h.shows(p, last, versionsAfter(p, writes[:n])) {
			return writes[:n]
		}
		if last.AddsVersion() && p.Bucket == LockedBucket {
			last.ID = h.Final[len(h.Final)-len(versionsAfter(p, writes))].ID
		}
	}
	switch {
	case !p.expires() || len(writes) == 0:
	case len(h.Final) == 0:
		writes = append(writes, Write{Name: message.ExpirationDelete})
	case h.Final[0].IsMarker:
		writes = append(writes, Write{Name: message.ExpirationMarkerCreated, Version: h.Final[0]})
	}
	return writes
}

// shows reports whether the final state has the effect of a write on the versions before it.
func (h *History) shows(p Path, w *Write, before []Version) bool {
	switch {
	case w.AddsVersion() && p.Bucket == LockedBucket:
		return len(h.Final) > len(before)
	case w.AddsVersion():
		return len(h.Final) > 0 && h.Final[0].ETag == w.ETag
	case w.Name == message.Delete:
		return len(h.Final) < len(before)
	}
	return slices.Contains(h.Final, w.Version)
}

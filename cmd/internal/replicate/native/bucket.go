package native

import (
	"context"
	"io"
	"slices"

	"catena/chain/tablet"
	"catena/cmd/internal/copying/plan"
	"catena/cmd/internal/copying/protocol"
	"catena/cmd/internal/replicate/local"
	"catena/cmd/internal/replicate/remote"
	"catena/cmd/internal/replicate/rule"
	"catena/cmd/internal/replicate/writer"
	"catena/s3api/objects"
)

// Bucket implements remote.Bucket for another Catena.
type Bucket struct {
	Peer    remote.Peer
	Source  local.Bucket
	Rules   rule.Rules
	Streams remote.Streams
	// CopiesACLs is set for a standby. Any other target has its own rules of access.
	CopiesACLs bool
	// UnconfirmedChanges returns the change rows of a key. It is nil unless the target is a standby. See clientchanges.go.
	UnconfirmedChanges func(ctx context.Context, key string) ([]tablet.Change, error)
}

// Prepare implements remote.Bucket.
func (s *Bucket) Prepare(ctx context.Context, source objects.Bucket) error {
	_, err := s.Peer.Prepare(ctx, source, false)
	return err
}

// List implements remote.Bucket.
func (s *Bucket) List(ctx context.Context, prefix, after string, depth remote.Depth) plan.Listing {
	return protocol.Listing(after, func(at protocol.Cursor) ([]protocol.Version, protocol.Cursor, error) {
		return s.Peer.List(ctx, prefix, at, depth.IsDeep)
	})
}

// CheckListing implements remote.Bucket. A Catena lists all that it has.
func (s *Bucket) CheckListing(context.Context, string) (string, error) { return "", nil }

// versions returns those of a key at the target, oldest first.
func (s *Bucket) versions(ctx context.Context, key string) ([]plan.Version, error) {
	listed, err := s.Peer.Versions(ctx, key)
	var versions []plan.Version
	for _, v := range slices.Backward(listed) {
		versions = append(versions, protocol.ToPlan(v))
	}
	return versions, err
}

// MayDiffer implements remote.Bucket. The listings show all properties, so the depth makes no difference.
func (s *Bucket) MayDiffer(p plan.Pair, _ remote.Depth) bool {
	return s.difference(p.Source, p.Target) != ""
}

// Inspect implements remote.Bucket.
func (s *Bucket) Inspect(ctx context.Context, key string, versions []plan.Version) (string, error) {
	copies, err := s.versions(ctx, key)
	if err != nil {
		return "", err
	}
	k := &keySync{Bucket: s, Task: remote.Task{Key: key, Versions: slices.Clone(versions)}}
	index := plan.NewHistory(plan.Pair{Target: copies})
	for i, v := range versions {
		if k.Versions[i], err = k.withLocks(ctx, v, index.Copy(v.ID)); err != nil {
			return "", err
		}
	}
	return s.difference(k.Versions, copies), nil
}

// difference returns the first thing that Sync would add or change, or "".
func (s *Bucket) difference(versions, copies []plan.Version) string {
	index := plan.NewHistory(plan.Pair{Target: copies})
	for _, v := range s.wanted(versions, copies) {
		there := index.Copy(v.ID)
		action, reason := index.Offer(v)
		switch {
		case there == nil:
			reason = "it is missing at the target"
		case action == plan.Keep && !s.hasAttributes(v, there.Attributes):
			reason = "its tags, retention, legal hold or ACL differ"
		}
		if reason != "" && v.ID != plan.NullID {
			return "version " + v.ID + ": " + reason
		}
		if reason != "" {
			return reason
		}
	}
	return ""
}

// wanted returns the versions that the target should have, oldest first.
func (s *Bucket) wanted(versions, copies []plan.Version) []plan.Version {
	hasNullData := slices.ContainsFunc(copies, func(v plan.Version) bool { return v.ID == plan.NullID && !v.Marker })
	var wanted []plan.Version
	for i, r := range s.Rules.Of(versions) {
		v := versions[i]
		isDestructive := v.Marker && v.ID == plan.NullID && hasNullData // with suspended versioning, a marker replaces data
		if r != nil && (r.Deletes || !isDestructive) {
			wanted = append(wanted, v)
		}
	}
	return wanted
}

func (s *Bucket) hasAttributes(v plan.Version, there plan.Attributes) bool {
	want := v.Attributes
	if !s.CopiesACLs {
		want.ACL = there.ACL
	}
	return v.Marker || want.Equal(there)
}

// CopiedVersions implements remote.Bucket.
func (s *Bucket) CopiedVersions(versions []plan.Version) []plan.Version {
	return slices.DeleteFunc(s.wanted(versions, nil), func(v plan.Version) bool { return v.Marker })
}

// Open implements remote.Bucket.
func (s *Bucket) Open(ctx context.Context, v plan.Version) (plan.Version, io.ReadCloser, error) {
	body, err := s.Peer.Open(ctx, protocol.FromPlan(v))
	return v, body, err
}

// ReadWriter implements remote.WriterRecords.
func (s *Bucket) ReadWriter(ctx context.Context, prefix string) (writer.Record, error) {
	return s.Peer.ReadWriter(ctx, prefix)
}

// WriteWriter implements remote.WriterRecords.
func (s *Bucket) WriteWriter(ctx context.Context, old, next writer.Record) error {
	return s.Peer.WriteWriter(ctx, old, next)
}

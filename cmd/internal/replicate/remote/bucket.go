package remote

import (
	"context"
	"errors"
	"io"
	"net/http"
	"time"

	"catena/chain/tablet"
	"catena/cmd/internal/copying/imports"
	"catena/cmd/internal/copying/plan"
	"catena/cmd/internal/copying/protocol"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/replicate/rule"
	"catena/s3api/cluster"
	"catena/s3api/objects"
)

// A Bucket and a Peer return these errors, and those of package imports.
var (
	// ErrFenced means that the target no longer accepts this source. Only an operator can change that.
	ErrFenced = errors.New("the target refuses this source")
	// ErrNotCatena means that the server does not know the protocol between two Catenas.
	ErrNotCatena = errors.New("the target is not a Catena that accepts replicas")
	// ErrDamaged means that a Catena lists a copy, but has no intact data for it.
	ErrDamaged = errors.New("the copy is damaged")
)

// Access has all that is needed to reach a target.
type Access struct {
	Replication rule.Replication
	Secret      string
	Transport   http.RoundTripper
	// ThrottledFor is how long a request is repeated that a foreign target throttles.
	ThrottledFor time.Duration
}

// Bucket is the bucket at a target. Packages native and foreign implement it. Its methods are safe for concurrent use, can be
// repeated, and do not retry.
type Bucket interface {
	WriterRecords
	// Prepare checks that the bucket can be reached, and creates it if it is missing. It precedes all other calls.
	Prepare(ctx context.Context, source objects.Bucket) error
	// List lists the keys with a prefix after the given key. For a deep comparison, a Catena also finds the copies whose data it has lost.
	List(ctx context.Context, prefix, after string, s Depth) plan.Listing
	// CheckListing precedes a listing that must not lack a key. It returns why List may still omit keys, or "".
	CheckListing(ctx context.Context, prefix string) (omission string, err error)
	// MayDiffer reports whether the listings fail to prove a key equal, so that Inspect is needed. It sends no request.
	MayDiffer(p plan.Pair, s Depth) bool
	// Inspect asks the target for a key, and returns how it differs from the versions here, or "".
	Inspect(ctx context.Context, key string, versions []plan.Version) (difference string, err error)
	// Sync makes the target agree with a task. Without an error, the target has confirmed all changes.
	// The error is local.ErrGone if a version of the task has been deleted meanwhile.
	Sync(ctx context.Context, t Task) (Work, error)
	// CopiedVersions returns those versions of a key of which the target should have the bytes.
	CopiedVersions(versions []plan.Version) []plan.Version
	// Open returns the bytes of a version at the target, and its details.
	Open(ctx context.Context, v plan.Version) (plan.Version, io.ReadCloser, error)
}

// Depth is how closely a comparison looks at what listings do not show.
type Depth struct {
	// IsDeep makes it inspect each key that a listing cannot prove equal.
	IsDeep bool
	// CheckedUpTo is the start of the last complete comparison. It has checked what both sides had by then.
	CheckedUpTo time.Time
}

// Task is the state that one key should have at the target.
type Task struct {
	Key string
	// Versions has those that exist here, oldest first.
	Versions []plan.Version
	// Changes has the change rows that have caused the task, if any.
	Changes []tablet.Change
	// Removed has the ids of the versions to remove. A client has deleted them, except in the resync of a standby. An id that is in
	// Versions too exists again, and stays.
	Removed []string
	// Damaged has the ids whose copies have the wrong bytes.
	Damaged []string
	// IsNew is set if the target probably lacks the newest version, so that asking is a waste of time.
	IsNew bool
	// IsInherited is set if another process may have begun the task. Its request may still be on its way.
	IsInherited bool
}

// Work is what Sync has done. It is also valid with an error.
type Work struct {
	// HasWritten is set if a change was sent, whatever its outcome.
	HasWritten     bool
	Objects, Bytes int64
}

// TargetHealth is what a Catena has reported about its own data. Release 0.4 reports nothing, so all fields are zero.
type TargetHealth struct {
	Health *adminapi.SiteHealth
	// RecoveryID changes whenever the target is recovered or gives up data.
	RecoveryID string
	// DamagedKeys has some keys of the bucket with versions that it cannot read.
	DamagedKeys []string
}

// Dial returns the client for a bucket at another Catena. It sends no request.
type Dial func(Access) Peer

// Peer is the client for a bucket at another Catena. Package replica implements it.
type Peer interface {
	WriterRecords
	// Prepare makes the bucket a replica of the source, which accepts no other writer, with the source's versioning and object lock.
	// Each gateway calls it often.
	Prepare(ctx context.Context, source objects.Bucket, isDryRun bool) (notes []string, err error)
	// Health returns what the last successful Prepare has learned, or nil before that. It sends no request.
	Health() *TargetHealth
	// List returns a page in the order of keys, newest first. next is zero after the last page.
	List(ctx context.Context, prefix string, after protocol.Cursor, findsLost bool) (page []protocol.Version, next protocol.Cursor, err error)
	// Versions returns the versions of one key, newest first. It finds those that are lost.
	Versions(ctx context.Context, key string) ([]protocol.Version, error)
	// Write makes one request of an import, and adds the kinds of this package to its error.
	Write(attempt func(*imports.Run) error) error
	Open(ctx context.Context, v protocol.Version) (io.ReadCloser, error)
	// NextDamage is like that of cluster.Cluster.
	NextDamage(ctx context.Context, key, id string, offset int64) (cluster.Damage, error)
}

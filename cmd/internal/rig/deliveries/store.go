package deliveries

import (
	"context"
	"strconv"

	"catena/cmd/internal/events/target"
	"catena/s3api/objects"
	"catena/s3api/s3xml"
)

// The names of the targets of a Load.
const (
	Target        = "ledger"
	BoundedTarget = "bounded"
)

// bound is the max_backlog of BoundedTarget.
const bound = 8

// SourceKey is the object in PlainBucket that copies read. It is older than the rules, and so has no event.
const SourceKey = "source"

// Targets returns the targets that the store must have before Load.Prepare. Their messages must reach the load's Receiver.
func Targets(endpoint string) []target.Target {
	return []target.Target{
		{Name: Target, Kind: target.Webhook, Options: map[string]string{"endpoint": endpoint}},
		{Name: BoundedTarget, Kind: target.Webhook, Options: map[string]string{"endpoint": endpoint, target.MaxBacklog: strconv.Itoa(bound)}},
	}
}

// Store is a gateway. It repeats no request, and returns an *objects.Error for a failure. After KindUnavailable, KindSlowDown,
// KindFull and KindConflict, a write must have had no effect.
type Store interface {
	// CreateBucket creates a bucket unless it exists. Object lock implies versioning.
	CreateBucket(ctx context.Context, bucket string, withLock bool) error
	// SetRules sets the notification rules, and a lifecycle rule that expires current versions below ExpiringPrefix after one day.
	SetRules(ctx context.Context, bucket string, n s3xml.Notification) error
	// Write performs a write, and returns the id of the version that it has added. An upload has one part. A retention is in the
	// mode governance, which each write bypasses.
	Write(ctx context.Context, p Path, w Write, body []byte) (id string, err error)
	ListVersions(ctx context.Context, l objects.ListVersions) (objects.VersionPage, error)
	Attributes(ctx context.Context, p Path, id string) (Attributes, error)
	// Backlog returns current counts.
	Backlog(ctx context.Context) (Backlog, error)
}

// Backlog has the counts of the events that have not been delivered.
type Backlog struct {
	Waiting int
	// Dropped has a count for each target.
	Dropped map[string]int
}

// hadNoEffect reports whether a fault explains an error, and a write has certainly not been applied.
func hadNoEffect(err error) bool {
	k := objects.KindOf(err)
	return k == objects.KindUnavailable || k == objects.KindSlowDown || k == objects.KindFull || k == objects.KindConflict
}

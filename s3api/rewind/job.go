package rewind

import (
	"context"
	"fmt"
	"time"

	"catena/s3api/internal/storedjob"
)

// Request describes a restore or a clone.
type Request struct {
	Bucket string `json:"bucket"`
	// Into is the bucket that a clone creates; empty for a restore.
	Into string `json:"into,omitempty"`
	// When is the point in time, in a form that ParseTime accepts.
	When string `json:"when"`
	// Prefix selects the keys.
	Prefix string `json:"prefix,omitempty"`
	// Restart abandons an unfinished restore of the bucket.
	Restart bool `json:"-"`
}

// Job is the state of a restore or a clone. It is stored as JSON, so fields must keep their names.
type Job struct {
	Request
	ID string `json:"id"`
	// At is When, resolved relative to Started. Both are whole milliseconds, like version timestamps.
	At      time.Time `json:"at"`
	Started time.Time `json:"started"`
	// After is the cursor: the last key that is finished.
	After []byte `json:"after,omitempty"`
	Done  bool   `json:"done,omitempty"`
	Counts
	// Failures lists the first maxFailures failed keys.
	Failures []Failure `json:"failures,omitempty"`

	// rev is the Rev of the setting from which the job was loaded.
	rev uint64
}

// Counts holds the number of keys for each outcome.
type Counts struct {
	// Unchanged keys had the wanted state already.
	Unchanged int64 `json:"unchanged"`
	// Restored keys got an object. Bytes is the size of these objects.
	Restored int64 `json:"restored"`
	Bytes    int64 `json:"bytes"`
	// Deleted keys got a delete marker.
	Deleted int64 `json:"deleted"`
	// Skipped keys were written by clients after the job began, and are left alone.
	Skipped int64 `json:"skipped"`
	// Failed keys have a version that is damaged, or that was removed while the job worked on it.
	Failed int64 `json:"failed"`
}

// Failure is a key that a job could not restore.
type Failure struct {
	Key    string `json:"key"`
	Reason string `json:"reason"`
}

// maxFailures limits the size of a stored job. The log has all failures.
const maxFailures = 20

// Refusal is the error for a request that cannot succeed if it is retried. Its message is for operators.
type Refusal struct {
	Reason string
	// NeedsRestart is set if an unfinished restore is in the way.
	NeedsRestart bool
}

// Error implements error.
func (r *Refusal) Error() string { return r.Reason }

func refuse(format string, args ...any) error { return &Refusal{Reason: fmt.Sprintf(format, args...)} }

// kind returns where the job is stored. A bucket has one restore, and one clone for each target.
func (q Request) kind() storedjob.Kind {
	if q.Into == "" {
		return storedjob.Kind{Setting: "restore"}
	}
	return storedjob.Kind{Setting: "clone/" + q.Into}
}

// load returns the stored job for a request. Its ID is empty if there is none.
func (r *Runner) load(ctx context.Context, q Request) (j Job, err error) {
	j.rev, err = q.kind().Load(ctx, r.cfg.Store, q.Bucket, &j)
	return j, err
}

// save stores a job. It fails with KindConflict if the setting has changed since the job was loaded.
func (r *Runner) save(ctx context.Context, j *Job) error {
	return j.kind().Save(ctx, r.cfg.Store, j.Bucket, j.rev, j)
}

package rewind

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"catena/s3api/objects"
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

// settingName returns the name of the setting that stores the job. A bucket has one restore, and one clone for each target.
func (q Request) settingName() string {
	if q.Into == "" {
		return "restore"
	}
	return "clone/" + q.Into
}

// load returns the stored job for a request. Its ID is empty if there is none.
func (r *Runner) load(ctx context.Context, q Request) (Job, error) {
	s, err := r.cfg.Store.Setting(ctx, q.Bucket, q.settingName())
	j := Job{rev: s.Rev}
	if err != nil || s.Rev == 0 {
		return j, err
	}
	if err := json.Unmarshal(s.Value, &j); err != nil {
		return j, fmt.Errorf("rewind: decode setting %s of bucket %s: %w", q.settingName(), q.Bucket, err)
	}
	return j, nil
}

// save stores a job. It fails with KindConflict if the setting has changed since the job was loaded.
func (r *Runner) save(ctx context.Context, j *Job) error {
	value, err := json.Marshal(j)
	if err != nil {
		return err
	}
	return r.cfg.Store.PutSetting(ctx, objects.PutSetting{Bucket: j.Bucket, Name: j.settingName(), Value: value, Compare: true, IfRev: j.rev})
}

package adminapi

import (
	"errors"
	"time"
)

// OpRewind begins, advances or previews a restore or a clone of a bucket.
var OpRewind = declare[RewindRequest, Rewind](Route{Path: "/v1/buckets/rewind", Parallel: 4, Replay: ReplayJobs})

// RewindRequest is the body of POST /v1/buckets/rewind. A request without `job` begins a restore or a clone, or finds the unfinished one, and
// changes no key. Repeat it with the `job` of the response until `done` is true. Each of these requests does a few seconds of work; without
// them, the job rests. After a 503, send the request again.
type RewindRequest struct {
	Bucket string `json:"bucket"` // the bucket with the versions
	Into   string `json:"into"`   // the bucket that a clone creates; empty or omitted for a restore
	// At is a time in RFC 3339, or a duration before the server's present time, such as `90m` or `7d`. The same text finds an unfinished job
	// again.
	At      string `json:"at"`
	Prefix  string `json:"prefix"`  // only keys with this prefix
	Restart bool   `json:"restart"` // if true, abandon an unfinished restore of the bucket
	Job     string `json:"job"`     // the job to advance
	// DryRun is true to count what the job would do with some keys, and store nothing. Repeat the request with the `at` and `after` of the
	// response until `done` is true, and add up the counts.
	DryRun bool   `json:"dry_run"`
	After  string `json:"after"` // for a dry run: the key after which it continues
}

// Validate returns an error if the request is malformed. The cluster checks At.
func (r RewindRequest) Validate() error {
	switch {
	case r.Into == r.Bucket && r.Into != "":
		return errors.New("a clone needs another name than its source")
	case len(r.Prefix) > maxKey || len(r.After) > maxKey:
		return errors.New("a key or a prefix has at most 1024 bytes")
	case r.Restart && r.Into != "":
		return errors.New("only a restore can be restarted")
	case r.DryRun && r.Job != "", !r.DryRun && r.After != "":
		return errors.New("a dry run continues with after, and any other request with job")
	case r.Into != "":
		return CheckBucketNames(r.Bucket, r.Into)
	}
	return CheckBucketNames(r.Bucket)
}

// Rewind is the progress of a restore or a clone. Its times have milliseconds, like those of versions.
type Rewind struct {
	Job       string      `json:"job"`            // the id of the job; empty for a dry run
	Resumed   bool        `json:"resumed"`        // whether the request has found an unfinished job
	At        time.Time   `json:"at"`             // the moment whose state the job restores
	Started   time.Time   `json:"started"`        // when the job began. A restore to this time undoes a restore
	After     string      `json:"after"`          // the key up to which the work is done
	Done      bool        `json:"done"`           // whether all keys are done
	Restored  int64       `json:"restored"`       // the number of keys that got an object
	Bytes     int64       `json:"restored_bytes"` // the size of these objects
	Deleted   int64       `json:"deleted"`        // the number of keys that got a delete marker
	Unchanged int64       `json:"unchanged"`      // the number of keys that had the wanted state already
	Skipped   int64       `json:"skipped"`        // the number of keys that clients wrote after `started`, and that keep this state
	Failed    int64       `json:"failed"`         // the number of keys whose version is damaged, or was removed while the job worked on it
	Failures  []FailedKey `json:"failures"`       // the first 20 of these
}

// FailedKey is a key that a restore or a clone could not write.
type FailedKey struct {
	Key    string `json:"key"`
	Reason string `json:"reason"` // for people
}

// Keys returns the number of keys that the job has seen.
func (r *Rewind) Keys() int64 { return r.Restored + r.Deleted + r.Unchanged + r.Skipped + r.Failed }

// AddPage adds the next page of a dry run to the sum of the earlier ones.
func (sum *Rewind) AddPage(page Rewind) {
	page.Restored += sum.Restored
	page.Bytes += sum.Bytes
	page.Deleted += sum.Deleted
	page.Unchanged += sum.Unchanged
	page.Skipped += sum.Skipped
	page.Failed += sum.Failed
	page.Failures = append(page.Failures, sum.Failures...)
	*sum = page
}

package adminapi

import (
	"errors"
	"time"
)

// OpRewind begins, advances or previews a restore or a clone of a bucket.
var OpRewind = declare[RewindRequest, Rewind](Route{Path: "/v1/buckets/rewind", Parallel: 4, Replay: ReplayJobs, NeedsChains: true})

// RewindRequest is the body of POST /v1/buckets/rewind.
type RewindRequest struct {
	Bucket string `json:"bucket"`
	// Into is the bucket that a clone creates; empty for a restore.
	Into string `json:"into"`
	// At is a time in the format of RFC 3339, or a duration ago.
	At     string `json:"at"`
	Prefix string `json:"prefix"`
	// Restart abandons an unfinished restore.
	Restart bool `json:"restart"`
	// Job is the job to advance. If it is empty, the request begins one or finds the unfinished one.
	Job string `json:"job"`
	// DryRun counts what a new job would do with some keys after After.
	DryRun bool   `json:"dry_run"`
	After  string `json:"after"`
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

// Rewind is the progress of a restore or a clone, like rewind.Job.
type Rewind struct {
	Job       string      `json:"job"`
	Resumed   bool        `json:"resumed"`
	At        time.Time   `json:"at"`
	Started   time.Time   `json:"started"`
	After     string      `json:"after"`
	Done      bool        `json:"done"`
	Restored  int64       `json:"restored"`
	Bytes     int64       `json:"restored_bytes"`
	Deleted   int64       `json:"deleted"`
	Unchanged int64       `json:"unchanged"`
	Skipped   int64       `json:"skipped"`
	Failed    int64       `json:"failed"`
	Failures  []FailedKey `json:"failures"`
}

// FailedKey is a key that a restore or a clone could not write.
type FailedKey struct {
	Key    string `json:"key"`
	Reason string `json:"reason"`
}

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

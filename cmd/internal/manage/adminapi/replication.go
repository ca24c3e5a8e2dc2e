package adminapi

import (
	"errors"
	"slices"
	"time"
)

// OpAddReplication starts or changes the replication of a bucket to a target.
var OpAddReplication = declare[AddReplication, AddedReplication](Route{Path: "/v1/replication/add", MaxBody: 256 << 10, Parallel: 4, Replay: ReplayIAM})

// OpReplications reports on replications.
var OpReplications = declare[ReplicationsRequest, Replications](Route{Path: "/v1/replication/status", Parallel: 4, Replay: ReplayAllowed})

// OpChangeReplication pauses, resumes, compares or removes a replication.
var OpChangeReplication = declare[ChangeReplication, ChangedReplication](Route{Path: "/v1/replication/change", Parallel: 4, Replay: ReplayIAM})

// OpReplicationJob starts or follows a verification, or the copying back of objects.
var OpReplicationJob = declare[ReplicationJobRequest, ReplicationJob](Route{Path: "/v1/replication/job", Parallel: 4, Replay: ReplayJobs})

// CauseNoReplication means that a bucket has no such target.
const CauseNoReplication = "NoSuchReplication"

// CauseSeveralTargets means that a request must name one of the bucket's targets.
const CauseSeveralTargets = "SeveralTargets"

// CauseProbeFailed means that the target of a replication is away, or has refused a request.
const CauseProbeFailed = "ProbeFailed"

// AddReplication keeps a copy of a bucket at another store. The server probes the target first. A request for a target that the bucket
// already has replaces its keys and all settings but those in `keep`. It needs the role `s3api` and feature level 24.
type AddReplication struct {
	Bucket    string            `json:"bucket"`               // the bucket here
	To        string            `json:"to"`                   // the URL of the target. Without a bucket, the name is the same as here
	AccessKey string            `json:"access_key"`           // for the target
	SecretKey string            `json:"secret_key,omitempty"` // for the target. It may be omitted for one that exists
	Region    string            `json:"region,omitempty"`     // the region of the target, if its address does not tell
	CA        string            `json:"ca,omitempty"`         // certificates in PEM to trust for the target
	Rules     []ReplicationRule `json:"rules"`                // a ReplicationRule for each set of objects to copy
	Bandwidth int64             `json:"bandwidth,omitempty"`  // the most bytes to send in a second
	DryRun    bool              `json:"dry_run,omitempty"`    // store nothing, and do not probe the target
	// Keep names the settings that stay as they are if the bucket has the target: `prefix`, `tag`, `deletes`, `no-delete-markers`,
	// `storage-class`, `bandwidth`, `target-region` or `target-ca`.
	Keep []string `json:"keep,omitempty"`
}

// Validate checks the name of the bucket.
func (r AddReplication) Validate() error { return CheckBucketNames(r.Bucket) }

// ReplicationRule selects the versions to copy.
type ReplicationRule struct {
	ID           string            `json:"id,omitempty"`            // any name
	Priority     int               `json:"priority,omitempty"`      // of the rules that match, the highest applies
	IsDisabled   bool              `json:"disabled,omitempty"`      // whether it has no effect
	Prefix       string            `json:"prefix,omitempty"`        // the start of the keys
	Tags         map[string]string `json:"tags,omitempty"`          // the tags that a version must have
	SkipMarkers  bool              `json:"skip_markers,omitempty"`  // whether delete markers stay here
	Deletes      bool              `json:"deletes,omitempty"`       // whether the target follows permanent deletions
	StorageClass string            `json:"storage_class,omitempty"` // the class at a store other than Catena
}

// AddedReplication is the response to AddReplication.
type AddedReplication struct {
	ID        string   `json:"id"`                // the id of the replication
	Target    string   `json:"target"`            // the URL of the target's bucket
	IsCatena  bool     `json:"catena"`            // whether the target gets the whole history
	IsNew     bool     `json:"new"`               // whether the bucket did not have this target
	IsChanged bool     `json:"changed"`           // whether anything was stored
	Changes   []string `json:"changes,omitempty"` // what has changed for a target that the bucket had
	Notes     []string `json:"notes,omitempty"`   // what the target cannot keep, and what the probe has done
	Held      string   `json:"held,omitempty"`    // why nothing is copied yet, and the way out
}

// ReplicationsRequest is the body of POST /v1/replication/status.
type ReplicationsRequest struct {
	Bucket string `json:"bucket,omitempty"` // the default is all buckets
}

// Validate checks the name of the bucket.
func (r ReplicationsRequest) Validate() error {
	if r.Bucket == "" {
		return nil
	}
	return CheckBucketNames(r.Bucket)
}

// Replications is the response to a ReplicationsRequest.
type Replications struct {
	Replications []ReplicationStatus `json:"replications"`       // a ReplicationStatus for each bucket and target
	Replicas     []SingleReplica     `json:"replicas,omitempty"` // each SingleReplica among the buckets here
}

// Values of ReplicationStatus.State.
const (
	ReplicationCurrent  = "current"
	ReplicationCopying  = "copying"
	ReplicationFailing  = "failing"
	ReplicationOffline  = "offline"
	ReplicationRefused  = "refused"
	ReplicationPaused   = "paused"
	ReplicationHeld     = "held"
	ReplicationInactive = "inactive"
)

// ReplicationStatus describes the copy of one bucket at one target.
type ReplicationStatus struct {
	ID        string            `json:"id"`                  // the id of the replication
	Bucket    string            `json:"bucket"`              // the bucket here
	Target    string            `json:"target"`              // the URL of the target's bucket
	IsCatena  bool              `json:"catena"`              // whether the target gets the whole history
	Site      string            `json:"site,omitempty"`      // the standby to which it belongs
	Rules     []ReplicationRule `json:"rules"`               // what is copied
	Bandwidth int64             `json:"bandwidth,omitempty"` // the most bytes to send in a second
	Lacks     []string          `json:"lacks,omitempty"`     // what the target cannot keep: `encrypted objects`, `locks` or `tags`
	// Warnings has a text for each prefix that matches no present object, with its likely meaning. Only POST /v1/replication/status has those.
	// It also has one for a target that refuses the record of its writer.
	Warnings []string `json:"warnings,omitempty"`
	// State is `current` (it follows the changes), `copying` (the first copy or a repair is under way), `failing`, `offline`, `refused`
	// (the target was promoted), `paused`, `held` (the target may have newer objects) or `inactive` (no rule is enabled, the bucket is
	// deleted, or the site is read-only).
	State       string    `json:"state"`
	Reason      string    `json:"reason,omitempty"`       // why it is `copying`, `held` or `inactive`
	HeldBecause string    `json:"held_because,omitempty"` // why it is `held`, without the way out
	IsRecreated bool      `json:"recreated,omitempty"`    // whether a new bucket has the name of the deleted one, and is not copied
	CheckedAt   time.Time `json:"checked_at,omitzero"`    // when a store other than Catena has last answered a check
	// CompleteUpTo is a time before which the target has confirmed every change. It is absent during the first copy, and after a difference
	// was found.
	CompleteUpTo time.Time            `json:"complete_up_to,omitzero"`
	CopiedUpTo   time.Time            `json:"copied_up_to,omitzero"`   // the same, apart from the changes that have failed
	Pending      int64                `json:"pending"`                 // the changes that wait
	PendingSince time.Time            `json:"pending_since,omitzero"`  // no change that waits is older
	Failed       int64                `json:"failed"`                  // the changes that could not be copied. They are tried again
	Failures     []ReplicationFinding `json:"failures,omitempty"`      // a ReplicationFinding for the first 100 keys. Only a request for one bucket has them
	Error        string               `json:"error,omitempty"`         // what holds up the copying
	ErrorSince   time.Time            `json:"error_since,omitzero"`    // when that began
	IsDenied     bool                 `json:"denied,omitempty"`        // whether the error is that the target refuses the keys
	Copied       Tally                `json:"copied"`                  // the versions that the target has confirmed. A crash can lose some of this count
	Unrepaired   RepairFailure        `json:"unrepaired,omitzero"`     // a RepairFailure, if the bucket has damaged data that its targets have not supplied
	Comparing    *Comparison          `json:"comparing,omitempty"`     // the Comparison that is under way
	Compared     *Comparison          `json:"last_compared,omitempty"` // the last Comparison that has ended
	Health       *SiteHealth          `json:"health,omitempty"`        // the last SiteHealth of a target that is a Catena, with the damage of this bucket
	Readable     string               `json:"readable,omitempty"`      // for such a target, as in a SourceStatus
}

// RepairFailure describes the keys here whose damaged data no target has supplied so far. They are tried again.
type RepairFailure struct {
	Keys          int64  `json:"keys"`                      // their number
	Key           string `json:"key"`                       // the first of them
	Reason        string `json:"reason"`                    // why its repair has failed
	NeedsCopyBack bool   `json:"needs_copy_back,omitempty"` // whether a target has bytes that only `catena replicate copy-back` accepts
}

// Comparison is a pass over the listings of both sides.
type Comparison struct {
	Started     time.Time `json:"started"`           // its start
	Finished    time.Time `json:"finished,omitzero"` // its end
	Keys        int64     `json:"keys"`              // the keys that it has seen
	Differences int64     `json:"differences"`       // those that had to be copied
	OnlyThere   int64     `json:"only_at_target"`    // those that only the target has. They stay
}

// ReplicationFinding is a key that needs attention.
type ReplicationFinding struct {
	Key    string `json:"key"`    // the key
	Reason string `json:"reason"` // what is the matter
}

// Values of ChangeReplication.Action and ReplicationJobRequest.Action.
const (
	PauseReplication  = "pause"
	ResumeReplication = "resume"
	ResyncReplication = "resync"
	RemoveReplication = "remove"

	VerifyReplication = "verify"
	CopyBack          = "copy-back"
	FollowJob         = "follow"
)

// ChangeReplication is the body of POST /v1/replication/change.
type ChangeReplication struct {
	Action string `json:"action"`           // `pause`, `resume`, `resync` (probe and compare everything again) or `remove`
	Bucket string `json:"bucket"`           // the bucket here
	Target string `json:"target,omitempty"` // the id or URL. It may be omitted if the bucket has one target
	// Overwrite lets `resume` end a hold. The objects here then replace newer ones at the target.
	Overwrite bool `json:"overwrite,omitempty"`
}

// Validate checks the action and the name of the bucket.
func (r ChangeReplication) Validate() error {
	if !slices.Contains([]string{PauseReplication, ResumeReplication, ResyncReplication, RemoveReplication}, r.Action) {
		return errors.New("action: want pause, resume, resync or remove")
	}
	return CheckBucketNames(r.Bucket)
}

// ChangedReplication is the response to ChangeReplication.
type ChangedReplication struct {
	ID     string   `json:"id"`              // the id of the replication
	Target string   `json:"target"`          // the URL of the target's bucket
	Notes  []string `json:"notes,omitempty"` // what the probe of `resync` has found
}

// ReplicationJobRequest starts or follows a job. The job runs on the node that got the request, and ends if nobody follows it for a minute.
type ReplicationJobRequest struct {
	// Action is `verify` (compare both sides, and copy what differs), `copy-back` (fetch the objects that are missing or older here) or `follow`.
	Action string `json:"action"`
	Bucket string `json:"bucket"`            // the bucket here
	Target string `json:"target,omitempty"`  // the id or URL. It may be omitted if the bucket has one target
	Data   bool   `json:"data,omitempty"`    // `verify` also compares all bytes
	DryRun bool   `json:"dry_run,omitempty"` // `copy-back` only lists
	Job    string `json:"job,omitempty"`     // the id for `follow`
}

// Validate checks the action and the name of the bucket.
func (r ReplicationJobRequest) Validate() error {
	if !slices.Contains([]string{VerifyReplication, CopyBack, FollowJob}, r.Action) {
		return errors.New("action: want verify, copy-back or follow")
	}
	return CheckBucketNames(r.Bucket)
}

// ReplicationJob is the state of a job. The response waits up to a second for its end.
type ReplicationJob struct {
	Job       string               `json:"job"`                // its id
	Target    string               `json:"target"`             // the URL of the target's bucket
	IsDone    bool                 `json:"done"`               // whether it has ended
	Error     string               `json:"error,omitempty"`    // why it has ended early
	Keys      int64                `json:"keys"`               // the keys that it has seen
	Bytes     int64                `json:"bytes"`              // the bytes that it has read from the target
	Found     int64                `json:"found"`              // the keys that differ, or that are copied back
	Pending   int64                `json:"pending"`            // for `verify`, the keys that differ because their change still waits
	Failed    int64                `json:"failed"`             // the keys that could not be checked or copied
	OnlyThere int64                `json:"only_at_target"`     // for `verify`, the keys with versions that only the target has. At a standby they count as `found`
	Unlisted  string               `json:"unlisted,omitempty"` // for `copy-back`, why the target may have keys that it does not list, and that were not fetched
	Findings  []ReplicationFinding `json:"findings,omitempty"` // a ReplicationFinding for the first 1,000 keys of `found` and `failed`, once it has ended
	Health    *SiteHealth          `json:"health,omitempty"`   // for `verify`, the SiteHealth of a target that is a Catena
	Readable  string               `json:"readable,omitempty"` // for such a target, as in a SourceStatus
}

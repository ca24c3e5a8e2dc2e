package adminapi

import (
	"errors"
	"time"
)

// OpSite describes this cluster as one of two sites.
var OpSite = declare[SiteRequest, Site](Route{Path: "/v1/site", Parallel: 4, Replay: ReplayAllowed})

// OpAcceptSource makes this cluster the standby of another one.
var OpAcceptSource = declare[AcceptSource, StandbyKeys](Route{Path: "/v1/site/accept"})

// OpPair makes this cluster send everything to a standby.
var OpPair = declare[Pairing, Site](Route{Path: "/v1/site/pair"})

// OpChangeSource hands over to the standby, takes that back, or ends the pairing.
var OpChangeSource = declare[ChangeSource, Site](Route{Path: "/v1/site/source"})

// OpPromote makes a standby or a single replica writable.
var OpPromote = declare[PromoteRequest, Promotion](Route{Path: "/v1/site/promote", Parallel: 2, Replay: ReplayJobs})

// OpKept lists, restores or discards what a standby has kept.
var OpKept = declare[KeptRequest, KeptPage](Route{Path: "/v1/site/kept", Parallel: 2, Replay: ReplayJobs})

// Values of SourceStatus.State and StandbyStatus.State.
const (
	SiteSending     = "sending"
	SiteHandingOver = "handing-over"
	SiteHandedOver  = "handed-over"
	SiteResuming    = "resuming"
	SiteRetired     = "retired"

	SiteStandby   = "standby"
	SitePromoting = "promoting"
	SitePromoted  = "promoted"
)

// Values of ChangeSource.Action and KeptRequest.Action.
const (
	HandOver       = "handover"
	CancelHandover = "cancel"
	Unpair         = "unpair"

	ListKept    = "list"
	RestoreKept = "restore"
	DiscardKept = "discard"
)

// CauseNotReady means that a handover is refused for a reason that may pass by itself.
const CauseNotReady = "NotReady"

// MinKeep and MaxKeep limit the time for which a standby keeps versions.
const (
	MinKeep = time.Second
	MaxKeep = 100 * 365 * 24 * time.Hour
)

// SiteRequest has no fields. All requests below /v1/site need the role `s3api`, and all changes need feature level 24.
type SiteRequest struct{}

// Site describes a cluster as a source, a standby, or neither.
type Site struct {
	Identity SiteIdentity    `json:"identity"`           // the SiteIdentity that a standby needs of its source
	CanPair  bool            `json:"can_pair"`           // whether its feature level allows a pairing
	Source   *SourceStatus   `json:"source,omitempty"`   // a SourceStatus, if it has a standby
	Standby  *StandbyStatus  `json:"standby,omitempty"`  // a StandbyStatus, if it is or was one
	Replicas []SingleReplica `json:"replicas,omitempty"` // each SingleReplica that it has
	Waiting  []WaitingTarget `json:"waiting,omitempty"`  // each WaitingTarget

	CanSwitch     bool        `json:"can_switch,omitempty"`   // whether its feature level allows tokens and a switch
	AdminIsCopied bool        `json:"admin_copied,omitempty"` // whether a standby has got its present admin credentials
	Other         *OtherSite  `json:"other,omitempty"`        // the OtherSite, if it has or was a standby
	Health        *SiteHealth `json:"health,omitempty"`       // its SiteHealth, if there is another site

	NewOperators []NewOperator `json:"new_operators,omitempty"` // each NewOperator, at a standby
}

// IsStandby reports whether the site is a standby whose promotion has not ended.
func (s *Site) IsStandby() bool { return s.Standby != nil && s.Standby.State != SitePromoted }

// IsWritable reports whether the role of the site lets clients write.
func (s *Site) IsWritable() bool {
	return !s.IsStandby() && (s.Source == nil || s.Source.State == SiteSending)
}

// SingleReplica is a read-only bucket to which another Catena copies one of its own.
type SingleReplica struct {
	Bucket string    `json:"bucket"` // the bucket here
	Source string    `json:"source"` // the name of the bucket that it copies
	Since  time.Time `json:"since"`  // when it became a replica
}

// Exceptions describes the changes that could not be copied to a standby. It lacks their keys, or has older versions of them.
type Exceptions struct {
	CopiedUpTo time.Time            `json:"copied_up_to,omitzero"` // before it, the standby has confirmed every other change
	Changes    int64                `json:"changes"`               // their number
	Keys       []ReplicationFinding `json:"keys,omitempty"`        // a ReplicationFinding for up to 10 keys, each as BUCKET/KEY
	Damaged    int64                `json:"damaged,omitempty"`     // the keys that have arrived, but are damaged there. Up to 10 of them are listed too
	HasMore    bool                 `json:"more,omitempty"`        // whether further keys may have failed
}

// SiteIdentity tells sites apart. It holds no secret.
type SiteIdentity struct {
	ID           string   `json:"id"`                      // the id of the cluster
	FirstAccount string   `json:"first_account"`           // the canonical id of its first account
	AdminKey     string   `json:"admin_key"`               // the access key of its admin credentials
	RootKeys     []string `json:"root_keys,omitempty"`     // the other access keys of the first account's root
	Standby      string   `json:"standby,omitempty"`       // the id of its standby, if it has one
	PromotedFrom string   `json:"promoted_from,omitempty"` // the cluster whose standby it was
	// FirstAs is the account of that cluster that has become the first account here.
	FirstAs string    `json:"first_as,omitempty"`
	Shared  time.Time `json:"shared,omitzero"` // up to when it has that cluster's writes
}

// SourceStatus describes the copying of a site to its standby.
type SourceStatus struct {
	// State is `sending`, `handing-over` (read-only, while the last writes leave), `handed-over`, `resuming` (a handover is being taken back)
	// or `retired` (read-only, because the standby was promoted).
	State        string      `json:"state"`
	Standby      string      `json:"standby"`                 // the id of the standby
	Endpoint     string      `json:"endpoint"`                // its address
	Pairing      string      `json:"pairing,omitempty"`       // the id of the pairing with it
	CompleteUpTo time.Time   `json:"complete_up_to,omitzero"` // before it, the standby has confirmed every change. It is absent during the first copy
	Buckets      int         `json:"buckets"`                 // the buckets that are copied
	Pending      int64       `json:"pending"`                 // the changes that wait
	Failed       int64       `json:"failed"`                  // the changes that could not be copied
	Except       *Exceptions `json:"except,omitempty"`        // the Exceptions, if changes have failed
	LeavesFailed bool        `json:"leaves_failed,omitempty"` // whether the handover goes on without those
	Problems     []string    `json:"problems,omitempty"`      // what holds up the copy
	NeedsPairing bool        `json:"needs_pairing,omitempty"` // whether the standby has lost the key of this site, and so probably its data
	Checked      time.Time   `json:"checked,omitzero"`        // the time of these figures
	Health       *SiteHealth `json:"health,omitempty"`        // the standby's last SiteHealth
	// Readable says whether the standby can read what it has: `yes`, `damaged` (apart from the exceptions), `no` (so the times are absent)
	// or `unknown` (so the times mean only that the changes have arrived).
	Readable          string   `json:"readable,omitempty"`
	LostBuckets       []string `json:"lost_buckets,omitempty"`        // while this site is held, the first 20 buckets that only the standby has
	LostBucketCount   int      `json:"lost_bucket_count,omitempty"`   // the number of all such buckets
	StandbyOnlyCopies int64    `json:"standby_only_copies,omitempty"` // the only copies that the standby keeps. Release 0.4 reports none
	// UncopiedUsers has the first 20 users of a promoted site's own first account, which its standby does not get.
	UncopiedUsers []string `json:"uncopied_users,omitempty"`
}

// StandbyStatus describes a standby, also after its promotion.
type StandbyStatus struct {
	State            string      `json:"state"`                        // `standby`, `promoting` or `promoted`
	Source           string      `json:"source"`                       // the id of its source
	KeepSeconds      int64       `json:"keep_seconds"`                 // how long it keeps what is replaced or removed
	Earliest         time.Time   `json:"earliest,omitzero"`            // the earliest time for a promotion, if there is one
	CompleteUpTo     time.Time   `json:"complete_up_to,omitzero"`      // what the source reports, by its clock. It is absent during the first copy of a bucket
	WasCompleteUpTo  time.Time   `json:"was_complete_up_to,omitzero"`  // the last time that the source has reported, if none holds now
	IsFinal          bool        `json:"final,omitempty"`              // whether it had handed over, and no write was missing then
	HasHandedOver    bool        `json:"handed_over,omitempty"`        // whether it had handed over, with or without exceptions
	Except           *Exceptions `json:"except,omitempty"`             // the Exceptions, if changes had failed
	LastContact      time.Time   `json:"last_contact,omitzero"`        // the time of that report
	Promoted         time.Time   `json:"promoted,omitzero"`            // since when it refuses the source
	At               time.Time   `json:"at,omitzero"`                  // the time to which the promotion has returned
	KeysDisabled     bool        `json:"keys_disabled,omitempty"`      // whether the promotion has disabled the copied keys
	Kept             KeptTally   `json:"kept"`                         // a KeptTally
	SourceOnlyCopies int64       `json:"source_only_copies,omitempty"` // the only copies that the source keeps, which are not copied
	// Overridden has a SiteChange for each identity and setting that a source has replaced, and that only this site may have had.
	Overridden   []SiteChange `json:"overridden,omitempty"`
	Health       *SiteHealth  `json:"health,omitempty"`        // its own SiteHealth
	Readable     string       `json:"readable,omitempty"`      // as in a SourceStatus
	SourceHealth *SiteHealth  `json:"source_health,omitempty"` // the SiteHealth in the source's last report
	IsSourceHeld bool         `json:"source_held,omitempty"`   // whether the source sends nothing, because it was recovered
}

// KeptTally counts what a standby keeps.
type KeptTally struct {
	Versions   int64     `json:"versions"`         // the versions and delete markers
	Bytes      int64     `json:"bytes"`            // their size
	OnlyCopies int64     `json:"only_copies"`      // those that may exist nowhere else. They stay until they are discarded
	Buckets    int       `json:"buckets"`          // the deleted buckets. Their versions are counted too
	Counted    time.Time `json:"counted,omitzero"` // the time of the count
}

// AcceptSource makes a cluster a read-only standby. Repeating it for the same source replaces the credential.
type AcceptSource struct {
	Source      SiteIdentity `json:"source"`                 // the SiteIdentity of the source
	Pairing     string       `json:"pairing,omitempty"`      // the pairing in the source's SourceStatus, if it has one
	KeepSeconds int64        `json:"keep_seconds"`           // how long to keep what the source replaces or removes
	TakeOver    bool         `json:"take_over,omitempty"`    // accept although this cluster has objects or identities, as after a migration
	ShortenKeep bool         `json:"shorten_keep,omitempty"` // accept a shorter time to keep than before, which gives up the earlier states
}

// Validate returns an error if a field is missing or out of range.
func (a AcceptSource) Validate() error {
	switch {
	case a.Source.ID == "" || a.Source.FirstAccount == "":
		return errors.New("the source has no id")
	case a.KeepSeconds < int64(MinKeep/time.Second) || a.KeepSeconds > int64(MaxKeep/time.Second):
		return errors.New("the time to keep must be between 1s and 100 years")
	}
	return nil
}

// StandbyKeys is the credential with which a source replicates. It can do nothing else.
type StandbyKeys struct {
	Standby   string   `json:"standby"`         // the id of the standby
	Pairing   string   `json:"pairing"`         // the id of the pairing
	AccessKey string   `json:"access_key"`      // the access key
	SecretKey string   `json:"secret_key"`      // its secret
	Prune     bool     `json:"prune,omitempty"` // whether the standby has data of its own, which the first comparison hides
	Notes     []string `json:"notes,omitempty"` // what the operator should know
}

// Pairing names the standby of a site.
type Pairing struct {
	Endpoint  string      `json:"endpoint"`            // the URL of its S3 API
	CA        string      `json:"ca,omitempty"`        // certificates in PEM to trust for it
	Bandwidth int64       `json:"bandwidth,omitempty"` // the most bytes to send in a second
	Keys      StandbyKeys `json:"keys"`                // the StandbyKeys that it has returned
}

// ChangeSource changes the state of a site that has a standby. A handover and its cancellation continue in the background.
type ChangeSource struct {
	Action      string `json:"action"`                 // `handover`, `cancel` or `unpair`
	Force       bool   `json:"force,omitempty"`        // `unpair` makes a read-only site writable, although the other one may be too
	LeaveFailed bool   `json:"leave_failed,omitempty"` // `handover` goes on without the keys that cannot be copied
}

// PromoteRequest begins a promotion, or follows the one that is under way. It waits a few seconds for the end.
type PromoteRequest struct {
	Bucket      string    `json:"bucket,omitempty"`       // a single replica. The default is the whole standby
	At          time.Time `json:"at,omitzero"`            // return to the state that the standby had then
	DisableKeys bool      `json:"disable_keys,omitempty"` // disable all copied keys and roles
	Again       bool      `json:"again,omitempty"`        // correct the time of a promotion that has ended
	DryRun      bool      `json:"dry_run,omitempty"`      // only count and list what the return to a time would change
	IfFinal     bool      `json:"if_final,omitempty"`     // refuse unless the source has handed over, no write is missing, and Trust has each NewOperator
	Trust       string    `json:"trust,omitempty"`        // ids of keys and roles, with commas between
}

// Promotion is the state of a promotion.
type Promotion struct {
	IsDone   bool            `json:"done"`               // whether it has ended
	Keys     int64           `json:"keys"`               // the keys that it has examined
	Restored int64           `json:"restored"`           // the versions that it has brought back
	Removed  int64           `json:"removed"`            // the versions that it has moved among the kept ones
	Lost     int64           `json:"lost"`               // the versions that had been discarded
	Problems []string        `json:"problems,omitempty"` // the identities and settings that it could not restore
	Changes  []SiteChange    `json:"changes,omitempty"`  // in a dry run, each SiteChange, with up to 100 objects
	Standby  *StandbyStatus  `json:"standby,omitempty"`  // the StandbyStatus at its end
	Health   *SiteHealth     `json:"health,omitempty"`   // the SiteHealth for a single replica
	Waiting  []WaitingTarget `json:"waiting,omitempty"`  // each WaitingTarget at its end

	NewOperators []NewOperator `json:"new_operators,omitempty"` // each NewOperator at its end
}

// KeptRequest works on a page of the kept versions.
type KeptRequest struct {
	Action     string     `json:"action"`                // `list`, `restore` or `discard`
	Bucket     string     `json:"bucket,omitempty"`      // the default is all. Without a key, `restore` brings back a deleted bucket
	Key        string     `json:"key,omitempty"`         // the key for `restore`
	ID         string     `json:"id,omitempty"`          // the id for `restore`, from a listing
	OnlyCopies bool       `json:"only_copies,omitempty"` // only those versions that may exist nowhere else. `restore` then takes all, and no key
	After      KeptCursor `json:"after,omitzero"`        // the KeptCursor of the previous page
}

// KeptCursor is a position among the kept versions.
type KeptCursor struct {
	Bucket string `json:"bucket"`        // a bucket
	Key    string `json:"key,omitempty"` // the last key of the page
	ID     string `json:"id,omitempty"`  // and its last id
}

// KeptPage is the response to a KeptRequest.
type KeptPage struct {
	Versions   []KeptVersion        `json:"versions"`             // each KeptVersion that was listed, restored or discarded
	Buckets    []KeptBucket         `json:"buckets,omitempty"`    // likewise each KeptBucket
	Skipped    []ReplicationFinding `json:"skipped,omitempty"`    // a ReplicationFinding for each only copy that `restore` has left hidden
	Locked     int                  `json:"locked,omitempty"`     // the versions and buckets that object lock keeps from being discarded
	Overridden []SiteChange         `json:"overridden,omitempty"` // on the last page for the whole site, as in a StandbyStatus. `discard` forgets them
	Next       KeptCursor           `json:"next,omitzero"`        // absent on the last page
}

// KeptVersion is a version or delete marker that clients no longer see.
type KeptVersion struct {
	Bucket     string    `json:"bucket"`              // its bucket
	Key        string    `json:"key"`                 // its key
	ID         string    `json:"id"`                  // its id among the kept versions of the key
	VersionID  string    `json:"version_id"`          // the id that clients saw
	IsMarker   bool      `json:"marker,omitempty"`    // whether it is a delete marker
	Size       int64     `json:"size"`                // its size
	Modified   time.Time `json:"modified"`            // its date
	Removed    time.Time `json:"removed"`             // when it was replaced or removed here
	Expires    time.Time `json:"expires,omitzero"`    // when it is freed. An only copy has no such time
	IsOnlyCopy bool      `json:"only_copy,omitempty"` // whether it may exist nowhere else
}

// KeptBucket is a deleted bucket that clients no longer see.
type KeptBucket struct {
	Name          string    `json:"name"`                  // its name, a tilde and a number
	Removed       time.Time `json:"removed"`               // when it was deleted here
	HasOnlyCopies bool      `json:"only_copies,omitempty"` // whether it has versions that may exist nowhere else. It then stays
}

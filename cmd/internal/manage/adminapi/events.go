package adminapi

import (
	"errors"
	"slices"
	"strings"
	"time"

	"catena/cmd/internal/manage/bucketspec"
)

// OpListTargets returns the targets of events with their backlogs.
var OpListTargets = declare[ListTargetsRequest, Events](Route{Path: "/v1/events/list", Parallel: 4, Replay: ReplayAllowed})

// OpAddTarget adds or changes a target of events.
var OpAddTarget = declare[AddTargetRequest, AddedTarget](Route{Path: "/v1/events/add", Parallel: 4, Replay: ReplayIAM})

// OpActOnTarget tests or removes a target of events, or handles the events that it has not received.
var OpActOnTarget = declare[TargetRequest, TargetResponse](Route{Path: "/v1/events/target", Parallel: 4, Replay: ReplayIAM})

// OpEventRules lists, adds or removes the rules that send a bucket's events to targets.
var OpEventRules = declare[EventRulesRequest, EventRules](Route{Path: "/v1/events/rules", Parallel: 4, Replay: ReplayIAM})

// CauseNeedsForce is the cause of a refusal whose reason lists the events and rules that the request would remove.
const CauseNeedsForce = "NeedsForce"

// NeedsForce returns the reason of a refusal with CauseNeedsForce, and reports whether err is one.
func NeedsForce(err error) (reason string, ok bool) {
	refusal, ok := errors.AsType[*Refusal](err)
	if !ok || refusal.Cause != CauseNeedsForce {
		return "", false
	}
	return refusal.Reason, true
}

// Events is the state of the [targets of events](docs/events.md).
type Events struct {
	Targets []Target  `json:"targets"`                   // ordered by name
	At      time.Time `json:"counted_at,omitzero"`       // when the events were counted
	Silent  []string  `json:"silent_gateways,omitempty"` // the hosts that did not report their errors
	Problem string    `json:"problem,omitempty"`         // why the counts are incomplete, for people
}

// Target is a target of events. It has no secret.
type Target struct {
	TargetSpec
	ID              string   `json:"id"`                         // `NAME:KIND`. Requests accept the name alone, unless several kinds have it
	ARN             string   `json:"arn"`                        // how the rules of S3 clients name it
	Address         string   `json:"address"`                    // where it is, for people
	FromEnvironment bool     `json:"from_environment,omitempty"` // true if MinIO's variables define it
	Problem         string   `json:"problem,omitempty"`          // why its record cannot be used, for people
	Caveats         []string `json:"caveats,omitempty"`          // how its options weaken the guarantees, for people
	TargetState
}

// TargetState is the part of a Target that changes with deliveries.
type TargetState struct {
	Buckets      []string  `json:"buckets,omitempty"`      // those with a rule for it
	Backlog      int64     `json:"backlog"`                // the events that wait
	BacklogBytes int64     `json:"backlog_bytes"`          // their size in one copy
	Fill         float64   `json:"backlog_fill"`           // the fullest part of the backlog, as a share of its bound. At 1, events are dropped
	LacksSpace   bool      `json:"lacks_space"`            // events wait on disks with little free space, which lowers the bound
	AgeSeconds   int64     `json:"backlog_age_seconds"`    // the age of the oldest event that waits
	Dropped      int64     `json:"dropped"`                // the events that were lost since the last acknowledgement
	SetAside     int64     `json:"set_aside"`              // the events that it has refused, and that are kept
	Delivered    int64     `json:"delivered"`              // since the gateways started
	Failing      bool      `json:"failing,omitempty"`      // true if the last attempt of a gateway failed, or an event is stuck
	LastError    string    `json:"last_error,omitempty"`   // it stays after a success
	LastErrorAt  time.Time `json:"last_error_at,omitzero"` // its time
	MissingAt    []string  `json:"missing_at,omitempty"`   // the hosts whose gateways lack the target
	Unknown      bool      `json:"unknown,omitempty"`      // true if rules name it, but no gateway has it

	Stuck *StuckEvent `json:"stuck,omitempty"` // the event that has failed for longest, if that is 30 seconds or more
}

// StuckEvent is an event that keeps failing, and so holds back its key.
type StuckEvent struct {
	Bucket string    `json:"bucket"`
	Key    string    `json:"key"`
	Since  time.Time `json:"since"`  // its first failure since the gateway started
	Reason string    `json:"reason"` // of its last failure, for people
}

// TargetSpec defines a target of events.
type TargetSpec struct {
	Name     string            `json:"name"`
	Kind     string            `json:"kind"`               // `webhook`, `kafka`, `amqp`, `nats`, `redis` or `queue`
	Form     string            `json:"form,omitempty"`     // of its messages: `amazon` or `minio`. The default is that of the target or its rules, or else `amazon`
	Accounts []string          `json:"accounts,omitempty"` // those whose buckets may send to it, or `*`. The default is the first account
	Options  map[string]string `json:"options,omitempty"`  // `catena events options` lists them. Responses hide secrets
}

// ParseOptionName returns the name of an option from any of its spellings. isFile is set if the value is the path of a file with the option.
func ParseOptionName(text string) (name string, isFile bool) {
	return strings.CutSuffix(strings.ReplaceAll(strings.ToLower(text), "-", "_"), "_file")
}

// ListTargetsRequest is the body of POST /v1/events/list.
type ListTargetsRequest struct {
	Bucket string `json:"bucket,omitempty"` // selects the targets to which this bucket may send. Their counts are then 0
}

// AddTargetRequest is the body of POST /v1/events/add. Adding the same target again is no error. The node writes this request to its audit
// log, without the options.
type AddTargetRequest struct {
	TargetSpec
	Replace  bool `json:"replace,omitempty"`   // true replaces a target of this name and kind, and keeps its rules and backlog
	Merge    bool `json:"merge,omitempty"`     // true changes only the given fields and options of the target `name`. An empty option is removed
	SkipTest bool `json:"skip_test,omitempty"` // true also accepts a target that cannot be reached
	Force    bool `json:"force,omitempty"`     // true removes the rules of accounts that lose their access, with their backlog
	DryRun   bool `json:"dry_run,omitempty"`   // true changes nothing
}

// Values of AddedTarget.Outcome.
const (
	TargetCreated   = "created"
	TargetChanged   = "changed"
	TargetUnchanged = "unchanged"
)

// AddedTarget is the response to an AddTargetRequest.
type AddedTarget struct {
	Target  Target `json:"target"`  // its counts are 0
	Outcome string `json:"outcome"` // `created`, `changed` or `unchanged`
}

// Values of TargetRequest.Action.
const (
	TestTarget       = "test"
	RemoveTarget     = "remove"
	SkipKey          = "skip"
	ListSetAside     = "set-aside"
	RetrySetAside    = "retry"
	DiscardSetAside  = "discard"
	AcknowledgeDrops = "acknowledge"
)

// MaxSetAside is the length of the longest list of events that were set aside.
const MaxSetAside = 1000

// TargetRequest is the body of POST /v1/events/target. The node writes it to its audit log.
type TargetRequest struct {
	// Action is `test`, `remove`, `skip`, `acknowledge` for the dropped events, or one of `set-aside`, `retry` and `discard` for those that were set aside.
	Action string `json:"action"`
	Target string `json:"target"`           // its name or id
	Force  bool   `json:"force,omitempty"`  // without it, a request that would remove events or rules is refused with the cause `NeedsForce`
	Bucket string `json:"bucket,omitempty"` // for `skip`
	Key    string `json:"key,omitempty"`    // for `skip`, which sets the waiting events of this key aside
}

// Validate returns an error if the request is malformed.
func (r TargetRequest) Validate() error {
	if !slices.Contains([]string{TestTarget, RemoveTarget, SkipKey, ListSetAside, RetrySetAside, DiscardSetAside, AcknowledgeDrops}, r.Action) {
		return errors.New("unknown action: want test, remove, skip, set-aside, retry, discard or acknowledge")
	}
	if r.Target == "" {
		return errors.New("the name of the target is empty")
	}
	if r.Action == SkipKey && (r.Bucket == "" || r.Key == "") {
		return errors.New("skip needs a bucket and a key, as in photos/cat.jpg")
	}
	return nil
}

// TargetResponse is the response to a TargetRequest.
type TargetResponse struct {
	Summary  string          `json:"summary"`             // for people
	Events   int64           `json:"events"`              // the number of events that the action concerns
	Buckets  []string        `json:"buckets,omitempty"`   // those whose rules were removed
	SetAside []SetAsideEvent `json:"set_aside,omitempty"` // up to 1,000, for `set-aside`
}

// SetAsideEvent is an event that its target has refused, or that an operator has skipped.
type SetAsideEvent struct {
	Time      time.Time `json:"time"`  // of the change
	Event     string    `json:"event"` // its name, such as `s3:ObjectCreated:Put`
	Bucket    string    `json:"bucket"`
	Key       string    `json:"key"`
	VersionID string    `json:"version_id,omitempty"`
	Reason    string    `json:"reason"` // the target's answer, for people
}

// Values of EventRulesRequest.Action.
const (
	ListEventRules   = "list"
	AddEventRule     = "add"
	RemoveEventRules = "remove"
)

// EventRulesRequest is the body of POST /v1/events/rules. The node writes changes to its audit log.
type EventRulesRequest struct {
	Action string `json:"action"` // `list`, `add` or `remove`
	Bucket string `json:"bucket"`
	// Rule is the rule to add, unless the bucket has it. `remove` takes all rules of its `target`, or only the one with its `id`.
	Rule bucketspec.EventRule `json:"rule,omitzero"`
}

// Validate returns an error if the request is malformed.
func (r EventRulesRequest) Validate() error {
	if err := CheckBucketNames(r.Bucket); err != nil {
		return err
	}
	switch r.Action {
	case ListEventRules:
		return nil
	case AddEventRule, RemoveEventRules:
		return r.Rule.Validate()
	}
	return errors.New("unknown action: want list, add or remove")
}

// EventRules is the response to an EventRulesRequest.
type EventRules struct {
	Rules   []bucketspec.EventRule `json:"rules"`   // all that the bucket has now
	Changed bool                   `json:"changed"` // whether the request has changed them
}

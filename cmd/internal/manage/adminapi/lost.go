package adminapi

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"catena/chain"
)

// OpLost lists the chains that are lost, and those that were given up.
var OpLost = declare[NoBody, Lost](Route{Path: "/v1/lost", Methods: []string{"GET"}})

// OpAcceptLoss gives up lost chains, which then start empty.
var OpAcceptLoss = declare[AcceptLossRequest, Lost](Route{Path: "/v1/lost/accept"})

// OpReleaseLoss frees what was kept for the chains that were given up.
var OpReleaseLoss = declare[ReleaseLossRequest, Lost](Route{Path: "/v1/lost/release"})

// OpLostObjects lists the objects that still have a name, but cannot be read since chains were given up.
var OpLostObjects = declare[LostPosition, LostObjects](Route{Path: "/v1/lost/objects", Parallel: 4, Replay: ReplayJobs})

// OpDeleteLost deletes versions if they are still lost. It bypasses no lock.
var OpDeleteLost = declare[DeleteLostRequest, DeletedLost](Route{Path: "/v1/lost/delete", MaxBody: 1 << 20, Replay: ReplayJobs})

// OpHeal repairs the lost objects with the chunks in directories that the cluster has gone on without. It changes nothing in them.
var OpHeal = declare[HealRequest, Heal](Route{Path: "/v1/lost/heal", Replay: ReplayJobs})

// Lost describes the lost chains of a cluster.
type Lost struct {
	Chains  []LostChain `json:"chains"`   // those without a usable replica now, and the coding groups that cannot be decoded
	GivenUp []LostChain `json:"given_up"` // all that were ever given up, oldest first
	// KnowsBuckets is false if the node cannot read the names of buckets. No chain has `ranges` then.
	KnowsBuckets bool `json:"knows_buckets"`
	// Stores has the stores of `chains` and `older`. Only GET /v1/lost sets it.
	Stores []LostStore `json:"stores,omitempty"`
	// Older has the chains that are down, but can start from an older replica. Only GET /v1/lost sets it.
	Older []OlderChain `json:"older,omitempty"`
	// WasForced is true if a chain has ever started from an older replica, so that objects on any chain may be lost.
	WasForced bool `json:"was_forced,omitempty"`
}

// OlderChain is a chain whose complete replicas are all absent.
type OlderChain struct {
	Chain   chain.ChainID   `json:"chain"`            // its number
	Epoch   chain.Epoch     `json:"epoch"`            // its epoch
	Replica Replica         `json:"replica"`          // the newest replica that can serve
	System  bool            `json:"system,omitempty"` // whether it has the system tablet
	Stores  []chain.StoreID `json:"stores,omitempty"` // the stores of the newer replicas
}

// LostStore is a store that had a replica of a lost chain.
type LostStore struct {
	ID           chain.StoreID `json:"id"`
	Host         string        `json:"host,omitempty"`           // the host of its node
	Path         string        `json:"path,omitempty"`           // its directory; omitted if its node does not respond
	State        string        `json:"state"`                    // as in the status
	Reason       string        `json:"reason,omitempty"`         // why it is away, for people
	AwaySince    time.Time     `json:"away_since,omitzero"`      // when it stopped responding
	AwayOrLonger bool          `json:"away_or_longer,omitempty"` // whether it was already away when the server started
	// Obstacle explains why its chains cannot be given up now, and what to do: its host is in maintenance, or its disk is only full.
	Obstacle string `json:"obstacle,omitempty"`
	// AwaitedUntil is set while the masters still wait for its return, because its host may only be restarting.
	AwaitedUntil time.Time `json:"awaited_until,omitzero"`
}

// LostChain is a lost chain or coding group.
type LostChain struct {
	Chain    chain.ChainID   `json:"chain"`              // its number; for a group, that of its first position; 0 for what is kept after a restore of the masters
	Kind     string          `json:"kind"`               // `index`, `data` or `coded`; empty for chain 0
	System   bool            `json:"system,omitempty"`   // whether it has the system tablet
	Stores   []chain.StoreID `json:"stores"`             // the stores that had its lost replicas
	Effect   string          `json:"effect"`             // what is lost with it, in words
	Ranges   []LostRange     `json:"ranges,omitempty"`   // the keys of a tablet
	Accepted time.Time       `json:"accepted,omitzero"`  // when it was given up
	Released bool            `json:"released,omitempty"` // whether its old replicas and chunks may be deleted
}

// IsHold reports whether c describes a hold instead of a chain: see chain.Loss.IsHold.
func (c LostChain) IsHold() bool { return c.Chain == 0 }

// LostRange is a range of keys in a bucket.
type LostRange struct {
	Bucket string `json:"bucket"`         // its name
	From   string `json:"from,omitempty"` // the first key; empty for the beginning of the bucket
	To     string `json:"to,omitempty"`   // the first key after the range; empty for the end of the bucket
}

// AcceptLossRequest is the body of POST /v1/lost/accept.
type AcceptLossRequest struct {
	Chains         []chain.ChainID `json:"chains"`           // the chains to give up. If one is not lost, or has a store with an `obstacle`, the request is refused
	Reason         string          `json:"reason"`           // why this is necessary; kept permanently; at most 500 bytes
	AcceptDataLoss bool            `json:"accept_data_loss"` // must be true
	// WithoutWaiting must be true while a store of these chains has `awaited_until`.
	WithoutWaiting bool `json:"without_waiting,omitempty"`
}

// Validate returns an error if the request is malformed or not confirmed.
func (r AcceptLossRequest) Validate() error {
	switch {
	case len(r.Chains) == 0:
		return errors.New("chains are required")
	case !r.AcceptDataLoss:
		return &Refusal{Reason: "the data of these chains would be lost: confirm with --i-accept-data-loss"}
	}
	return checkReason(r.Reason)
}

// ReleaseLossRequest is the body of POST /v1/lost/release.
type ReleaseLossRequest struct {
	GivenUp        int  `json:"given_up"`         // the length of `given_up` that you saw. If it has grown, the request is refused
	AcceptDataLoss bool `json:"accept_data_loss"` // must be true
}

// Validate returns an error if the request is malformed or not confirmed.
func (r ReleaseLossRequest) Validate() error {
	switch {
	case r.GivenUp <= 0:
		return errors.New("given_up is required")
	case !r.AcceptDataLoss:
		return &Refusal{Reason: "the lost objects could no longer be exported, even if their disks return: confirm with --i-accept-data-loss"}
	}
	return nil
}

// LostPosition is a position among the versions of all buckets. The empty one is the beginning.
type LostPosition struct {
	Bucket  string `json:"bucket,omitempty"`  // the first bucket to check
	Key     string `json:"key,omitempty"`     // the key after which the check continues
	Version string `json:"version,omitempty"` // the version of that key after which it continues
	// OneBucket ends the check with `bucket`, which must exist.
	OneBucket bool `json:"one_bucket,omitempty"`
}

// LostObjects has the lost objects that a node with the role `s3api` has found in about two seconds.
type LostObjects struct {
	Objects []LostObject  `json:"objects"`        // in order of bucket and key
	Next    *LostPosition `json:"next,omitempty"` // the next request, unless all buckets are done
}

// LostObject is a version that cannot be read.
type LostObject struct {
	Bucket   string `json:"bucket"`              // its name
	Key      string `json:"key"`                 // the key of the object
	Version  string `json:"version"`             // its id, which is `null` without versioning
	IsLatest bool   `json:"is_latest"`           // whether it is the current version
	Size     int64  `json:"size"`                // in bytes
	LacksKey bool   `json:"lacks_key,omitempty"` // whether its named key is lost, instead of its bytes
}

// MaxDeleteLost is the number of versions in a DeleteLostRequest.
const MaxDeleteLost = 100

// DeleteLostRequest is the body of POST /v1/lost/delete.
type DeleteLostRequest struct {
	Objects        []LostObject `json:"objects"`          // at most 100 versions from POST /v1/lost/objects
	AcceptDataLoss bool         `json:"accept_data_loss"` // must be true
}

// Validate returns an error if the request is malformed or not confirmed.
func (r DeleteLostRequest) Validate() error {
	isUnnamed := func(o LostObject) bool { return o.Bucket == "" || o.Key == "" || o.Version == "" }
	switch {
	case len(r.Objects) > MaxDeleteLost || slices.ContainsFunc(r.Objects, isUnnamed):
		return fmt.Errorf("want at most %d objects, each with bucket, key and version", MaxDeleteLost)
	case !r.AcceptDataLoss:
		return &Refusal{Reason: "no disk that is found later could heal these objects: confirm with --i-accept-data-loss"}
	}
	return nil
}

// DeletedLost is the response to a DeleteLostRequest.
type DeletedLost struct {
	// Results has a word for each version: `deleted`; `not_lost`; `locked`, if it stays, but not as the current version; or
	// `above_null_version`, if it stays because a delete marker would replace the null version.
	Results []string `json:"results"`
}

// HealRequest is the body of POST /v1/lost/heal. It has one of its fields. The job ends if no request asks for it for 30 seconds.
type HealRequest struct {
	Dirs []string `json:"dirs,omitempty"` // begins a job with these absolute paths, on the host of the node that responds
	Job  string   `json:"job,omitempty"`  // asks for the progress of that job
}

// Validate returns an error if the request is malformed.
func (r HealRequest) Validate() error {
	if (len(r.Dirs) == 0) == (r.Job == "") || slices.ContainsFunc(r.Dirs, func(dir string) bool { return !filepath.IsAbs(dir) }) {
		return errors.New("want either job, or dirs with absolute paths")
	}
	return nil
}

// Heal is the progress of a job that repairs lost objects.
type Heal struct {
	Job       string `json:"job"`             // its id
	Done      bool   `json:"done"`            // whether it has ended
	Healed    int    `json:"healed"`          // the versions that can be read again
	StillLost int    `json:"still_lost"`      // those for which the directories have too little
	Error     string `json:"error,omitempty"` // why it has ended before it had tried all versions
}

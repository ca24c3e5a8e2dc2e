package datadir

import (
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"reflect"
	"slices"

	"catena/chain"
	"catena/cmd/internal/base/dirfile"
)

const (
	// FileName is the identity file of a DIR.
	FileName = "identity"
	// LockName is the file whose flock protects a DIR.
	LockName = "LOCK"
	// DefaultSegmentSize is the segment size of a new node, in bytes.
	DefaultSegmentSize = 64<<20 + 8<<10
	// MaxVoters is the number of DIRs with a voter, unless Config.Voters, Record.Parity or the masters require more.
	MaxVoters = 3
	// maxStores is the maximum number of stores in a record, including replaced ones.
	maxStores = 1024
)

// fileKind returns the kind and version of the identity file.
func fileKind() dirfile.Kind { return dirfile.Kind{Name: "identity", Version: 1} }

// knownIncompatible has the bits of File.Incompatible that this release supports.
const knownIncompatible = incompatibleNetwork | incompatibleVersions | incompatibleFeature

// incompatibleNetwork marks the DIRs of a node that cannot run alone. A release without a network would try that.
const incompatibleNetwork = 1

// incompatibleVersions marks the DIRs of a node with Record.Versions. An older release would take their rows for damaged.
const incompatibleVersions = 2

// incompatibleFeature keeps away the releases that ignore Record.Feature. They would serve without authorization. Later feature
// levels need no bit of their own.
const incompatibleFeature = 4

// File is the content of a DIR's identity file.
type File struct {
	// Store is the store in this directory. It never changes.
	Store chain.StoreID `json:"store"`
	// Incompatible has the bits of features that a release must support to use the DIR.
	Incompatible uint64 `json:"incompatible"`
	// Pending is set while the DIR is being added to a running node. Its store exists only if the record of other DIRs has it.
	Pending bool `json:"pending,omitempty"`
	// Recovering is the id of a recovery that has begun to change the DIR, but has not written its record.
	Recovering chain.ID128 `json:"recovering,omitzero"`
	// HasSpare is set if the file was written together with its spare.
	HasSpare bool   `json:"has_spare,omitempty"`
	Record   Record `json:"record"`
}

// Record describes all stores of a node. Every DIR has a copy.
type Record struct {
	Cluster chain.ClusterID `json:"cluster"`
	Node    chain.NodeID    `json:"node"`
	// Roles are the roles of the node, or 0 if it has all. They never change.
	Roles chain.Roles `json:"roles,omitempty"`
	// Shared is set once the cluster has, or may have, other nodes. It is never cleared.
	Shared bool `json:"shared,omitempty"`
	// Joined is set if another node has founded the cluster. Then Shared is set too.
	Joined bool `json:"joined,omitempty"`
	// Versions is set once the cluster's feature level allows rows for versions. It is never cleared.
	Versions bool `json:"versions,omitempty"`
	// Feature is the feature level. Releases before chain.FeatureAccounts keep only Versions, so use FeatureLevel to read it.
	Feature uint32 `json:"feature,omitempty"`
	// Parity is the number of lost disks that the cluster's strongest code survives. Only a shared node records it.
	Parity uint8 `json:"parity,omitempty"`
	// Coding has the cluster's settings once a code was retired. Only a node that is not shared records them. They are immutable.
	Coding chain.Coding `json:"coding,omitzero"`
	// FirstAccount is the canonical id of the first account, for Overrides.NewMasterKey. Older releases drop it.
	FirstAccount string `json:"first_account,omitempty"`
	// Witness is the random token under which the state directory lists the DIRs that are up to date. If it is 0, the node
	// needs a majority of its voters instead.
	Witness uint64 `json:"witness,omitempty"`
	// LogFloor is master.Config.LogFloor.
	LogFloor uint64 `json:"log_floor,omitempty"`
	// Removed is set once the masters have removed the node. It never starts again.
	Removed bool `json:"removed,omitempty"`
	// Generation rises by one with each change. It is never 0 on disk.
	Generation uint64 `json:"generation"`
	// Formed is set once every DIR of the first start has its identity. Before that, nothing
	// is served and no voter runs.
	Formed bool `json:"formed"`
	// SegmentSize is in bytes and fixed at the first start.
	SegmentSize int64 `json:"segment_size"`
	// Stores has all stores, including replaced ones, oldest first. Ids are unique.
	Stores []Store `json:"stores"`
	// Starts has the latest starts, oldest first.
	Starts []Start `json:"starts,omitempty"`
	// History has the recoveries. Older releases drop it.
	History History `json:"history,omitempty"`
	// Origin is nil unless a recovery has found no sign that its DIRs were stale, and no start has followed.
	Origin *Origin `json:"origin,omitempty"`
	// Gone is set once the node has learned that its cluster was recovered without it.
	Gone bool `json:"gone,omitempty"`
}

// Store is the record of a store.
type Store struct {
	ID chain.StoreID `json:"id"`
	// Path is the last known path of the store, absolute and clean.
	Path string `json:"path"`
	// Mount is the mount of that path, or zero in records of older releases.
	Mount Mount `json:"mount,omitzero"`
	// Voter follows Raft's own configuration. It stays set for a lost or replaced store until
	// Raft has removed the voter, which counts as missing until then. On a shared node, it only
	// means that the DIR counts for the majority that keeps the record.
	Voter bool `json:"voter"`
	// Incarnation is the incarnation in which the store must run. The first is 1.
	Incarnation uint64 `json:"incarnation"`
	// ReplacedBy is the store that has replaced this one, if any. Only Overrides.ReplacedStores
	// clears it.
	ReplacedBy chain.StoreID `json:"replaced_by,omitzero"`
	// GivenUp is set if the others went on without this store, from an older state (Overrides.OlderState) or after a recovery.
	// It can only be replaced, because its data contradicts theirs.
	GivenUp bool `json:"given_up,omitempty"`
	// Written is a generation that the store's DIR has durably. A DIR with an older one is a copy from before
	// that, and lacks what the store has acknowledged since.
	Written uint64 `json:"written,omitempty"`
	// StruckAt is the generation of the record that the last start found which struck this store. It is never cleared.
	StruckAt uint64 `json:"struck_at,omitempty"`
	// Added is set if the DIR was added to the running node. Later starts then check Path even if it is not on their command line.
	Added bool `json:"added,omitempty"`
	// Class is the class that the operator specified when adding the DIR, if any.
	Class string `json:"class,omitempty"`
	// Removed is set once the masters have removed the store. It is never cleared.
	Removed bool `json:"removed,omitempty"`
}

// Replaced reports whether another store has replaced this one.
func (s Store) Replaced() bool { return !s.ReplacedBy.IsZero() }

// Find returns the record of a store. The caller may modify it.
func (r *Record) Find(id chain.StoreID) (*Store, bool) {
	for i := range r.Stores {
		if r.Stores[i].ID == id {
			return &r.Stores[i], true
		}
	}
	return nil, false
}

// IsHidden reports whether a later store with the same path is on a disk that is mounted over this one.
func (r *Record) IsHidden(id chain.StoreID) bool {
	s, ok := r.Find(id)
	return ok && isUnmounted(r.mountAt(s.Path), s.Mount)
}

// Voters returns the ids of the stores with a voter.
func (r *Record) Voters() []chain.StoreID {
	var ids []chain.StoreID
	for _, s := range r.Stores {
		if s.Voter {
			ids = append(ids, s.ID)
		}
	}
	return ids
}

// HasServed reports whether a start of this node was complete. Then a DIR without data has lost it. Neither field
// is enough alone: records of older releases lack Starts, and Overrides.OlderState clears Written.
func (r *Record) HasServed() bool {
	return len(r.Starts) > 0 || slices.ContainsFunc(r.Stores, func(s Store) bool { return s.Written > 0 })
}

// Clone returns a deep copy.
func (r Record) Clone() Record {
	r.Stores, r.Starts = slices.Clone(r.Stores), slices.Clone(r.Starts)
	return r
}

// Equal reports whether both records have the same content.
func (r Record) Equal(o Record) bool { return reflect.DeepEqual(r, o) }

// Agrees reports whether both records are equal except for generations, starts, mounts and FirstAccount. If so, a start
// can use either.
func (r Record) Agrees(o Record) bool {
	r, o = r.Clone(), o.Clone()
	r.Generation, o.Generation, r.Starts, o.Starts = 0, 0, nil, nil
	r.FirstAccount, o.FirstAccount = "", ""
	for _, stores := range [][]Store{r.Stores, o.Stores} {
		for i := range stores {
			stores[i].Mount, stores[i].Written = Mount{}, 0
		}
	}
	return r.Equal(o)
}

// Validate returns all inconsistencies of the record, joined.
func (r Record) Validate() error {
	var errs []error
	add := func(bad bool, format string, args ...any) {
		if bad {
			errs = append(errs, fmt.Errorf(format, args...))
		}
	}
	add(r.Cluster.IsZero(), "no cluster id")
	add(r.Node.IsZero(), "no node id")
	add(r.Joined && !r.Shared, "joined, but not shared")
	add(r.Roles&^chain.AllRoles != 0, "unknown roles %#x", uint8(r.Roles))
	add(r.Generation == 0, "generation 0")
	add(r.SegmentSize < 4096 || r.SegmentSize > 1<<30, "invalid segment size %d", r.SegmentSize)
	add(len(r.Stores) == 0 || len(r.Stores) > maxStores, "%d stores, want 1 to %d", len(r.Stores), maxStores)
	add(len(r.Voters()) == 0, "no voters")
	seen := map[chain.StoreID]bool{}
	for _, s := range r.Stores {
		add(s.ID.IsZero(), "store without id")
		add(seen[s.ID], "store %s is listed twice", s.ID)
		add(!filepath.IsAbs(s.Path), "store %s: path %q is not absolute", s.ID, s.Path)
		add(s.Incarnation == 0, "store %s has incarnation 0", s.ID)
		add(s.Replaced() && s.ReplacedBy == s.ID, "store %s is replaced by itself", s.ID)
		seen[s.ID] = true
	}
	for _, s := range r.Stores {
		add(s.Replaced() && !seen[s.ReplacedBy], "store %s is replaced by an unknown one", s.ID)
	}
	return errors.Join(errs...)
}

// Marshal returns the body of the identity file.
func (f File) Marshal() ([]byte, error) {
	f.Incompatible |= f.Record.incompatible()
	b, err := json.Marshal(f)
	return append(b, '\n'), err
}

// Unmarshal parses and validates the body of an identity file. Errors wrap dirfile.ErrDamaged or
// dirfile.ErrNewer.
func Unmarshal(body []byte) (File, error) {
	var f File
	if err := json.Unmarshal(body, &f); err != nil {
		return File{}, fmt.Errorf("%w: %v", dirfile.ErrDamaged, err)
	}
	if f.Incompatible&^knownIncompatible != 0 {
		return File{}, fmt.Errorf("%w (feature bits %#x)", dirfile.ErrNewer, f.Incompatible)
	}
	if f.Record.Feature > chain.NewestFeature {
		return File{}, fmt.Errorf("%w (feature level %d, this release supports %d)", dirfile.ErrNewer, f.Record.Feature, chain.NewestFeature)
	}
	if err := f.Record.Validate(); err != nil {
		return File{}, fmt.Errorf("%w: %v", dirfile.ErrDamaged, err)
	}
	if _, ok := f.Record.Find(f.Store); !ok {
		return File{}, fmt.Errorf("%w: store %s is not in its own record", dirfile.ErrDamaged, f.Store)
	}
	return f, nil
}

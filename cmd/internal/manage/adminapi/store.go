package adminapi

import (
	"cmp"
	"time"
)

// Store is the state of a store.
type Store struct {
	ID   string `json:"id"`
	Node string `json:"node,omitempty"` // its node; omitted without a network
	Host string `json:"host,omitempty"` // the host of that node
	Path string `json:"path"`           // its directory; empty if its node does not respond
	// LastPath is its directory when its node last responded to this one. Omitted if `path` is known, or if that was before this node's start.
	LastPath string `json:"last_path,omitempty"`
	// State is `live`; `absent` (away without an I/O error, so it may return with its data); `failed` (stopped by an I/O error, or by damaged or
	// lost files: see `reason`); `replaced` (permanently, by another store); `unknown`.
	State  string `json:"state"`
	Zone   string `json:"zone,omitempty"`   // its zone
	Rack   string `json:"rack,omitempty"`   // its rack
	Class  string `json:"class,omitempty"`  // `ssd`
	Intent string `json:"intent,omitempty"` // `drain` or `remove`, if an operator wants the store empty
	// Drained is true if it has an intent, holds no replica and no voter, and all voters are ready. Its disk may be unplugged.
	Drained bool `json:"drained,omitempty"`
	// Removed is true if it has left the cluster for good. `state` is then `replaced`. Its disk may be unplugged.
	Removed bool `json:"removed,omitempty"`
	// Deleting is true while the node of a removed store has yet to delete its files. Omitted if one of the next two fields is set.
	Deleting          bool   `json:"deleting,omitempty"`
	DeleteError       string `json:"delete_error,omitempty"`       // why the node has failed to delete the files of a removed store. It retries every minute
	DeleteUnconfirmed bool   `json:"delete_unconfirmed,omitempty"` // true if the node of a removed store does not respond, so the files may still exist
	Capacity          int64  `json:"capacity_bytes,omitempty"`     // the size by which the masters balance it; omitted if it is unknown
	ReplicaBytes      int64  `json:"replica_bytes,omitempty"`      // the size of its replicas, as the masters know it
	Alive             bool   `json:"alive"`                        // whether it responds
	// Full reports whether it refuses new objects and copies for lack of space; false again after ten seconds with space.
	Full bool `json:"full"`
	// SlowSince is when its disk became so slow that writes to the store's chains wait for it. Omitted again after five minutes of use at normal
	// speed, and if the store does not respond.
	SlowSince time.Time `json:"slow_since,omitzero"`
	// HangingSince is when its disk finished the last call, if others have waited for at least three seconds since. Writes to its chains wait.
	// After 15 seconds, the store counts as failed.
	HangingSince time.Time `json:"hanging_since,omitzero"`
	Scrub        *Scrub    `json:"scrub,omitempty"` // omitted if the store does not work, or its node does not respond or runs release 0.1
	// Hung is set while the store or its master is down because its disk hung. Omitted if its node does not respond or runs release 0.4 or older.
	Hung *Hung `json:"hung,omitempty"`
	// Inaccessible is true while the server cannot use its directory by its path, for example because its permissions were changed. Writes that
	// need a new file wait. After 15 seconds, the store counts as failed if the others can go on without it.
	Inaccessible bool      `json:"inaccessible,omitempty"`
	Reason       string    `json:"reason,omitempty"`    // why it does not respond or is inaccessible, for people
	Replaces     string    `json:"replaces,omitempty"`  // the store that it replaced
	AwaySince    time.Time `json:"away_since,omitzero"` // when it stopped responding
	// AwayOrLonger is true if it was already away when the server started; `away_since` is then about the time of that start.
	AwayOrLonger bool `json:"away_or_longer,omitempty"`
	// WaitedUntil is when the chains of a store that is absent, or that failed at the start, stop waiting for it and get copies elsewhere.
	WaitedUntil time.Time `json:"waited_until,omitzero"`
	// Remedy is the short form of `next`. Omitted if the case is so rare that all of `next` should be read.
	Remedy *Remedy `json:"remedy,omitempty"`
	// Next is advice about a store that is away, is full, is slow, hangs, is inaccessible, has damaged chunks, has the only working copy of some
	// chains, or has a dead master in its directory, for people.
	Next          string    `json:"next,omitempty"`
	Replicas      int       `json:"replicas"`                // the number of chains with a member on the store
	Leftover      int       `json:"leftover_replicas"`       // the number of replicas that left their chains and still take space
	LeftoverUntil time.Time `json:"leftover_until,omitzero"` // when the last of them is removed, if its chain has all its members then
	// OnlyCopy is the number of chains that have a replica on the store and no complete member elsewhere that can serve. Unless it is 0, do not
	// empty or replace the directory.
	OnlyCopy int `json:"only_copy_of,omitempty"`
	// NeededShards is the part of `only_copy_of` that are positions. Their coding groups cannot be read without the store.
	NeededShards int `json:"needed_by_groups,omitempty"`
	// Stale is true if the store is away and has copies of chains that are down, but none with every acknowledged write. Its return does not start
	// them.
	Stale bool `json:"stale,omitempty"`
	// GivenUp is the number of chains of which the store may have the only copies of writes that a forced start gave up.
	GivenUp int    `json:"given_up_chains,omitempty"`
	Space   *Space `json:"space"` // null if it is unknown
}

// Hung describes whether a disk that hung returns without a restart. If both fields are omitted, it does so as soon as it responds.
type Hung struct {
	NotBefore time.Time `json:"not_before,omitzero"` // it has returned once within a day, so it does not return again before this time
	Refusal   string    `json:"refusal,omitempty"`   // why it does not return by itself, for people
}

// Remedy is the one next step for a store, and what must be known before it.
type Remedy struct {
	Step     string   `json:"step,omitempty"`     // for people; omitted if the store itself needs nothing, as when its host is down
	Command  string   `json:"command,omitempty"`  // the command that takes the step, if there is one
	Action   string   `json:"action,omitempty"`   // `replace`, `remove` or `scrub`, if that is the step
	Cautions []string `json:"cautions,omitempty"` // what can cost data, and other ways out, for people
}

// OnlyChains returns the part of OnlyCopy that are tablets and data chains.
func (s *Store) OnlyChains() int { return s.OnlyCopy - s.NeededShards }

// Serves reports whether the store is in use and responds.
func (s *Store) Serves() bool { return s.State == "live" && s.Alive }

// IsStalled reports whether the store's disk hangs or its directory is inaccessible.
func (s *Store) IsStalled() bool { return s.Inaccessible || !s.HangingSince.IsZero() }

// Machine returns the name of the machine on which the store's device numbers are valid. Several hosts may share a machine.
func (s Store) Machine() string {
	if s.Space == nil {
		return s.Host
	}
	return cmp.Or(s.Space.Machine, s.Host)
}

// Space is the space that a store uses and has, and the number of its chunks.
type Space struct {
	Used int64 `json:"used_bytes"` // the space that the store uses
	// Free is the space for new objects, which stores on the same device share; at 0, the store refuses them.
	Free  int64 `json:"free_bytes"`
	Kept  int64 `json:"kept_bytes"`  // free space that is reserved so that deletes always work
	Total int64 `json:"total_bytes"` // the size of the file system, which other stores and files may share; 0 if it is unknown
	// Withheld is the part of `total_bytes` that is free, but reserved by the file system, usually for root. `df` leaves it out of its percentage.
	Withheld int64 `json:"withheld_bytes,omitempty"`
	// FreeSegments is the part of `free_bytes` and `kept_bytes` that is in empty files of the store, so that other stores cannot use it.
	FreeSegments int64 `json:"free_segment_bytes,omitempty"`
	// LogWaits is true while the store accepts no writes, not even deletes, because its log waits for disk space.
	LogWaits bool `json:"log_waits,omitempty"`
	// NearlyFull is true while `free_bytes` is less than a tenth of `total_bytes`, which is the [soft
	// limit](docs/limits.md#how-full-a-disk-may-get).
	NearlyFull bool `json:"nearly_full,omitempty"`
	// Dead is the part of `used_bytes` that compaction of the log can free, as of the last scan of the index.
	Dead int64 `json:"dead_bytes,omitempty"`
	// Releasing is the part of `used_bytes` that belongs to deleted objects and is freed after `--release-grace`, or earlier if the disk is nearly
	// full and nobody reads them.
	Releasing int64 `json:"releasing_bytes"`
	// Reserved is the part of `used_bytes` that is reserved for unfinished uploads and for copies from other stores.
	Reserved int64 `json:"reserved_bytes"`
	// Device is the number of the device, `MAJOR:MINOR`. Stores of a host with the same device share its free space. Empty if it is unknown.
	Device string `json:"device"`
	// Disk is the number of the whole disk if `device` is a partition or a volume on one, and otherwise the same. Stores of a host with the same
	// disk fail together.
	Disk string `json:"disk,omitempty"`
	// Machine identifies the running kernel, and changes at a reboot. Hosts with the same one, such as containers, share their devices.
	Machine    string `json:"machine,omitempty"`
	Chunks     int    `json:"chunks"`         // the number of chunks
	ChunkBytes int64  `json:"chunk_bytes"`    // the size of their live data
	Damaged    int    `json:"damaged_chunks"` // damaged chunks that have not been replaced yet
	// DamagedReads is the number of reads that found new damage since the store was created. Repairs do not reset it. Unless it is 0, more of the
	// store's data may be damaged: replace its disk before you remove another one.
	DamagedReads uint64 `json:"damaged_reads"`
	// Failing is true if the disk has damaged a copy that a repair had just written. The masters drain it if the other stores can take its
	// replicas.
	Failing bool `json:"failing,omitempty"`
	// Quarantined counts copies in quarantine, which are no longer used and are dropped later. They do not indicate damage.
	Quarantined      int       `json:"quarantined_chunks"`
	QuarantinedBytes int64     `json:"quarantined_bytes"`          // their size
	QuarantinedUntil time.Time `json:"quarantined_until,omitzero"` // when the last of them is dropped, if its chain has all its members then
}

// TotalSpace is the space of all stores whose space is known. Each replica of an object takes its full size. Server-side copies of whole
// chunks share the space of their source.
type TotalSpace struct {
	Used    int64 `json:"used_bytes"` // on all stores whose space is known
	Free    int64 `json:"free_bytes"` // on all devices with a live store, each counted once
	Devices int   `json:"devices"`    // the number of these devices
}

// Total adds up the space of the stores. Stores on the same device can have different free
// space, because they reserve different amounts; the smallest counts. A store whose device is
// unknown counts as a device of its own.
func Total(stores []Store) (out TotalSpace) {
	free := map[string]int64{}
	for _, s := range stores {
		if s.Space == nil {
			continue
		}
		out.Used += s.Space.Used
		if !s.Serves() {
			continue
		}
		device := s.Machine() + " " + s.Space.Device
		if s.Space.Device == "" {
			device = s.ID
		}
		least, ok := free[device]
		if !ok || s.Space.Free < least {
			free[device] = s.Space.Free
		}
	}
	for _, n := range free {
		out.Free += n
	}
	out.Devices = len(free)
	return out
}

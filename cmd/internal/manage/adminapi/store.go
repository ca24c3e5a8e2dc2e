package adminapi

import (
	"cmp"
	"time"
)

// Store is the state of a store.
type Store struct {
	ID string `json:"id"`
	// Node and Host are those of the store. Both are empty without a network.
	Node string `json:"node,omitempty"`
	Host string `json:"host,omitempty"`
	// Path is the store's directory on its node, or empty if that node does not respond.
	Path string `json:"path"`
	// State is live, absent (away without an I/O error, so it may return with its data),
	// failed (stopped by an I/O error, or by damaged or lost files) or replaced (permanently, by another store).
	State string `json:"state"`
	// Zone and Rack are its failure domains above the host. Class is ssd or empty.
	Zone  string `json:"zone,omitempty"`
	Rack  string `json:"rack,omitempty"`
	Class string `json:"class,omitempty"`
	// Intent is ActionDrain or ActionRemove if an operator wants the store empty. Drained is set once the cluster no longer
	// needs it. Removed is set once it has left the cluster; State is then replaced.
	Intent  string `json:"intent,omitempty"`
	Drained bool   `json:"drained,omitempty"`
	Removed bool   `json:"removed,omitempty"`
	// Deleting is set while the node of a removed store has yet to delete its files.
	Deleting bool `json:"deleting,omitempty"`
	// DeleteError is why the node has failed to delete the files of a removed store.
	DeleteError string `json:"delete_error,omitempty"`
	// DeleteUnconfirmed is set if the node of a removed store does not respond, so the files may still exist.
	DeleteUnconfirmed bool `json:"delete_unconfirmed,omitempty"`
	// Capacity is the size that the masters assume for it, and ReplicaBytes the size of its replicas.
	Capacity     int64 `json:"capacity_bytes,omitempty"`
	ReplicaBytes int64 `json:"replica_bytes,omitempty"`
	// Alive is set if the store responds, and Full if it accepts no new copies.
	Alive bool `json:"alive"`
	Full  bool `json:"full"`
	// SlowSince is when the disk became so slow that writes wait for it. It is zero if the disk is fast
	// enough, or if the store does not respond.
	SlowSince time.Time `json:"slow_since,omitzero"`
	// HangingSince is when the last call to the disk finished, if others have waited for seconds since.
	HangingSince time.Time `json:"hanging_since,omitzero"`
	// Scrub is nil if the store does not work, or its node does not respond or has a release without the scrub.
	Scrub *Scrub `json:"scrub,omitempty"`
	// Inaccessible is set while the server cannot use the store's directory by its path, for example because its
	// permissions were changed. Reason has the error.
	Inaccessible bool   `json:"inaccessible,omitempty"`
	Reason       string `json:"reason,omitempty"`
	Replaces     string `json:"replaces,omitempty"`
	// AwaySince is when the store stopped responding. If it was already away when the server
	// started, AwaySince is the time of the start and AwayOrLonger is set.
	AwaySince    time.Time `json:"away_since,omitzero"`
	AwayOrLonger bool      `json:"away_or_longer,omitempty"`
	// WaitedUntil is when the chains of an absent store stop waiting for it and get copies
	// elsewhere. It is zero if they do not wait.
	WaitedUntil time.Time `json:"waited_until,omitzero"`
	// Next is advice about a store that is away, is full, is slow, or has the only working
	// copy of some chains: what this means and what to do.
	Next string `json:"next,omitempty"`
	// Replicas is the number of chains with a member on the store.
	Replicas int `json:"replicas"`
	// Leftover is the number of replicas that left their chains and still take space.
	// LeftoverUntil is when the last of them is removed, provided that the chains have all
	// their members then.
	Leftover      int       `json:"leftover_replicas"`
	LeftoverUntil time.Time `json:"leftover_until,omitzero"`
	// OnlyCopy is the number of chains that have a replica on the store and no complete member
	// elsewhere that can serve. Emptying the directory may destroy them.
	OnlyCopy int `json:"only_copy_of,omitempty"`
	// NeededShards is the part of OnlyCopy that are positions of coding groups. These cannot be read without the store.
	NeededShards int `json:"needed_by_groups,omitempty"`
	// Stale is set if the store is away and has copies of chains that are down, but none with every acknowledged write.
	Stale bool `json:"stale,omitempty"`
	// GivenUp is the number of forced chains of which the store may have the only copies of some writes.
	GivenUp int `json:"given_up_chains,omitempty"`
	// Space is null if it is unknown, because the disk does not respond or is gone.
	Space *Space `json:"space"`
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
	Used int64 `json:"used_bytes"`
	// Free is the space for new objects. Stores on the same device share it.
	Free int64 `json:"free_bytes"`
	// Kept is the free space of the file system that is reserved, so that deletes always
	// work. Total is the size of the file system, or 0 if it is unknown.
	Kept  int64 `json:"kept_bytes"`
	Total int64 `json:"total_bytes"`
	// FreeSegments is the part of Free and Kept that is in files of the store, so that other stores cannot use it.
	FreeSegments int64 `json:"free_segment_bytes,omitempty"`
	// LogWaits is set while the store accepts no writes, not even deletes, because its log waits for disk space.
	LogWaits bool `json:"log_waits,omitempty"`
	// NearlyFull is set while Free is less than a tenth of Total.
	NearlyFull bool `json:"nearly_full,omitempty"`
	// Dead is the part of Used that compaction of the log can free.
	Dead int64 `json:"dead_bytes,omitempty"`
	// Releasing is the part of Used that belongs to deleted objects.
	Releasing int64 `json:"releasing_bytes"`
	// Reserved is the part of Used that is reserved for unfinished uploads.
	Reserved int64 `json:"reserved_bytes"`
	// Device is the number of the device on the store's host, MAJOR:MINOR, or empty if it is
	// unknown. Stores of a host with the same device share its free space.
	Device string `json:"device"`
	// Disk is the number of the whole disk if Device is only a part of one, and otherwise the same.
	Disk string `json:"disk,omitempty"`
	// Machine identifies the running kernel, or is empty if that is unknown. Hosts with the same one share their devices.
	Machine    string `json:"machine,omitempty"`
	Chunks     int    `json:"chunks"`
	ChunkBytes int64  `json:"chunk_bytes"`
	Damaged    int    `json:"damaged_chunks"`
	// DamagedReads counts the reads that found damaged data since the store was created. Unless it is 0, more of
	// the store's data may be damaged.
	DamagedReads uint64 `json:"damaged_reads"`
	// Failing is set once the disk has damaged a copy that a repair had just written.
	Failing     bool `json:"failing,omitempty"`
	Quarantined int  `json:"quarantined_chunks"`
	// QuarantinedBytes is the size of the chunks in quarantine. QuarantinedUntil is when the
	// last of them is dropped, provided that the chains have all their members then.
	QuarantinedBytes int64     `json:"quarantined_bytes"`
	QuarantinedUntil time.Time `json:"quarantined_until,omitzero"`
}

// TotalSpace is the space of all stores whose space is known. Each replica of an object takes its
// full size.
type TotalSpace struct {
	Used int64 `json:"used_bytes"`
	// Free counts each device with a live store once.
	Free int64 `json:"free_bytes"`
	// Devices is the number of devices that Free counts.
	Devices int `json:"devices"`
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

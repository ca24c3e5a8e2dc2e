package objectd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"time"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/tablet"
	"catena/objectd/idle"
	"catena/objectd/scrub"
	"catena/objectd/store"
	"catena/objectd/vfs"

	"github.com/prometheus/client_golang/prometheus"
)

// Clock returns the time that is passed to the state machines.
type Clock interface{ Now() chain.Now }

// Master receives a node's reports. Its methods must not block. Lost reports are harmless,
// because they are repeated.
type Master interface {
	Report(chain.Report)
	// StoreAlive reports a working disk and its replicas. The node calls it every
	// second, and as soon as a replica has persisted an epoch.
	StoreAlive(id chain.StoreID, info DiskInfo)
	// StoreStarved replaces StoreAlive while a disk has no space for its log. Such a
	// disk is not broken, but it acknowledges no writes. The
	// node also calls it, once, if a store had to close because the disk is full.
	StoreStarved(id chain.StoreID, reason string)
	// StoreFailed reports that a disk failed. Only ReopenDisk brings it back.
	StoreFailed(id chain.StoreID, err error)
}

// WaitReceiver is a Master that tells a store whose log waits for space from one that had to close.
type WaitReceiver interface {
	// StoreWaits replaces StoreStarved for a store that is open. Its tablets still record epochs and serve reads.
	StoreWaits(id chain.StoreID, reason string)
}

// DiskInfo describes a working disk.
type DiskInfo struct {
	// Incarnation is the store's incarnation when it was opened. A failure raises the
	// recorded incarnation, so the master can recognize a delayed StoreAlive.
	Incarnation uint64
	// Full reports whether the disk has reached its soft limit. Free is the space that is left
	// until then.
	Full bool
	Free int64
	// Used is the approximate size of the store's data on disk.
	Used int64
	// HadDamage reports whether a read has ever found damaged data on the store.
	HadDamage bool
	// Failing reports whether the disk has damaged a copy that a repair had just written.
	Failing bool
	// LogRunsOut reports whether the store's log is about to wait for space.
	LogRunsOut bool
	// Replicas lists the running replicas. It is nil until the first map arrives.
	Replicas []ReplicaInfo
	// Sizes has the space that the replica of each chain takes, also if it has left the chain. It is
	// nil while the space of removed replicas is not free yet, and until it was measured.
	Sizes map[chain.ChainID]int64
}

// ReplicaInfo describes a running replica that knows what it lacks. Epoch is the newest one it has persisted.
type ReplicaInfo struct {
	Chain       chain.ChainID
	Incarnation uint64
	Epoch       chain.Epoch
	// LacksChunks is set if the replica does without chunks that no member could read, or if its chain may have missing ones.
	LacksChunks bool
	// Tablet is nil for a data chain, and until the replica has measured its tablet.
	Tablet *chain.TabletStats
}

// DiskConfig configures one disk of the node.
type DiskConfig struct {
	ID chain.StoreID
	// Incarnation starts at 1 and increases after each failure of the store.
	Incarnation uint64
	FS          vfs.FS
	Dir         string
	// Refilled is set if this disk held a store whose files are gone. Its replicas must
	// be copied from other members of their chains; they never start empty, not even after
	// a restart.
	Refilled bool
}

// Config configures a node.
type Config struct {
	// Disks is empty if all stores of the node were removed.
	Disks []DiskConfig
	// Missing is the number of disks that the node lacks since its start. They count as not working.
	Missing int
	Master  Master
	// FirstMap returns the newest map, or nil, until the node gets one from SetMap. Optional.
	FirstMap func() *chain.Map
	// AwaitCurrent makes the node create no replica until SetCurrentMap. Until then, its maps may be older than those of
	// the last process, so a joiner in them may be a member by now.
	AwaitCurrent bool
	// HasPeers is set if other nodes may have the data of this one.
	HasPeers bool
	// CanReplace reports whether the masters can replace members of chains while these disks hang. Optional.
	CanReplace func(hanging map[chain.StoreID]bool) bool
	// HasWitness reports whether the masters let a chain with a factor of 2 go on with one member. Optional.
	HasWitness func() bool
	// Switch connects the replicas of this process. If nil, the node creates one.
	Switch *Switch
	Clock  Clock
	// SegmentSize applies to new stores. 0 means the store's default.
	SegmentSize int64
	// ScanFor limits the time that one page of a scan may take. The default is 200 ms.
	ScanFor time.Duration
	// StallAfter is how long a write to a disk may take before the disk counts as
	// failed or, if it only lacks space, as starved. A disk that hangs does not fail while
	// the others could not go on without it. StallAfter is rounded up to whole seconds;
	// the default is 15 s.
	StallAfter time.Duration
	// CacheBytes is the size of the cache that all disks share: see store.CacheBytes. The default has 32 MiB of
	// blocks for each disk. A disk that is added later gets as much as each of the first ones.
	CacheBytes int64
	// ExtraCacheBytes enlarges the shared cache, but not those of disks that are added later. It may be 0.
	ExtraCacheBytes int64
	// OpenFiles limits the open files of each store; 0 means the store's default.
	OpenFiles int
	// TickEvery is the interval between ticks of the state machines. The default is
	// 100 ms; the maximum is 250 ms, a quarter of a read lease.
	TickEvery time.Duration
	// FullyReplicated reports whether a chain has all its members, according to the
	// masters. Quarantined copies of its chunks are then dropped once they are older
	// than QuarantineGrace, by default 24 h. If FullyReplicated is nil, they are kept.
	// Once the map has several nodes, the node asks the members instead of calling it.
	FullyReplicated func(chain.ChainID) bool
	QuarantineGrace time.Duration
	Logger          *slog.Logger
	// Registerer may be nil.
	Registerer prometheus.Registerer

	// Idle pauses the checks of the disks while they may sleep, and wakes them together. If it is nil, they stay awake.
	Idle *idle.Tracker

	// Scrub configures the scrub of each store.
	Scrub scrub.Config
	// HardDiskScrubInterval, if set, replaces Scrub.Interval on stores that are not SSDs, in a cluster that was created with
	// chain.FeatureDiskOrder.
	HardDiskScrubInterval time.Duration

	// IsReferenced reports whether a row refers to a chunk, or may do so in a tablet that was given up. The default returns false.
	IsReferenced func(data.Header) (bool, error)
	// HasRow is like IsReferenced, but ignores tablets that were given up. The default is IsReferenced.
	HasRow func(data.Header) (bool, error)
	// MarkDamaged notifies the tablet of a chunk that it has no intact copy. The default does nothing.
	MarkDamaged func(context.Context, data.Header)
	// MarkFeature makes releases below a feature level refuse a disk, durably. It must succeed before the disk stores a row that needs
	// the level. It may block. The default does nothing.
	MarkFeature func(id chain.StoreID, level uint32) error

	// yield is runtime.Gosched, except in tests.
	yield func()
	// sortBytes is store.Config.SortBytes. Only tests set it.
	sortBytes int
}

func (c *Config) setDefaults() {
	if c.Switch == nil {
		c.Switch = NewSwitch()
	}
	c.CacheBytes = cmp.Or(c.CacheBytes, store.CacheBytes(max(len(c.Disks), 1), 32<<20))
	c.ScanFor = cmp.Or(c.ScanFor, 200*time.Millisecond)
	c.StallAfter = cmp.Or(c.StallAfter, 15*time.Second)
	c.QuarantineGrace = cmp.Or(c.QuarantineGrace, 24*time.Hour)
	c.TickEvery = cmp.Or(c.TickEvery, 100*time.Millisecond)
	if c.IsReferenced == nil {
		c.IsReferenced = func(data.Header) (bool, error) { return false, nil }
	}
	if c.HasRow == nil {
		c.HasRow = c.IsReferenced
	}
	if c.MarkDamaged == nil {
		c.MarkDamaged = func(context.Context, data.Header) {}
	}
	if c.MarkFeature == nil {
		c.MarkFeature = func(chain.StoreID, uint32) error { return nil }
	}
	if c.yield == nil {
		c.yield = runtime.Gosched
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
}

// Validate returns all errors in the configuration, joined.
func (c *Config) Validate() error {
	errs := []error{c.Scrub.Validate()}
	seen := map[chain.StoreID]bool{}
	for i, d := range c.Disks {
		if d.ID.IsZero() || d.Incarnation == 0 || d.FS == nil || d.Dir == "" {
			errs = append(errs, fmt.Errorf("objectd config: disk %d needs an ID, Incarnation, FS and Dir", i))
		}
		if seen[d.ID] {
			errs = append(errs, fmt.Errorf("objectd config: duplicate store %s", d.ID))
		}
		seen[d.ID] = true
	}
	if c.Master == nil {
		errs = append(errs, errors.New("objectd config: no Master"))
	}
	if c.Clock == nil {
		errs = append(errs, errors.New("objectd config: no Clock"))
	}
	if c.ScanFor < 0 {
		errs = append(errs, fmt.Errorf("objectd config: ScanFor is negative: %s", c.ScanFor))
	}
	if c.QuarantineGrace < 0 {
		errs = append(errs, fmt.Errorf("objectd config: QuarantineGrace is negative: %s", c.QuarantineGrace))
	}
	if c.StallAfter < 0 {
		errs = append(errs, fmt.Errorf("objectd config: StallAfter is negative: %s", c.StallAfter))
	}
	if c.TickEvery < 0 || c.TickEvery > 250*time.Millisecond {
		errs = append(errs, fmt.Errorf("objectd config: TickEvery is %s, want 0 to 250ms", c.TickEvery))
	}
	return errors.Join(errs...)
}

func (c *Config) storeConfig(d DiskConfig, cache *store.Cache, onFail func(error)) store.Config {
	return store.Config{
		FS: d.FS, Dir: d.Dir, StoreID: d.ID, Refilled: d.Refilled, SegmentSize: c.SegmentSize, Cache: cache, OpenFiles: c.OpenFiles,
		DecodeRows: tablet.DecodeRows, OnFail: onFail, SortBytes: c.sortBytes,
		Logger: c.Logger.With("store", d.ID.String()), Registerer: c.Registerer,
	}
}

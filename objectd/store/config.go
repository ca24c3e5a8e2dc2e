package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/semaphore"

	"catena/chain"
	"catena/chain/tablet"
	"catena/objectd/idle"
	"catena/objectd/store/internal/segment"
	"catena/objectd/vfs"
)

// Segment sizes.
const (
	// DefaultSegmentSize has room for the header and exactly eight chunks of the largest size.
	DefaultSegmentSize = 8*chain.MaxChunk + segment.HeaderBytes
	MinSegmentSize     = segment.MinSize
	MaxSegmentSize     = segment.MaxSize
)

// MinOpenFiles is the minimum of Config.OpenFiles. Pebble may keep 64 tables open even if
// its limit is lower.
const MinOpenFiles = 128

// Config configures a store. Fields are required unless a default is given.
type Config struct {
	// FS contains Dir. Open creates Dir if it does not exist.
	FS  vfs.FS
	Dir string
	// StoreID must match the directory's identity, or is written to an empty directory.
	// Identity returns the id of an existing directory.
	StoreID chain.StoreID
	// SegmentSize is used for an empty directory. Others keep their recorded size. Default:
	// DefaultSegmentSize.
	SegmentSize int64
	// Refilled is set if a store in this directory has lost its files. Open records it with the new store:
	// see Store.Refilled. It has no effect on an existing store.
	Refilled bool
	// UseCatalog lets OpenReadOnly rely on the catalog as Open does, instead of a seek for each segment's header. It is for callers
	// that read no chunk or payload, because a file that differs from the catalog then fails the store.
	UseCatalog bool
	// Cache can be shared by the stores of a process. Default: a private cache with 128 MiB for blocks.
	Cache *Cache
	// MemTableBytes is the size of a memtable of the rows. Default: 16 MiB.
	MemTableBytes int64
	// RowPayloadBytes is the size up to which payloads are stored in the rows. Default: 512.
	RowPayloadBytes int
	// ReserveBytes is the space that is not available to creates, so that deletes and
	// compactions still work on a full disk. Default: 2 % of the file system, but at least
	// 64 MiB and at most 1 GiB.
	ReserveBytes int64
	// ReplayBytes is the amount of log after which the rows are flushed. It limits how much
	// log a restart replays. Default: 64 MiB.
	ReplayBytes int64
	// RetainBytes limits the total size of Recovered.Retained over all replicas. Default:
	// 8 MiB.
	RetainBytes int64
	// OpenFiles limits the files that the store keeps open, half of them segments and half
	// tables of the rows. Files in use may exceed the limit. Default: 1000.
	OpenFiles int
	// SortBytes is the memory of each sort by position. Default: disksort.DefaultMemory.
	SortBytes int
	// DecodeRows decodes the rows in an entry's body. It is used to rebuild lost rows.
	DecodeRows func(body []byte) (tablet.Rows, error)
	// OnFail is called once, in its own goroutine, when the store fails. May be nil.
	OnFail func(error)
	// OnDamage is called when compaction finds that the payload of a replica's row is damaged. The row should
	// then be repaired: see RepairPayload. OnDamage must not wait for the store. May be nil.
	OnDamage func(Key, error)
	// IsNeeded reports whether the damaged chunks of a replica count in Stats and metrics. It must not block. If it is nil, all count.
	IsNeeded func(Key) bool
	// Idle pauses the checks of the files while the disk may sleep. It may be nil.
	Idle *idle.Tracker
	// Logger and Registerer may be nil. Metrics have the label store. The Logger should
	// already carry the store's id: the store adds no such attribute.
	Logger     *slog.Logger
	Registerer prometheus.Registerer
	// Now is the clock for metrics, stored timestamps, and the age of space measurements. Timers and pauses use real time. Default: time.Now.
	Now func() time.Time

	// readOnly is set while a closed store is inspected.
	readOnly bool
	// bestEffort is set by OpenReadOnly, which must work around damage that it cannot repair. noCompactions is as in rows.Config.
	bestEffort, noCompactions bool
	// rereadsAtOnce makes compaction retry an unreadable payload without a delay, before it copies it with its damage.
	rereadsAtOnce bool
	// forwardFrom is the number of full segments from which on live records are copied
	// forward. Tests lower it. Default: 4.
	forwardFrom int
	// copyBytes is the size of a group of records that is copied forward. Tests lower it. Default: 256 KiB, but at
	// most a quarter of a segment.
	copyBytes int64
	// fewRows is the size of rows that can be scanned in a fraction of a second. Tests lower it. Default: 32 MiB.
	fewRows uint64
	// scanStep is how long a scan of the rows may delay the other work of maintenance. Tests lower it. Default: 500 ms.
	scanStep time.Duration
	// openSegments is the number of segment files that stay open. Tests lower it. Default:
	// half of OpenFiles.
	openSegments int
	// catalogFrom is the number of segments from which on the store keeps a catalog. Tests lower it. Default: 256, whose
	// headers a hard disk reads in about two seconds.
	catalogFrom int
	// minDirect is the size of the smallest chunk whose writes bypass the page cache. Tests lower it. Default:
	// chain.LargeChunk.
	minDirect uint32
}

// Cache is a block cache for the rows of all stores of a process.
type Cache struct {
	c *pebble.Cache
	// counting limits the memory of the stores that count all their chunks at the same time, to twice the size of the cache.
	counting *semaphore.Weighted
}

// maxCountingWait is far more than some stores need to count their chunks. One whose disk hangs never ends.
const maxCountingWait = time.Hour

// awaitCounting waits until a store may take this much memory to count its chunks, or is the only one that does.
func (c *Cache) awaitCounting(bytes int64) (end func()) {
	if c == nil {
		return func() {}
	}
	bytes = min(bytes, 2*c.c.MaxSize())
	ctx, cancel := context.WithTimeout(context.Background(), maxCountingWait)
	defer cancel()
	if c.counting.Acquire(ctx, bytes) != nil {
		return func() {}
	}
	return func() { c.counting.Release(bytes) }
}

const defaultMemTableBytes = 16 << 20

// CacheBytes returns the size of a cache with blockBytes for each of the stores. Pebble counts the current
// memtable and the previous one as part of the cache, so it needs room for them too.
func CacheBytes(stores int, blockBytes int64) int64 {
	return int64(stores) * (blockBytes + 2*defaultMemTableBytes)
}

// NewCache creates a cache of the given size: see CacheBytes. Close it after the stores.
func NewCache(bytes int64) *Cache {
	return &Cache{c: pebble.NewCache(bytes), counting: semaphore.NewWeighted(2 * bytes)}
}

// Close releases the cache's memory.
func (c *Cache) Close() { c.c.Unref() }

func (c *Config) setDefaults() {
	c.SegmentSize = cmp.Or(c.SegmentSize, DefaultSegmentSize)
	c.MemTableBytes = cmp.Or(c.MemTableBytes, defaultMemTableBytes)
	c.ReplayBytes = cmp.Or(c.ReplayBytes, 64<<20)
	c.RetainBytes = cmp.Or(c.RetainBytes, 8<<20)
	c.RowPayloadBytes = cmp.Or(c.RowPayloadBytes, 512)
	c.OpenFiles = cmp.Or(c.OpenFiles, 1000)
	c.forwardFrom = cmp.Or(c.forwardFrom, 4)
	c.copyBytes = cmp.Or(c.copyBytes, min(256<<10, c.SegmentSize/4))
	c.fewRows = cmp.Or(c.fewRows, 32<<20)
	c.scanStep = cmp.Or(c.scanStep, 500*time.Millisecond)
	c.openSegments = cmp.Or(c.openSegments, c.OpenFiles/2)
	c.catalogFrom = cmp.Or(c.catalogFrom, 256)
	c.minDirect = cmp.Or(c.minDirect, chain.LargeChunk)
	if c.OnDamage == nil {
		c.OnDamage = func(Key, error) {}
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if c.Now == nil {
		c.Now = time.Now
	}
}

// Validate returns all errors in the configuration, joined.
func (c *Config) Validate() error {
	var errs []error
	bad := func(format string, args ...any) { errs = append(errs, fmt.Errorf("store config: "+format, args...)) }
	if c.FS == nil {
		bad("no FS")
	}
	if c.Dir == "" {
		bad("no Dir")
	}
	if c.StoreID.IsZero() {
		bad("no StoreID")
	}
	if c.DecodeRows == nil {
		bad("no DecodeRows")
	}
	if s := c.SegmentSize; s != 0 && (s < MinSegmentSize || s > MaxSegmentSize || s%vfs.BlockSize != 0) {
		bad("SegmentSize is %d, want a multiple of %d between %d and %d", s, vfs.BlockSize, MinSegmentSize, MaxSegmentSize)
	}
	if c.RowPayloadBytes < 0 || c.RowPayloadBytes > 64<<10 {
		bad("RowPayloadBytes is %d, want 0 to 65536", c.RowPayloadBytes)
	}
	if n := c.OpenFiles; n != 0 && n < MinOpenFiles {
		bad("OpenFiles is %d, want at least %d", n, MinOpenFiles)
	}
	if c.MemTableBytes < 0 || c.ReserveBytes < 0 || c.ReplayBytes < 0 || c.RetainBytes < 0 {
		bad("MemTableBytes, ReserveBytes, ReplayBytes and RetainBytes must not be negative")
	}
	return errors.Join(errs...)
}

// reserve returns ReserveBytes, or its default for a file system.
func (c *Config) reserve(u vfs.Usage) int64 {
	return cmp.Or(c.ReserveBytes, min(max(int64(u.Total)/50, 64<<20), 1<<30))
}

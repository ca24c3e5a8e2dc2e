package rows

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"

	"catena/objectd/store/internal/storeerr"
	"catena/objectd/vfs"
)

// Config configures a DB. Fields are required unless a default is given.
type Config struct {
	FS vfs.FS
	// MemTableBytes is the size of a memtable. OpenFiles limits the number of open tables.
	MemTableBytes int64
	OpenFiles     int
	// ReserveBytes is the disk space that stays free for deletes and compactions.
	ReserveBytes int64
	// Cache is the block cache. Default: a small private cache.
	Cache *pebble.Cache
	// ReadOnly opens an existing database without changing it. Default: false.
	ReadOnly bool
	// NoCompactions keeps the existing tables from being rewritten. Default: false.
	NoCompactions bool
	// Position returns the number of the first record that the batches applied so far do not
	// completely reflect. After a crash, the log is replayed from there.
	Position func() uint64
	// Flushed is called after each flush.
	Flushed func()
	// MakeRoom is called if Flush or Load finds that the disk was too full for a flush. It may free some
	// space, and reports whether it did. Flush retries until there is enough. If MakeRoom returns storeerr.Full, it gives up.
	MakeRoom func() (bool, error)
	// Closing is closed when the store begins to close. From then on nothing waits for disk
	// space.
	Closing <-chan struct{}
	Failure *storeerr.Failure
	Logger  *slog.Logger
}

// DB is the Pebble database of the rows. Its embedded DB is for reading: all changes go through
// Commit, or through Load before the first Commit.
type DB struct {
	*pebble.DB
	cfg Config
	// files is cfg.FS, for all changes that Pebble makes.
	files *deferringFS
	// gate blocks batches while too much data is unflushed.
	gate *gate
	// mu is held while a batch and its replay position are written. So pos, the position in
	// the newest batch, never decreases.
	mu  sync.Mutex
	pos uint64
	// isMarked is the value of hasCounts in the newest batch.
	isMarked  bool
	hasCounts atomic.Bool
	// begun and applied count the batches whose write to the memtable has begun and ended. durable is the number of
	// batches known to be flushed.
	begun, applied, durable atomic.Uint64
	// flushing holds a token during Flush.
	flushing chan struct{}

	// noSpace is closed if the rows cannot be flushed while the store closes, because the disk
	// is full. Nothing is lost: the next Open replays the log.
	noSpace     chan struct{}
	noSpaceOnce sync.Once
	// full is set from the first flush or compaction that finds the disk full until the next
	// successful flush.
	full atomic.Bool
	// refused holds a token if a flush has found the disk full, and roomMade if MakeRoom has freed space since.
	refused, roomMade chan struct{}
	// manifest is the newest manifest.
	manifest atomic.Pointer[manifest]
	purger   purger
	shared   sharedSnapshot
}

// Open opens or creates the database in dir.
func Open(dir string, cfg Config) (*DB, error) {
	d := &DB{
		cfg: cfg, files: newDeferringFS(cfg.FS, cfg.Failure), gate: newGate(16 * cfg.MemTableBytes),
		noSpace: make(chan struct{}), refused: make(chan struct{}, 1), roomMade: make(chan struct{}, 1),
		flushing: make(chan struct{}, 1),
	}
	var err error
	if d.DB, err = d.open(dir); err != nil {
		return nil, err
	}
	d.startPurger()
	return d, nil
}

// l0Threshold returns Pebble's L0CompactionThreshold, for which each overlapping flush counts twice.
//
// With random keys, a compaction of level 0 rewrites the whole next level. For a million objects, a row is rewritten about
// ten times if each flush is compacted, and five times if four are compacted together. A lookup then checks twice as many
// Bloom filters. Four flushes, and their compaction, also need more space, so the reserve must be several times their size.
func (c *Config) l0Threshold() int {
	if c.ReserveBytes < 16*c.MemTableBytes {
		return 2
	}
	return 8
}

// blockSize is about four times Pebble's default. Without cgo, the garbage collector marks three objects for each cached block, which
// takes seconds in a large cache of small blocks. With its metadata, a block fits an allocation of 16 KiB.
const blockSize = 16<<10 - 512

// privateCacheBytes is the capacity for blocks if Config.Cache is nil. The memtables alone would fill Pebble's default cache, and a
// rebuild would then read filters and indexes again for each row.
const privateCacheBytes = 128 << 20

// open opens Pebble in dir. It disables Pebble's write stalls, which never end if Pebble
// has failed. gate replaces them.
func (d *DB) open(dir string) (*pebble.DB, error) {
	opts := &pebble.Options{
		FS:                          vfs.Pebble(pausingFS{d.files, d}, d.fatal),
		ReadOnly:                    d.cfg.ReadOnly,
		DisableAutomaticCompactions: d.cfg.NoCompactions,
		DisableWAL:                  true,
		FormatMajorVersion:          pebble.FormatTableFormatV6,
		Logger:                      pebbleLogger{d},
		MemTableSize:                uint64(d.cfg.MemTableBytes),
		MemTableStopWritesThreshold: 1 << 20,
		L0StopWritesThreshold:       1 << 20,
		L0CompactionThreshold:       d.cfg.l0Threshold(),
		LBaseMaxBytes:               4 * d.cfg.MemTableBytes,
		MaxOpenFiles:                d.cfg.OpenFiles,
		Cache:                       d.cfg.Cache,
		CacheSize:                   2*d.cfg.MemTableBytes + privateCacheBytes,
		EventListener: &pebble.EventListener{
			BackgroundError: d.backgroundError,
			// The default handler calls Fatalf in the middle of a compaction, whose
			// deferred cleanup then panics.
			DataCorruption: func(i pebble.DataCorruptionInfo) { d.cfg.Failure.Fail("read rows", i.Details) },
			FlushEnd: func(i pebble.FlushInfo) {
				switch {
				case i.Err == nil:
					d.full.Store(false)
					takeToken(d.refused)
				case vfs.IsNoSpace(i.Err):
					putToken(d.refused)
				}
				d.gate.flushed()
				d.cfg.Flushed()
			},
		},
	}
	opts.TargetFileSizes[0] = d.cfg.MemTableBytes / 8 // so the space that a compaction needs scales with the memtable
	opts.Experimental.DisableIngestAsFlushable = func() bool { return true }
	// Expired op rows make almost every flush dense with tombstones, so Pebble would push each one down to the last level.
	// The purger compacts those that a scan meets.
	opts.Experimental.TombstoneDenseCompactionThreshold = -1
	for i := range opts.Levels {
		opts.Levels[i].FilterPolicy = bloom.FilterPolicy(10)
		opts.Levels[i].BlockSize = blockSize
	}
	compactions := holdCompactions()
	opts.Experimental.CompactionScheduler = compactions
	db, err := d.openUnlessFailed(dir, opts)
	if err != nil {
		if d.cfg.Failure.Err() == nil { // otherwise the disk may hang
			d.files.discard()
		}
		return nil, markCorruption(err)
	}
	d.files.setOpening(false)
	compactions.release()
	return db, nil
}

// markCorruption wraps pebble.ErrCorruption around the errors of pebble.Open that mean damage but have no type: a table with
// the wrong size, and a wrong name in the OPTIONS file, which has no checksum.
func markCorruption(err error) error {
	if err != nil && (strings.Contains(err.Error(), "object size mismatch") || strings.Contains(err.Error(), "name from file")) {
		return fmt.Errorf("%w: %v", pebble.ErrCorruption, err)
	}
	return err
}

// openUnlessFailed opens Pebble, but returns early if the store fails meanwhile. pebble.Open
// waits for a flush, and never returns if the flush has failed.
// Its goroutine is then left behind, as are those that a hanging disk blocks.
func (d *DB) openUnlessFailed(dir string, opts *pebble.Options) (*pebble.DB, error) {
	type opened struct {
		db  *pebble.DB
		err error
	}
	done := make(chan opened, 1)
	go func() {
		var o opened
		// An error of Open must not fail the store, because the rows can be rebuilt.
		err := d.guard("open rows", func() error {
			if o.db, o.err = pebble.Open(dir, opts); o.err != nil || opts.ReadOnly || !d.manifest.Load().isClosed() {
				return nil
			}
			// Pebble would begin its new manifest in the first flush, and fail for good if the disk is full then.
			return o.db.Flush()
		})
		o.err = errors.Join(err, o.err)
		done <- o
	}()
	select {
	case o := <-done:
		return o.db, o.err
	case <-d.cfg.Failure.Done():
		return nil, d.cfg.Failure.Err()
	}
}

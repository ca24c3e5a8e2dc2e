package datadir

import (
	"crypto/rand"
	"errors"
	"fmt"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"catena/chain"
	"catena/cmd/internal/base/dirfile"
)

// Config configures Open.
type Config struct {
	// Dirs are the data directories. Required.
	Dirs []string
	// OtherFiles has the names of the small files that other packages write to a DIR. They are deleted with its store.
	OtherFiles []string
	// SegmentSize is the segment size of a new node, in bytes. 0 means DefaultSegmentSize.
	SegmentSize int64
	// FS reads and writes the identity files. The default is dirfile.OS.
	FS dirfile.FS
	// NewID returns a new id. The default is a random one.
	NewID func() chain.ID128
	// StateDir has the host records. If it is empty, there are none.
	StateDir string
	// Probe returns an error if the disk of a DIR does not respond in time. Open does not touch
	// such a DIR, because the call could hang forever. If Probe is nil, all disks respond.
	Probe func(dir string) error
	// Limited is called once for each DIR in use whose file system refuses optional calls, with the effect of each. Optional.
	Limited func(dir string, limits []string)
	// CheckPlan returns an error if the server could not start with a plan. Open then fails before it writes the
	// plan. intact must succeed before each change of a DIR by name. Open calls CheckPlan only if the plan replaces a
	// store, strikes one from the witness, or may give one up, because it reads the masters' logs. Optional.
	CheckPlan func(p Plan, intact func(dir string) error) error
	// StoreOf returns the id that the store in a DIR has recorded itself. Without it, no damaged identity is written again.
	StoreOf func(dir string) (chain.StoreID, error)
	// Roles are the roles of the node. 0 means all.
	Roles chain.Roles
	// Join asks a cluster to admit a new node. If it is set, Open never founds a cluster: it calls Join if the DIRs have
	// no formed identity, when they are locked and known to be writable.
	Join func() (Membership, error)
	// Meet is an alternative to Join that may also return zero. Open then founds a cluster. veto is why the DIRs must not be
	// part of a new cluster, or nil.
	Meet func(veto error) (Membership, error)
	// Voters is the number of voters in a new cluster. Less than MaxVoters means MaxVoters.
	Voters int
	// CheckFounding returns an error if the node may not found a cluster. Open calls it before it writes. Optional.
	CheckFounding func() error
	Overrides
}

func (c Config) withDefaults() Config {
	if c.FS == nil {
		c.FS = dirfile.OS{}
	}
	if c.NewID == nil {
		c.NewID = randomID
	}
	return c
}

func randomID() (id chain.ID128) {
	_, _ = rand.Read(id[:]) // never fails
	return id
}

// Set is the set of locked DIRs of this process. Its methods may be called from any goroutine.
type Set struct {
	// cfg has absolute paths.
	cfg Config
	// folders is immutable.
	folders []Folder
	witness *witness
	// testsCopies is set if the witness in the state directory belongs to another process. It is immutable.
	testsCopies bool
	// isShared is set once Record.Shared is durable.
	isShared atomic.Bool

	// adding serializes Add. wiping lets RemoveNode wait for the calls of Wipe.
	adding sync.Mutex
	wiping sync.RWMutex

	// writing serializes changes. It is held during writes, which may hang until the DIR is marked
	// dead, so readers must not lock it.
	writing sync.Mutex
	// bases has the voters of the last record that reached a majority, and of all records
	// written since. A later start may use any of them. Guarded by writing.
	bases [][]chain.StoreID
	// started is the time of RecordStart, and isBackupTrial whether that found a test of copies. Guarded by writing.
	started       time.Time
	isBackupTrial bool
	// isSharing is set once Share has been called. Guarded by writing.
	isSharing bool
	// written has the last generation that each DIR has, for the next record. Guarded by writing.
	written map[chain.StoreID]uint64

	// hostRecordsMu serializes the writes of host records, which use the same temporary files.
	hostRecordsMu sync.Mutex

	// mu is never held during I/O, because heartbeats of good disks read the record.
	mu sync.Mutex
	// plan is what Open has carried out, with the DIRs that were added and removed since. Guarded by mu.
	plan Plan
	// found has the state of each DIR when it was locked. Guarded by mu.
	found map[chain.StoreID]DirState
	// record is the newest record. It may not be on disk yet. Guarded by mu.
	record Record
	// live has the DIRs without a write error, by store. Guarded by mu.
	live map[chain.StoreID]string
	// failed has the stores that failed, although their DIRs may be live. Guarded by mu.
	failed map[chain.StoreID]bool
	// onDisk has the record that the DIR of each store has durably. Guarded by mu.
	onDisk map[chain.StoreID]Record
	// firstAccount is the id from SetFirstAccount. Guarded by writing.
	firstAccount string
	// died has a channel for each store, which is closed when its DIR is no longer live. Guarded by mu.
	died map[chain.StoreID]chan struct{}
	// locks has the locks of all DIRs until Close or Release, even if a DIR has failed. Guarded by mu.
	locks map[chain.StoreID]*lock
	// released has the lock that Release has ended, until the DIR is locked again. Guarded by mu.
	released map[chain.StoreID]*lock
	// hostRecordsErr and generationErr are the results of the last writes to the state directory. Guarded by mu.
	hostRecordsErr, generationErr error
	// noWitness and strikeErr are the results of WitnessErrors. Guarded by mu.
	noWitness, strikeErr error
}

// maxLooks is the maximum number of attempts to open the DIRs while disks are being mounted.
const maxLooks = 10

// Open inspects the DIRs, decides which to use, locks them, and writes their identities. If a disk
// is mounted or unmounted meanwhile, it starts over. If the plan is Fresh, the caller must then
// create the keys and call Form. The error has one message for each problem.
func Open(cfg Config) (*Set, error) {
	cfg = cfg.withDefaults()
	var err error
	for _, dirs := range []*[]string{&cfg.Dirs, &cfg.NewStores, &cfg.Replace, &cfg.ReplacedStores, &cfg.RebuildIdentity} {
		if *dirs, err = absolute(*dirs); err != nil {
			return nil, err
		}
	}
	hanging := cfg.findHanging(cfg.Dirs)
	if err := cfg.rebuildIdentities(cfg.Dirs, hanging); err != nil {
		return nil, err
	}
	for range maxLooks {
		var s *Set
		if s, err = openOnce(cfg, cfg.Dirs, hanging); !errors.Is(err, errMoved) {
			return s, err
		}
	}
	return nil, fmt.Errorf("the directories changed during each of %d attempts to open them: wait until all disks are mounted, and restart; "+
		"a share or FUSE mount must keep the inode numbers of open files: %w", maxLooks, err)
}

func absolute(dirs []string) ([]string, error) {
	abs := make([]string, len(dirs))
	for i, d := range dirs {
		p, err := filepath.Abs(d)
		if err != nil {
			return nil, fmt.Errorf("directory %s: %w", d, err)
		}
		abs[i] = p
	}
	return abs, nil
}

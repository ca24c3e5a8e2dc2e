package store

import (
	"errors"
	"io/fs"
	"log/slog"
	"strconv"
	"sync"
	"sync/atomic"

	"catena/chain"
	"catena/objectd/store/internal/wal"
	"catena/objectd/vfs"
)

// damagedReadsFile has the number of damagedReads as decimal text. It does not exist while that is 0.
const damagedReadsFile = "reads.damaged"

// damagedReads counts the reads that have found new damage since the store was created. Repairs do not reset it:
// a disk that had damage is likely to get more. Reads of data that is known to be
// damaged do not count: a client that asked for one lost object again and again made its disk seem the worst.
type damagedReads struct {
	n atomic.Uint64
	// payloads has the damaged payloads that were counted since Open. store.damaged has the chunks.
	payloads sync.Map // of wal.Place to bool
	// saved is the last number that was written to the file. After Open, maintenance.mu guards it.
	saved uint64
}

// load reads the number from the file. If that is damaged itself, the number is 1.
func (d *damagedReads) load(f vfs.FS, dir string) {
	b, err := vfs.ReadFile(f, vfs.Join(dir, damagedReadsFile), 64)
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	n, perr := strconv.ParseUint(string(b), 10, 64)
	if err != nil || perr != nil {
		n = 1
	}
	d.n.Store(n)
	d.saved = n
}

// isNew reports whether a damaged payload has not been counted since Open.
func (d *damagedReads) isNew(p wal.Place) bool {
	_, known := d.payloads.LoadOrStore(p, true)
	return !known
}

// countDamagedRead counts a read that found damaged data. The first one is saved at once, and others in the next
// round of maintenance.
func (s *Store) countDamagedRead() {
	if s.damagedReads.n.Add(1) == 1 {
		s.maintenance.kick()
	}
}

// CountDamagedFile counts a damaged file beside the store in Stats.DamagedReads. It never waits for the disk.
func (s *Store) CountDamagedFile() { s.countDamagedRead() }

// HadDamage reports whether Stats.DamagedReads is above 0. It never waits for the disk.
func (s *Store) HadDamage() bool { return s.damagedReads.n.Load() > 0 }

// DamagedReads returns Stats.DamagedReads. It never waits for the disk.
func (s *Store) DamagedReads() uint64 { return s.damagedReads.n.Load() }

// countDamagedChunk counts a chunk that was found damaged, unless an earlier process has counted it.
func (s *Store) countDamagedChunk(k Key, id chain.ChunkID) {
	if !s.damagedList.wasCounted(k, id) {
		s.countDamagedRead()
	}
}

// saveDamagedReads writes the number of damaged reads if it has changed. An error does not fail the store. The next
// damaged read repeats the attempt. The caller holds mu.
func (m *maintenance) saveDamagedReads() {
	d := &m.s.damagedReads
	n := d.n.Load()
	if n == d.saved {
		return
	}
	d.saved = n
	if err := vfs.WriteFile(m.s.cfg.FS, m.s.cfg.Dir, damagedReadsFile, strconv.AppendUint(nil, n, 10)); err != nil {
		m.s.cfg.Logger.Error("failed to record the number of damaged reads", slog.Any("err", err))
	}
}

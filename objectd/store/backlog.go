package store

import (
	"cmp"
	"math"
	"slices"
	"sort"

	"catena/chain"
	"catena/chain/index"
	"catena/objectd/store/internal/segment"
	"catena/objectd/store/internal/wal"
)

// Applied entries stay in the log until compaction frees their segment. They are the backlog of a member that is absent or
// behind, so it needs no writes of its own: only an index in memory, and a delay of compaction.
const (
	// maxRunGap is how much of other records a run may span between two entries. Reading that costs less than a seek.
	maxRunGap = 64 << 10
	// maxRunBytes is the length at which a run ends.
	maxRunBytes = 1 << 20
	// maxRuns limits the index of a replica to about 1 MiB. It then covers at least 1 GiB of the log, and up to 16 GiB of entries.
	maxRuns = 1 << 14
	// A backlog delays the compaction of at most maxBacklogBytes of log, and of the free space divided by backlogDivisor.
	maxBacklogBytes = maxRuns * maxRunBytes
	backlogDivisor  = 8
	// maxReads limits the reads for one page or one batch of entries.
	maxReads = 256
)

// backlog locates the entries that a replica has applied since Open. replica.mu guards it.
type backlog struct {
	// runs cover consecutive entries, oldest first.
	runs []entryRun
	// keepFrom is the first entry that compaction should keep, or 0.
	keepFrom uint64
}

// entryRun begins with the entry first and ends with the entry last.
type entryRun struct {
	wal.Run
	first, last uint64
}

// add records that an entry was applied.
func (b *backlog) add(p pendingEntry) {
	next, seq := wal.RunOf(p.no, p.at), p.entry.Seq
	if n := len(b.runs); n > 0 {
		if r := &b.runs[n-1]; r.UseNum == next.UseNum && next.Start-r.End <= maxRunGap && r.End-r.Start < maxRunBytes {
			r.End, r.last = next.End, seq
			return
		}
	}
	b.runs = append(b.runs[max(len(b.runs)+1-maxRuns, 0):], entryRun{next, seq, seq})
}

// since returns the runs that have the entry seq or later ones.
func (b *backlog) since(seq uint64) []entryRun {
	return b.runs[sort.Search(len(b.runs), func(i int) bool { return b.runs[i].last >= seq }):]
}

// KeepBacklog sets whether compaction spares the entries that an index replica applies from now on, as far as the disk has room.
func (s *Store) KeepBacklog(k Key, keep bool) {
	r := s.replicas.get(k)
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if keep {
		r.backlog.keepFrom = cmp.Or(r.backlog.keepFrom, r.applied.Seq+1)
	} else if r.backlog.keepFrom != 0 {
		r.backlog.keepFrom = 0
		s.maintenance.endedBacklogs.Add(1)
	}
}

// withoutBacklogs returns those of the ended segments that compaction need not spare. Space, repairs and Erase come first.
func (m *maintenance) withoutBacklogs(old []*segment.File) []*segment.File {
	if m.free.isNearlyFull() || m.log.WaitingForSpace() {
		return old
	}
	oldest := uint64(math.MaxUint64)
	for _, r := range m.replicas.list() {
		r.mu.Lock()
		if b := &r.backlog; b.keepFrom != 0 {
			if runs := b.since(b.keepFrom); len(runs) > 0 {
				oldest = min(oldest, runs[0].UseNum)
			}
		}
		r.mu.Unlock()
	}
	unneeded := sort.Search(len(old), func(i int) bool { return old[i].UseNum >= oldest })
	room := min(max(m.free.cached(), 0)/backlogDivisor, maxBacklogBytes) / m.cfg.SegmentSize
	return old[:max(unneeded, len(old)-int(room), m.damage.LogRepair.Count(old), m.countToErase(old))]
}

// ReadEntries returns consecutive applied entries of an index replica, starting at from. It stops at to, or after it has read about
// maxBytes. It returns an error if it cannot return the first one: ErrGone if the backlog does not reach back to it.
func (s *Store) ReadEntries(k Key, from, to uint64, maxBytes int64) (entries []*index.Entry, err error) {
	r, err := s.replicas.find("read entries", k, chain.KindIndex)
	if err != nil {
		return nil, err
	}
	r.mu.Lock()
	runs := r.backlog.since(from)
	runs = slices.Clone(runs[:min(len(runs), maxReads)])
	r.mu.Unlock()
	for _, run := range runs {
		if run.first > from || from > to || maxBytes <= 0 {
			break
		}
		var all []*index.Entry
		if all, err = s.segReader.readRun(k, run); all == nil {
			break
		}
		entries = append(entries, all[from-run.first:min(to, run.last)-run.first+1]...)
		from, maxBytes = run.last+1, maxBytes-(run.End-run.Start)
	}
	if len(entries) > 0 {
		return entries, nil
	}
	s.metrics.backlogMisses.Inc()
	if err != nil {
		return nil, &Error{Kind: ErrDamaged, Op: "read entries", Key: k, Err: err}
	}
	return nil, &Error{Kind: ErrGone, Op: "read entries", Key: k, Detail: "the backlog is full, or the store was opened later"}
}

// readRun returns all entries of a run, or none if its segment was freed. That may happen during the read, which checksums detect.
func (sr *segmentReader) readRun(k Key, run entryRun) ([]*index.Entry, error) {
	g := sr.segs.Get(run.FileNum, run.UseNum)
	if g == nil {
		return nil, nil
	}
	entries := make([]*index.Entry, run.last-run.first+1)
	b, err := g.ReadBlocks(run.Start, run.End-run.Start)
	if err != nil {
		return nil, err
	}
	err = run.Visit(b, decoding(func(r *Record) error {
		e := r.entry()
		if e == nil || r.key != k || e.Seq < run.first || e.Seq > run.last {
			return nil
		}
		if r.damaged {
			return errChecksum
		}
		cloneEntry(e)
		entries[e.Seq-run.first] = e // an earlier one at this position was truncated
		return nil
	}))
	if err != nil {
		return nil, err
	}
	return entries, nil
}

package store

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"maps"
	"slices"
	"strconv"

	"catena/objectd/store/internal/segment"
	"catena/objectd/store/internal/wal"
	"catena/objectd/vfs"
)

// inspection is what a read-only pass finds out about a store that is not open.
type inspection struct {
	Report
	segmentSize              int64
	lacksIdentity, hasShares bool
	// isInterrupted is set if an earlier salvage did not finish.
	isInterrupted bool
	// unreadable has the slots of the files without a valid header.
	unreadable []uint32
	// hasRows is set if the rows are intact and up to date. position is their replay position.
	hasRows  bool
	position uint64
	// synced is the newest record that anything besides the log proves durable.
	synced uint64
	log    wal.Survey
	// dropped has the replicas with a drop record.
	dropped map[Key]bool
	// content has the findings about chunks and payloads, by the key of their row. It is nil unless these are verified.
	content map[string]Finding
}

// inspect reads the headers, the rows and the log. If withContent is set, it also verifies chunks and payloads.
func inspect(cfg Config, withContent bool) (*inspection, error) {
	in := &inspection{Report: Report{Findings: []Finding{}}, dropped: map[Key]bool{}}
	if withContent {
		in.content = map[string]Finding{}
	}
	if err := in.identify(&cfg); err != nil {
		return in, err
	}
	cfg.FS, cfg.readOnly, cfg.Logger = vfs.Uncached{FS: cfg.FS}, true, slog.New(slog.DiscardHandler)
	err := offline(cfg, func(s *Store) error {
		for _, step := range []func(*Store) error{in.readHeaders, in.readNotes, in.readRows, in.readLog} {
			if err := step(s); err != nil {
				return err
			}
		}
		return nil
	})
	for _, key := range slices.Sorted(maps.Keys(in.content)) {
		in.Findings = append(in.Findings, in.content[key])
	}
	return in, err
}

// hasLoss reports whether records may be missing from both the log and the rows.
func (in *inspection) hasLoss() bool {
	return in.isInterrupted || len(in.unreadable) > 0 ||
		slices.ContainsFunc(in.log.Gaps, func(g wal.Gap) bool { return !in.hasRows || g.To == 0 || g.To > in.position })
}

// identify completes cfg from the identity, or else from the segments.
func (in *inspection) identify(cfg *Config) error {
	id, ok, err := readIdentity(vfs.Uncached{FS: cfg.FS}, cfg.Dir)
	switch {
	case ok:
		in.Store, in.segmentSize = id.store, id.segmentSize
	case err == nil || errors.Is(err, ErrDamaged):
		in.lacksIdentity = true
		in.add("identity", identityFile, "missing or damaged")
		in.Store, in.segmentSize, err = segment.Identify(cfg.FS, vfs.Join(cfg.Dir, segDir))
	}
	if err != nil {
		return err
	}
	if cfg.StoreID, cfg.SegmentSize = cmp.Or(cfg.StoreID, in.Store), in.segmentSize; cfg.StoreID != in.Store {
		return &Error{Kind: ErrIdentity, Op: "inspect", Detail: fmt.Sprintf("%s belongs to store %s, not %s", cfg.Dir, in.Store, cfg.StoreID)}
	}
	return cfg.Validate()
}

func (in *inspection) readHeaders(s *Store) error {
	if err := s.openSegments(); err != nil {
		return err
	}
	for _, g := range append(s.segs.ByKind(segment.Chunk), s.segs.ByKind(segment.Record)...) {
		g.Uncache(0, 0)
	}
	in.unreadable, in.synced = s.segs.Flaws().Unreadable, max(s.segs.Floor(), 1)-1
	for _, slot := range in.unreadable {
		in.add("header", segmentFile(slot), "both copies are damaged")
	}
	for _, slot := range s.segs.Flaws().Degraded {
		in.add("header", segmentFile(slot), "one copy is damaged")
	}
	return nil
}

// readNotes reads what earlier processes have recorded about losses.
func (in *inspection) readNotes(s *Store) error {
	b, err := vfs.ReadFile(s.cfg.FS, vfs.Join(s.cfg.Dir, logEndFile), 64)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if end, err := strconv.ParseUint(string(b), 10, 64); err == nil {
		in.synced = max(in.synced, end)
	}
	if in.isInterrupted, err = exists(s.cfg.FS, vfs.Join(s.cfg.Dir, salvageFile)); in.isInterrupted {
		in.add("log", salvageFile, "a salvage was interrupted")
	}
	return err
}

// readRows decides whether the rows can be used. Pebble does not classify all damage, so only the errors of system calls abort it.
func (in *inspection) readRows(s *Store) error {
	err := cmp.Or(in.scanRows(s), s.Failed())
	if _, isCall := errors.AsType[*fs.PathError](err); isCall && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, vfs.ErrIO) && !IsDamage(err) {
		return err
	}
	if in.hasRows = err == nil; !in.hasRows {
		in.position = 0
		clear(in.content)
		in.add("rows", rowsDir, err.Error())
	}
	return nil
}

func (in *inspection) scanRows(s *Store) (err error) {
	if s.rows, err = s.openRows(vfs.Join(s.cfg.Dir, rowsDir)); err != nil {
		return err
	}
	pos, err := s.rows.ReadPosition(false)
	rebuilt, rebuiltErr := s.rows.ReadRebuilt()
	isMarked, markErr := exists(s.cfg.FS, vfs.Join(s.cfg.Dir, damagedRowsFile))
	in.position, in.synced = max(pos, 1), max(in.synced+1, pos, rebuilt)-1
	if err := errors.Join(err, rebuiltErr, markErr, s.loadReplicas()); err != nil {
		return err
	}
	for _, r := range s.replicas {
		in.synced, in.hasShares = max(in.synced, r.reflected), in.hasShares || r.share.Load() != nil
	}
	switch {
	case isMarked:
		return errors.New("an earlier read found damage")
	case max(in.position, rebuilt) < s.segs.Floor():
		return errors.New("older than the log")
	}
	return s.eachPointer(s.rows, []byte{keyReplica}, func(key, v []byte, _ uint64, _ int64) (bool, error) { return true, in.checkRow(s, key, v) })
}

// checkRow verifies the chunk or payload of a row.
func (in *inspection) checkRow(s *Store, key, v []byte) error {
	k, sub, row, ok := parseReplicaKey(key)
	if !ok || in.content == nil { // the quarantine may have damaged copies
		return nil
	}
	if sub == subChunks {
		c, _, _, err := parseChunkRow(v)
		if err != nil {
			return err
		}
		return in.checkChunk(s, k, c)
	}
	h, rest, err := parseRowHead(v)
	if err != nil || h.tag != tagPlace {
		return err
	}
	at, err := parsePlace(rest, h.inc)
	if _, _, damage := s.readPlace(k, row, at); damage != nil {
		in.content[string(key)] = Finding{"payload", segmentFile(at.Slot), fmt.Sprintf("replica %s, %s", k, describeRow(row))}
	}
	return err
}

func (in *inspection) checkChunk(s *Store, k Key, c *sealedChunk) error {
	key := string(chunkRowKey(k, c.header.ID))
	delete(in.content, key)
	ok, err := s.isChunkIntact(c)
	if !ok {
		in.content[key] = chunkFinding(k, c)
	}
	return err
}

func chunkFinding(k Key, c *sealedChunk) Finding {
	h := &c.header
	return Finding{"chunk", segmentFile(c.extent.Slot), fmt.Sprintf("replica %s, chunk %s of object %q in bucket %s", k, h.ID, h.Key, h.Bucket)}
}

// isChunkIntact verifies the blocks of a chunk on the disk. It needs no rows, and records nothing.
func (s *Store) isChunkIntact(c *sealedChunk) (bool, error) {
	g := s.segs.Get(c.extent.Slot, c.extent.Inc)
	if g == nil {
		return false, nil
	}
	from, to := c.offset/sumBlock*sumBlock, min((c.offset+c.header.Size+sumBlock-1)/sumBlock*sumBlock, c.extent.N)
	b := make([]byte, to-from)
	_, err := g.ReadAt(b, c.extent.Off+int64(from))
	if err == nil || errors.Is(err, io.EOF) || errors.Is(err, vfs.ErrIO) {
		return c.badBlock(b, from) < 0, nil
	}
	return false, err
}

func (in *inspection) readLog(s *Store) (err error) {
	var damaged []Record
	in.log, err = s.walkLog(in.synced, func(r *Record) error {
		switch c := r.content.(type) {
		case *dropRecord:
			in.dropped[r.key] = true
		case *narrowRecord:
			in.hasShares = true
		case *imageRecord:
			in.hasShares = in.hasShares || c.share != nil
		}
		if in.content == nil || r.no < in.position {
			return nil
		}
		if r.damaged {
			damaged = append(damaged, Record{key: r.key, no: r.no, at: r.at})
		}
		return in.checkRecord(s, r)
	})
	if in.hasRows && len(s.replicas) == 0 && len(s.segs.ByKind(segment.Record)) == 0 && in.synced < in.position {
		in.log.Gaps = nil // an empty store frees its whole log
	}
	for _, g := range in.log.Gaps {
		in.add("log", segmentFile(g.Slot), describeGap(g))
	}
	for _, r := range damaged {
		if r.no <= in.log.Synced { // otherwise its write was interrupted
			in.add("payload", segmentFile(r.at.Slot), fmt.Sprintf("replica %s, record %d", r.key, r.no))
		}
	}
	return err
}

// checkRecord verifies a chunk that the rows may not have, or withdraws the findings about removed ones.
func (in *inspection) checkRecord(s *Store, r *Record) error {
	switch c := r.content.(type) {
	case *chunkRecord:
		return in.checkChunk(s, r.key, c.chunk)
	case *removeRecord:
		for _, id := range c.ids {
			delete(in.content, string(chunkRowKey(r.key, id)))
		}
	case *quarantineRecord:
		if c.copy != nil && r.origin == 0 {
			delete(in.content, string(chunkRowKey(r.key, c.copy.chunk.header.ID)))
		}
	case *dropRecord:
		prefix := string(replicaKey(r.key, subChunks))
		maps.DeleteFunc(in.content, func(key string, _ Finding) bool { return key[:prefixLen] == prefix })
	}
	return nil
}

func describeGap(g wal.Gap) string {
	switch {
	case g.To == 0:
		return fmt.Sprintf("the end of the log is missing, from record %d on", g.From)
	case g.From == 0:
		return fmt.Sprintf("the beginning of the log is missing, before record %d", g.To)
	case g.From == g.To:
		return fmt.Sprintf("the end mark before record %d is missing", g.To)
	}
	return fmt.Sprintf("records %d to %d are missing or damaged", g.From, g.To-1)
}

// walkLog is wal.Walk with decoded records.
func (s *Store) walkLog(synced uint64, visit func(*Record) error) (wal.Survey, error) {
	return wal.Walk(s.segs, synced, func(from wal.Record) error {
		r, err := decodeRecord(from)
		if err != nil {
			return err
		}
		return visit(&r)
	})
}

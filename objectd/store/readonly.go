package store

import (
	"cmp"
	"errors"
	"io/fs"
	"slices"

	"catena/chain"
	"catena/chain/index"
	"catena/objectd/vfs"
)

// ReadOnly is a stopped store that is open for reading. Its methods are safe for concurrent use.
type ReadOnly struct {
	s        *Store
	files    *vfs.Revocable
	overlay  *overlay
	replicas []ReadOnlyReplica
	// data has the data replicas of each chain.
	data     map[chain.ChainID][]Key
	findings []Finding
}

// ReadOnlyReplica is a replica of a ReadOnly.
type ReadOnlyReplica struct {
	Recovered
	// Last is the position after Entries. A Reader shows the rows at this position.
	Last index.Applied
	// Start and End limit the owner keys of the rows that are still there after splits. They are empty if there is no limit.
	Start, End []byte
	// MayLackRows is set if lost records may have changed its rows, now or before an earlier salvage.
	MayLackRows bool
}

// OpenReadOnly opens a stopped store without changing it or opening any of its files for writing. It takes no lock, so the caller
// must keep servers away. Config.StoreID may be zero.
//
// It continues after damage, with what a salvage would keep. If it has to rebuild the rows, it writes them to scratch, a directory
// in Config.FS that Close removes. If scratch is empty, it uses memory.
func OpenReadOnly(cfg Config, scratch string) (*ReadOnly, error) {
	o := readOnlyOpener{cfg: cfg, scratchFS: cfg.FS, scratch: scratch}
	if scratch == "" {
		o.scratchFS, o.scratch = vfs.NewMem(), rowsDir
	}
	o.cfg.FS, o.cfg.readOnly, o.cfg.bestEffort = frozenFS{cfg.FS}, true, true
	o.cfg.OnFail, o.cfg.OnDamage, o.cfg.Registerer = nil, nil, nil
	r, err := o.open()
	if err != nil {
		return nil, openError(cfg.Dir, err)
	}
	return r, nil
}

// readOnlyOpener makes the attempts of OpenReadOnly. Each has its own Store, because damage may fail that.
type readOnlyOpener struct {
	cfg       Config
	scratchFS vfs.FS
	scratch   string
}

func (o *readOnlyOpener) open() (*ReadOnly, error) {
	in := &inspection{}
	if err := in.identify(&o.cfg); err != nil {
		return nil, err
	}
	r, err := o.attempt(in, true /* keepsRows */, (*ReadOnly).replayIntact)
	if err == nil || errors.Is(err, ErrTooNew) || errors.Is(err, fs.ErrPermission) {
		return r, err
	}
	return o.openDamaged(err)
}

// openDamaged reads the whole log, which an intact store is spared. cause is why the store does not count as intact.
func (o *readOnlyOpener) openDamaged(cause error) (*ReadOnly, error) {
	o.cfg.UseCatalog = false
	in, err := inspect(o.cfg, false /* withContent */)
	if err != nil {
		return nil, err
	}
	if len(in.Findings) == 0 {
		in.add("log", segDir, cause.Error())
	}
	if !in.rowsUsable && !in.hasLoss() {
		r, err := o.attempt(in, false /* keepsRows */, (*ReadOnly).replayRebuilt)
		if !errors.Is(err, ErrDamaged) {
			return r, err
		}
	}
	in.rowsUsable = in.rowsUsable && !in.rowsEmpty // as in a salvage
	return o.attempt(in, in.rowsUsable, (*ReadOnly).salvage)
}

// attempt opens the store with load. The rows are in previewDir, where they begin as the store's own if keepsRows is set.
func (o *readOnlyOpener) attempt(in *inspection, keepsRows bool, load func(*ReadOnly, *inspection) error) (*ReadOnly, error) {
	r := &ReadOnly{findings: in.Findings, data: map[chain.ChainID][]Key{}}
	r.overlay = &overlay{frozenFS: frozenFS{o.cfg.FS}, dir: vfs.Join(o.cfg.Dir, previewDir), upper: o.scratchFS, upperDir: o.scratch}
	if keepsRows {
		r.overlay.base, r.overlay.upper, r.overlay.upperDir = vfs.Join(o.cfg.Dir, rowsDir), vfs.NewMem(), rowsDir
	}
	r.files = vfs.NewRevocable(r.overlay)
	cfg := o.cfg
	cfg.FS, cfg.noCompactions = r.files, keepsRows
	s := newStore(cfg)
	r.s = s
	s.BeginClose()                  // nothing may wait for disk space
	s.free.last.Store(&freeSpace{}) // without space, scans start no compaction
	err := s.lockDir()
	if err == nil {
		err = s.loadSegments(o.cfg.UseCatalog && in.hasCatalog)
	}
	if err == nil {
		for fileNum, useNum := range in.restorable {
			s.segs.AssumeChunks(fileNum, useNum)
		}
		err = load(r, in)
	}
	if err != nil {
		_ = r.Close() // it would repeat the error
		return nil, err
	}
	return r, nil
}

// replayIntact loads a store as Open does. It returns an error at any sign of damage.
func (r *ReadOnly) replayIntact(in *inspection) error {
	s := r.s
	if len(s.segs.HeaderProblems().Unreadable) > 0 {
		return &Error{Kind: ErrDamaged, Op: "open", Detail: "a segment has no valid header"}
	}
	if err := checkNoSalvage(s.dir); err != nil {
		return err
	}
	end, err := s.dir.LogEnd()
	if err != nil {
		return err
	}
	if err := s.openLog(end); err != nil {
		return err
	}
	if err := s.rows.verifyClosed(); err != nil {
		return err
	}
	if err := s.rows.open(s.dir.Join(previewDir)); err != nil {
		return err
	}
	if err := in.readPosition(s); err != nil {
		return err
	}
	if in.position < s.log.First() {
		return &Error{Kind: ErrDamaged, Op: "open", Detail: "the rows are older than the log"}
	}
	return r.replay(end)
}

// replayRebuilt loads a store whose log is complete, without its rows.
func (r *ReadOnly) replayRebuilt(in *inspection) error {
	s := r.s
	end, err := s.dir.LogEnd()
	if err != nil {
		return err
	}
	if err := s.openLog(end); err != nil {
		return err
	}
	err = s.rows.build(newRebuilder(s.rows, s.cfg.DecodeRows, s.log.First(), s.log.Replay), s.dir.Join(previewDir))
	if err != nil {
		return err
	}
	if err := s.rows.open(s.dir.Join(previewDir)); err != nil {
		return err
	}
	return r.replay(in.synced)
}

// replay replays the log, which must reach the record end, and applies all pending entries.
func (r *ReadOnly) replay(end uint64) error {
	s := r.s
	if err := s.replicas.load(s.rows); err != nil {
		return err
	}
	s.replicas.indexShares()
	last, err := s.publisher.replay(s.log, s.cfg.RetainBytes)
	if err != nil {
		return err
	}
	if last < end {
		return truncatedLogError(last, end)
	}
	return r.listReplicas(func(*replica) bool { return false })
}

// salvage loads all valid records, as a dry run of a salvage does.
func (r *ReadOnly) salvage(in *inspection) error {
	s := r.s
	v := newSalvager(s, in, RebuildOptions{})
	openRows := func() (err error) {
		if !in.rowsUsable {
			err = s.rows.build(v.newRebuilder(), s.dir.Join(previewDir))
		}
		if err == nil {
			err = s.rows.open(s.dir.Join(previewDir))
		}
		return err
	}
	if err := v.run(v.findBounds, openRows, v.mergeRecords); err != nil {
		return err
	}
	return r.listReplicas(func(rep *replica) bool {
		_, isAffected := v.boundOf(rep)
		return isAffected && (in.hasLoss() || !in.rowsUsable)
	})
}

// listReplicas sets r.replicas, and applies their pending entries.
func (r *ReadOnly) listReplicas(hasLostRecords func(*replica) bool) error {
	s := r.s
	if err := s.collectRecovered(); err != nil {
		return err
	}
	for _, found := range s.Replicas() {
		if found.Kind == chain.KindData {
			r.data[found.Key.Chain] = append(r.data[found.Key.Chain], found.Key)
		}
		for _, e := range found.Entries {
			rows, err := s.cfg.DecodeRows(e.Body)
			if err != nil {
				return &Error{Kind: ErrTooNew, Op: "open", Key: found.Key, Err: err}
			}
			if err := s.Apply(found.Key, Committed{Entry: e, Rows: rows, After: e.PositionAfter()}); err != nil {
				return err
			}
		}
		rep := s.replicas.get(found.Key)
		owned := rep.ownerRange()
		r.replicas = append(r.replicas, ReadOnlyReplica{
			Recovered: found, Last: rep.applied, Start: owned.Start, End: owned.End,
			MayLackRows: found.Salvaged || isOrphanKey(found.Key) || hasLostRecords(rep),
		})
	}
	return nil
}

// ID returns the id of the store.
func (r *ReadOnly) ID() chain.StoreID { return r.s.cfg.StoreID }

// Replicas returns the replicas, ordered by key.
func (r *ReadOnly) Replicas() []ReadOnlyReplica { return r.replicas }

// Findings returns the damage that OpenReadOnly has worked around. It has not verified chunks and payloads.
func (r *ReadOnly) Findings() []Finding { return r.findings }

// Reader returns a reader on the rows of an index replica. The caller must close it.
func (r *ReadOnly) Reader(k Key) (*Reader, error) { return r.s.Reader(k) }

// ReadChunk is like Store.ReadChunk, for any copy of a chain's chunk. Copies in quarantine come last.
func (r *ReadOnly) ReadChunk(on chain.ChainID, id chain.ChunkID, p []byte, off uint32) error {
	var damage error
	for _, k := range slices.Backward(r.data[on]) {
		err := r.s.ReadChunk(k, id, p, off)
		if err == nil {
			return nil
		}
		if !errors.Is(err, ErrGone) {
			damage = err
		}
	}
	if err := r.s.status.usable(); err != nil {
		return err
	}
	for _, q := range r.s.rows.quarantinedCopies(on, id) {
		if uint64(off)+uint64(len(p)) > uint64(q.Header.Size) {
			continue
		}
		if damage = r.s.segReader.readChunk(q.Key, q.quarantined.chunk, p, off, vfs.File.ReadAt); damage == nil {
			return nil
		}
	}
	return cmp.Or[error](damage, &Error{Kind: ErrGone, Op: "read chunk", Chunk: id})
}

// Close closes the files. All readers must be closed first.
func (r *ReadOnly) Close() error {
	r.s.status.closing.Store(true)
	err := r.s.release()
	r.files.Revoke()
	return errors.Join(err, r.overlay.upper.RemoveAll(r.overlay.upperDir))
}

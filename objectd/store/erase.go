package store

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"catena/chain/transport/retry"
	"catena/objectd/store/internal/rows"
	"catena/objectd/store/internal/segment"
	"catena/objectd/vfs"
)

// A delete leaves the bytes in the files. Erase removes them, in these stages:
//
//  1. The rows durably reflect all earlier records, so nothing needs what these have deleted.
//  2. The free files are removed, and no present segment is reused. So later segments begin without old bytes.
//  3. Compaction frees all present record segments.
//  4. The present chunk segments are zeroed outside of their chunks.
//  5. Pebble rewrites its tables.
//
// No stage changes anything that is live. Erase keeps its state in memory, so a crash leaves no claim that could be wrong.

// EraseProgress describes what Erase does or waits for.
type EraseProgress struct {
	Began time.Time
	// Left is about how many bytes of files it has yet to rewrite or to examine. Total is that at the start.
	Left, Total int64
	// IsFull is set while it waits for disk space.
	IsFull bool
	// SetAside has the paths of the files that repairs have left. They may have any old data, and only an operator deletes them.
	SetAside []string
	// Err is the error of the last step, which is retried.
	Err error
}

// eraseRuns lets one Erase run at a time.
type eraseRuns struct {
	token chan struct{}
	// begun counts the runs. completed is the number of the last one that has succeeded, and token guards it.
	begun     atomic.Uint64
	completed uint64
	// progress is that of the running Erase, or nil.
	progress atomic.Pointer[EraseProgress]
}

const (
	// eraseRestFactor is the rest after a step of Erase, as a multiple of its duration. It is the same for copies of the log.
	eraseRestFactor = 3
	// erasePause is the minimum rest while Erase waits for something.
	erasePause = time.Second
)

// Erase returns nil once no file of the store has the bytes of a row, payload or chunk that was deleted or replaced before the
// call, even after a crash. That includes the deletes of entries that are durable but still pending. Erase rewrites the
// whole log and all rows, and uses the disk for about a quarter of the time. Only a running sort keeps the keys, positions and
// checksums that it has listed, until it ends. So nothing that sorts in sortDir may put content or metadata into its records.
//
// It waits for disk space, for earlier readers and for pending entries: see EraseProgress. It returns an error only if ctx ends,
// or if the store fails or begins to close.
func (s *Store) Erase(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() {
		select {
		case <-s.status.closingSoon:
			cancel(&Error{Kind: ErrClosed, Op: "erase"})
		case <-s.status.Done():
			cancel(s.Failed())
		case <-ctx.Done():
		}
	}()
	all := &s.eraseRuns
	earlier := all.begun.Load()
	select {
	case all.token <- struct{}{}:
		defer func() { <-all.token }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	if all.completed > earlier { // that one began after this call
		return nil
	}
	no := all.begun.Add(1)
	if err := (&eraseRun{s: s, m: s.maintenance, began: time.Now(), lastRecord: s.positions.completed.Load()}).run(ctx); err != nil {
		return err
	}
	all.completed = no
	return nil
}

// EraseProgress returns the progress of the running Erase, or zero. It never waits for the disk.
func (s *Store) EraseProgress() EraseProgress {
	if p := s.eraseRuns.progress.Load(); p != nil {
		return *p
	}
	return EraseProgress{}
}

// eraseRun is the state of one run of Erase.
type eraseRun struct {
	s *Store
	m *maintenance
	// lastRecord is the newest record at the start, and until the use number of the newest segment that may have old bytes.
	lastRecord, until uint64
	chunks            chunkEraser
	rows              *rows.Eraser
	began             time.Time
	total             int64
	setAside          []string
}

// stepResult is what follows a step of Erase.
type stepResult uint8

const (
	// stageWaits means that others must act first, stageContinues that the next step can follow, and stageDone that none is left.
	stageWaits stepResult = iota
	stageContinues
	stageDone
)

func (e *eraseRun) run(ctx context.Context) error {
	defer e.s.eraseRuns.progress.Store(nil)
	defer e.m.eraseUntil.Store(0)
	for _, step := range []func(context.Context) (stepResult, error){e.flushRows, e.stopReuse, e.freeLog, e.zeroChunks, e.rewriteRows, e.finish} {
		if err := e.runStage(ctx, step); err != nil {
			return err
		}
	}
	return nil
}

// runStage repeats a step until its stage is done. A full disk needs its remaining space for deletes, so no step runs then.
func (e *eraseRun) runStage(ctx context.Context, step func(context.Context) (stepResult, error)) error {
	for ctx.Err() == nil {
		start, result := time.Now(), stageWaits
		p := &EraseProgress{Began: e.began, IsFull: e.s.Free() <= 0}
		if !p.IsFull {
			result, p.Err = step(ctx)
		}
		p.Left, p.SetAside = e.left(), e.setAside
		e.total = max(e.total, p.Left)
		p.Total = e.total
		e.s.eraseRuns.progress.Store(p)
		rest := eraseRestFactor * time.Since(start)
		switch {
		case p.Err != nil || result == stageWaits:
			rest = max(rest, erasePause)
		case result == stageDone:
			return nil
		}
		_ = retry.Sleep(ctx, rest) // the loop checks ctx
	}
	return context.Cause(ctx)
}

// left returns EraseProgress.Left. It leaves out the rows, which are smaller than their log.
func (e *eraseRun) left() int64 {
	return int64(e.s.segs.CountUpTo(segment.Record, e.until)+len(e.chunks.left)) * e.s.cfg.SegmentSize
}

func doneIf(isDone bool) stepResult {
	if isDone {
		return stageDone
	}
	return stageWaits
}

func (e *eraseRun) flushRows(context.Context) (stepResult, error) {
	if e.s.positions.replayPosition() <= e.lastRecord { // an entry is pending
		return stageWaits, nil
	}
	err := e.m.round(duty{flush: true})
	return doneIf(e.s.positions.floor.Load() > e.lastRecord), err
}

func (e *eraseRun) stopReuse(context.Context) (stepResult, error) {
	e.m.mu.Lock()
	defer e.m.mu.Unlock()
	until, ok, err := e.s.segs.StopReuse()
	if err != nil {
		return stageWaits, e.s.status.Fail("remove free segment", err)
	}
	if ok {
		e.until = until
		e.chunks.begin(e.s.segs, until)
		e.m.eraseUntil.Store(until)
	}
	return doneIf(ok), e.s.log.Prepare() // it replaces the free files before other programs take their space
}

// freeLog makes maintenance free the old record segments. It ends the active one, and then the prepared one if that is old too.
func (e *eraseRun) freeLog(context.Context) (stepResult, error) {
	if e.m.isCopying() {
		return stageWaits, nil
	}
	e.m.mu.Lock()
	err := e.m.rotatePast(e.until)
	e.m.mu.Unlock()
	if err != nil {
		return stageWaits, err
	}
	if err := e.m.round(duty{scan: true}); err != nil {
		return stageWaits, err
	}
	return doneIf(e.s.segs.CountUpTo(segment.Record, e.until) == 0), nil
}

// countToErase returns how many of the oldest segments Erase needs freed now.
func (m *maintenance) countToErase(old []*segment.File) int {
	if m.free.cached() <= 0 {
		return 0
	}
	return min(len(old), m.segs.CountUpTo(segment.Record, m.eraseUntil.Load()))
}

func (e *eraseRun) zeroChunks(ctx context.Context) (stepResult, error) {
	return e.chunks.step(ctx, e.s)
}

func (e *eraseRun) rewriteRows(ctx context.Context) (result stepResult, err error) {
	if e.rows == nil {
		eraser, err := e.s.rows.NewEraser(e.s.dir.Join(rowsDir))
		if err != nil {
			return stageWaits, err
		}
		e.rows = eraser
	}
	done, err := e.rows.Step(ctx)
	switch {
	case errors.Is(err, rows.ErrInUse):
		return stageWaits, nil
	case done:
		return stageDone, nil
	}
	return stageContinues, err
}

// finish waits until no files of repairs are left, and makes all removals durable.
func (e *eraseRun) finish(context.Context) (stepResult, error) {
	var setAside []string
	for _, dir := range []string{e.s.dir.Path, e.s.dir.Join(segDir)} {
		names, err := e.s.dir.FS.List(dir)
		if err != nil {
			return stageWaits, err
		}
		for _, name := range slices.DeleteFunc(names, func(name string) bool { return !isSetAside(name) }) {
			setAside = append(setAside, vfs.Join(dir, name))
		}
		if err := e.s.dir.FS.SyncDir(dir); err != nil {
			return stageWaits, e.s.status.Fail("sync directory", err)
		}
	}
	e.setAside = setAside
	return doneIf(len(setAside) == 0), nil
}

// isSetAside reports whether a name is that of a segment or of rows that a salvage has renamed, or that an interrupted rebuild has left.
func isSetAside(name string) bool {
	isRenamed := strings.HasSuffix(name, ".damaged") && name != damagedRowsFile
	return name == previewDir || isRenamed && (strings.HasPrefix(name, rowsDir+".") || strings.Contains(name, ".seg."))
}

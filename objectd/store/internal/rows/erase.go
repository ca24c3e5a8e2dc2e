package rows

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2"
)

// A table keeps a deleted or overwritten value until a compaction rewrites it together with the newer one, at a time when no snapshot
// sees it. Compacting all keys is not enough: a table that has both can reach the last level by a move. And the file of
// a replaced table stays as long as an iterator uses it.

// ErrInUse means that a reader still keeps old values.
var ErrInUse = errors.New("a reader still uses old rows")

// Eraser removes from the files of a DB all values that were deleted or overwritten before NewEraser. It works in steps of
// about one table.
type Eraser struct {
	d   *DB
	dir string
	// newest is the highest sequence number at the start.
	newest pebble.SeqNum
	// next is the first key that is not compacted yet. It is nil once all are.
	next []byte
	// suspects has the names of the files that may have old values after that compaction.
	suspects map[string]bool
}

// endKey follows all keys.
var endKey = []byte{0xff}

// NewEraser flushes the DB, which is in dir, and returns an Eraser.
func (d *DB) NewEraser(dir string) (*Eraser, error) {
	if err := d.Flush(); err != nil {
		return nil, err
	}
	levels, err := d.SSTables()
	e := &Eraser{d: d, dir: dir, next: []byte{}}
	for _, t := range slices.Concat(levels...) {
		e.newest = max(e.newest, t.LargestSeqNum)
	}
	return e, err
}

// Step does the next part of the work. It can be repeated after an error.
func (e *Eraser) Step(ctx context.Context) (done bool, err error) {
	if snapshots := e.d.Metrics().Snapshots; snapshots.Count > 0 && snapshots.EarliestSeqNum <= e.newest {
		return false, ErrInUse
	}
	switch {
	case e.next != nil:
		return false, e.compactNext(ctx)
	case e.suspects == nil:
		return false, e.findSuspects()
	}
	return e.rewriteSuspect(ctx)
}

// compactNext compacts the keys up to the end of the next table of the last level. Each range overlaps that level, so
// Pebble compacts down to it.
func (e *Eraser) compactNext(ctx context.Context) error {
	levels, err := e.d.SSTables()
	if err != nil {
		return err
	}
	ahead := slices.DeleteFunc(levels[len(levels)-1], func(t pebble.SSTableInfo) bool { return bytes.Compare(t.Largest.UserKey, e.next) <= 0 })
	end, next := endKey, []byte(nil)
	if len(ahead) > 1 {
		end = bytes.Clone(ahead[0].Largest.UserKey)
		next = end
	}
	if err := e.d.compact(ctx, e.next, end); err != nil {
		return err
	}
	e.next = next
	return nil
}

// findSuspects finds the files that may have more than one value of a key. Pebble clears the sequence numbers of a table only if it has none.
func (e *Eraser) findSuspects() error {
	names, err := e.d.cfg.FS.List(e.dir)
	if err != nil {
		return err
	}
	levels, err := e.d.SSTables()
	if err != nil {
		return err
	}
	e.suspects = map[string]bool{}
	for _, name := range names {
		e.suspects[name] = strings.HasSuffix(name, ".sst")
	}
	for _, t := range slices.Concat(levels...) {
		e.suspects[fileOf(&t)] = t.Virtual || t.LargestSeqNum != 0 && t.SmallestSeqNum <= e.newest
	}
	return nil
}

func fileOf(t *pebble.SSTableInfo) string { return fmt.Sprintf("%s.sst", t.BackingSSTNum) }

// rewriteSuspect rewrites a table in a suspect file. If there is none, it reports whether all these files are durably gone.
func (e *Eraser) rewriteSuspect(ctx context.Context) (done bool, err error) {
	levels, err := e.d.SSTables()
	if err != nil {
		return false, err
	}
	for _, t := range slices.Concat(levels...) {
		if e.suspects[fileOf(&t)] {
			return false, e.d.rewriteAt(ctx, t.Smallest.UserKey)
		}
	}
	names, err := e.d.cfg.FS.List(e.dir)
	if err != nil {
		return false, err
	}
	if slices.ContainsFunc(names, func(name string) bool { return e.suspects[name] }) {
		return false, ErrInUse
	}
	if err := e.d.cfg.FS.SyncDir(e.dir); err != nil {
		return false, e.d.cfg.Failure.Fail("sync rows", err)
	}
	return true, nil
}

// rewriteAt rewrites all tables whose range has a key, by merging a new version of that key into them.
func (d *DB) rewriteAt(ctx context.Context, key []byte) error {
	if err := d.repeat(key); err != nil {
		return err
	}
	return d.compact(ctx, key, slices.Concat(key, []byte{0}))
}

// repeat writes the present value of a key again, or deletes it again. Holding mu keeps others from changing it in between.
func (d *DB) repeat(key []byte) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	b := d.NewBatch()
	defer b.Close()
	value, closer, err := d.Get(key)
	switch {
	case errors.Is(err, pebble.ErrNotFound):
		err = b.Delete(key, nil)
	case err == nil:
		err = errors.Join(b.Set(key, value, nil), closer.Close())
	}
	if err != nil {
		return err
	}
	return d.apply("rewrite rows", b)
}

// compact compacts the keys from start to end. Its error does not fail the store, because backgroundError decides that.
func (d *DB) compact(ctx context.Context, start, end []byte) error {
	var result error
	err := d.guard("compact rows", func() error {
		result = d.Compact(ctx, start, end, false /* parallelize */)
		return nil
	})
	return errors.Join(err, result)
}

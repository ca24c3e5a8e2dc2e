package rows

import (
	"encoding/binary"
	"errors"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"catena/objectd/store/internal/storeerr"
	"catena/objectd/vfs"
)

// positionKey is the key of the replay position: the rows reflect every record before it. Every
// batch that changes the position writes it. Without a WAL, a crash leaves a prefix of the
// batches, and the position in them is correct for that prefix.
var positionKey = []byte{0x01}

// countsMark follows the position if the rows have counts of their chunks. Releases up to 0.4 ignore it, and do not keep the counts
// up to date. Their first batch writes the position, and so removes the mark.
const countsMark = 1

// ResumeCounts sets HasCounts from the mark in the rows. Without this call, the first Commit removes the mark.
func (d *DB) ResumeCounts() error {
	v, closer, err := d.Get(positionKey)
	if errors.Is(err, pebble.ErrNotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	_, n := binary.Uvarint(v)
	d.hasCounts.Store(n > 0 && len(v) == n+1 && v[n] == countsMark)
	return closer.Close()
}

// HasCounts reports whether the counts of chunks match the rows. The callers of Commit must then keep them so.
func (d *DB) HasCounts() bool { return d.hasCounts.Load() }

// SetHasCounts changes the mark, together with the next batch.
func (d *DB) SetHasCounts(has bool) { d.hasCounts.Store(has) }

// rebuiltKey is the key of the number after the last record that the newest rebuild read. The
// replay position after a rebuild may be lower than before, because more entries are pending.
var rebuiltKey = []byte{0x04}

// SetRebuilt adds the replay position after a rebuild to a batch for Load. next is the number after
// the last record that the rebuild read.
func SetRebuilt(b *pebble.Batch, pos, next uint64) error {
	return errors.Join(
		b.Set(positionKey, binary.AppendUvarint(nil, pos), nil),
		b.Set(rebuiltKey, binary.AppendUvarint(nil, next), nil))
}

// ReadPosition returns the replay position, or 0 if there is none. If durable is set, it
// returns the position that would remain after a crash.
func (d *DB) ReadPosition(durable bool) (uint64, error) { return d.readNumber(positionKey, durable) }

// ReadRebuilt returns the number after the last record that the newest rebuild read, or 0 if the rows
// were never rebuilt.
func (d *DB) ReadRebuilt() (uint64, error) { return d.readNumber(rebuiltKey, false) }

func (d *DB) readNumber(key []byte, durable bool) (uint64, error) {
	it, err := d.NewIter(&pebble.IterOptions{LowerBound: key, UpperBound: []byte{key[0] + 1}, OnlyReadGuaranteedDurable: durable})
	if err != nil {
		return 0, err
	}
	var n uint64
	if it.First() {
		n, _ = binary.Uvarint(it.Value())
	}
	return n, errors.Join(it.Error(), it.Close())
}

// Commit applies a batch, together with the replay position. If after is not nil, Commit calls it
// once the batch is visible, and before any later batch computes its position.
func (d *DB) Commit(b *pebble.Batch, after func()) error {
	if err := d.gate.wait(d.cfg.Failure, d.noSpace, d.beginFlush); err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.cfg.Failure.Err(); err != nil {
		return err
	}
	if pos, isMarked := d.cfg.Position(), d.HasCounts(); pos != d.pos || isMarked != d.isMarked {
		d.pos, d.isMarked = pos, isMarked
		v := binary.AppendUvarint(make([]byte, 0, binary.MaxVarintLen64+1), pos)
		if isMarked {
			v = append(v, countsMark)
		}
		if err := b.Set(positionKey, v, nil); err != nil {
			return d.cfg.Failure.Fail("apply rows", err)
		}
	}
	if err := d.apply("apply rows", b); err != nil {
		return err
	}
	d.gate.wrote(int64(b.Len()))
	if after != nil {
		after()
	}
	return nil
}

// AwaitCallbacks waits for the after callbacks of all batches that are visible. Commit holds d.mu until its callback returns.
func (d *DB) AwaitCallbacks() {
	d.mu.Lock()
	defer d.mu.Unlock()
}

// beginFlush begins a flush, and returns a channel that is closed at its end.
func (d *DB) beginFlush() (flushed <-chan struct{}, err error) {
	err = d.guard("flush rows", func() (err error) { flushed, err = d.AsyncFlush(); return err })
	return flushed, err
}

// Load applies a batch while the rows are rebuilt. It writes no replay position.
func (d *DB) Load(b *pebble.Batch) error {
	if takeToken(d.refused) {
		if err := d.makeRoom(); err != nil {
			return err
		}
	}
	return d.apply("rebuild rows", b)
}

// apply writes a batch to the memtable. It increments begun first, so Flush never skips a visible batch.
func (d *DB) apply(op string, b *pebble.Batch) error {
	if b.Empty() {
		return nil
	}
	d.begun.Add(1)
	if err := d.guard(op, func() error { return d.Apply(b, pebble.NoSync) }); err != nil {
		return err
	}
	d.applied.Add(1)
	d.shared.drop()
	return nil
}

// Flush makes all applied changes durable. It returns an error if the store fails, or if the disk is full
// and the store closes or MakeRoom gives up.
//
// Without changes, Flush does nothing. An empty flush would write to the manifest without allocating space in it.
//
// Each flush that Pebble has not finished takes a memtable. So the calls that arrive during a flush wait, and share the next one.
func (d *DB) Flush() error {
	wanted := d.begun.Load()
	select {
	case d.flushing <- struct{}{}:
		defer func() { <-d.flushing }()
	case <-d.cfg.Failure.Done():
		return d.cfg.Failure.Err()
	}
	if d.durable.Load() >= wanted {
		return d.cfg.Failure.Err()
	}
	applied := d.applied.Load()
	flushed, err := d.beginFlush()
	if err != nil {
		return err
	}
	refused := d.refused
	var pause <-chan time.Time
	for {
		select {
		case <-flushed:
			d.durable.Store(applied)
			return nil
		case <-d.noSpace:
			return storeerr.ClosedFull("flush rows")
		case <-d.cfg.Failure.Done():
			return d.cfg.Failure.Err()
		case <-refused:
			if err := d.makeRoom(); err != nil {
				return err
			}
			// Another program may take whatever is freed, so the reserve must not go all at once.
			refused, pause = nil, time.After(fullPause)
		case <-pause:
			refused = d.refused
		}
	}
}

// makeRoom calls MakeRoom. The store fails with its error, unless that only means that there is no space.
func (d *DB) makeRoom() error {
	freed, err := d.cfg.MakeRoom()
	if freed {
		putToken(d.roomMade)
	}
	if err == nil || errors.Is(err, storeerr.Full) {
		return err
	}
	return d.cfg.Failure.Fail("make room for rows", err)
}

// Close closes the database. It ignores the error of a full disk: what Pebble could not write is
// restored from the log, as after a crash. If the store fails meanwhile, Close does not wait for
// Pebble's Close, which may never return.
func (d *DB) Close() error {
	done := make(chan error, 1)
	end := func() error {
		d.stopPurger()
		d.shared.drop()
		defer d.files.discard()
		if err := d.DB.Close(); !vfs.IsNoSpace(err) {
			return err
		}
		return nil
	}
	go func() { done <- d.guard("close rows", end) }()
	select {
	case err := <-done:
		if failed := d.cfg.Failure.Err(); failed != nil {
			return failed
		}
		return err
	case <-d.cfg.Failure.Done():
		return d.cfg.Failure.Err()
	}
}

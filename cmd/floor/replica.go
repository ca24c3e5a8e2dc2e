package main

import (
	"errors"
	"hash/crc32"
	"path/filepath"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"

	"catena/objectd/vfs"
)

// growBy is the step in which files are preallocated, as by the segments of a store.
const growBy = 64 << 20

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// replica has a log, chunks and rows. All replicas put a chunk at the same offset.
type replica struct {
	log, chunks vfs.File
	rows        *pebble.DB
	queue       chan *record
	// Only the goroutine of commitGroups uses end and group.
	end   int64
	group []byte
}

// record is a change to one replica.
type record struct {
	payload []byte
	// rows returns the rows to write, for a payload at this offset of the log.
	rows func(at int64) []row
	// afterChunks is set if the chunks must be durable before the record is written.
	afterChunks bool
	done        chan<- error
}

// row is a row to put, or to delete if its value is nil.
type row struct{ key, value []byte }

func openReplica(dir string) (r *replica, err error) {
	fs := vfs.NewOS()
	if err := fs.MkdirAll(dir); err != nil {
		return nil, err
	}
	r = &replica{queue: make(chan *record, 1024)}
	if r.log, err = fs.Create(filepath.Join(dir, "log")); err != nil {
		return nil, err
	}
	if r.chunks, err = fs.Create(filepath.Join(dir, "chunks")); err != nil {
		return nil, err
	}
	opts := &pebble.Options{
		DisableWAL: true, ErrorIfExists: true, FormatMajorVersion: pebble.FormatTableFormatV6,
		MemTableSize: 16 << 20, CacheSize: 64 << 20, L0CompactionThreshold: 8,
	}
	for i := range opts.Levels {
		opts.Levels[i].FilterPolicy = bloom.FilterPolicy(10)
	}
	if r.rows, err = pebble.Open(filepath.Join(dir, "rows"), opts); err != nil {
		return nil, err
	}
	go r.commitGroups()
	return r, nil
}

// commitGroups commits all records that are queued together.
func (r *replica) commitGroups() {
	var group []*record
	for first := range r.queue {
		for group = append(group[:0], first); len(r.queue) > 0; {
			group = append(group, <-r.queue)
		}
		err := r.commit(group)
		for _, rec := range group {
			rec.done <- err
		}
	}
}

func (r *replica) commit(group []*record) error {
	if slices.ContainsFunc(group, func(rec *record) bool { return rec.afterChunks }) {
		if err := r.chunks.SyncData(); err != nil {
			return err
		}
	}
	batch := r.rows.NewBatch()
	defer batch.Close()
	r.group = r.group[:0]
	for _, rec := range group {
		if err := r.add(rec, batch); err != nil {
			return err
		}
	}
	crc32.Checksum(r.group, castagnoli)
	r.group = append(r.group, make([]byte, -len(r.group)&(vfs.BlockSize-1))...)
	if err := grow(r.log, r.end, int64(len(r.group))); err != nil {
		return err
	}
	_, err := r.log.WriteAt(r.group, r.end)
	r.end += int64(len(r.group))
	return errors.Join(err, r.log.SyncData(), r.rows.Apply(batch, pebble.NoSync))
}

// add adds a record to the group and to its batch.
func (r *replica) add(rec *record, batch *pebble.Batch) (err error) {
	at := r.end + int64(len(r.group))
	r.group = append(r.group, rec.payload...)
	for _, row := range rec.rows(at) {
		r.group = append(append(r.group, row.key...), row.value...)
		if row.value == nil {
			err = errors.Join(err, batch.Delete(row.key, nil))
		} else {
			err = errors.Join(err, batch.Set(row.key, row.value, nil))
		}
	}
	return err
}

// grow preallocates f if n bytes at end do not fit into what is preallocated.
func grow(f vfs.File, end, n int64) error {
	steps := func(size int64) int64 { return (size + growBy - 1) / growBy }
	if steps(end+n) == steps(end) {
		return nil
	}
	return f.Preallocate(steps(end+n) * growBy)
}

// get calls read with the value of a row, and reports whether it exists.
func (r *replica) get(key []byte, read func(value []byte)) bool {
	value, closer, err := r.rows.Get(key)
	if err != nil {
		return false
	}
	defer closer.Close()
	read(value)
	return true
}

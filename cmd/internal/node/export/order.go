package export

import (
	"context"
	"encoding/binary"
	"errors"

	"catena/cmd/internal/node/export/folder"
	"catena/cmd/internal/node/export/stopped"
	"catena/objectd/disksort"
)

// A run decides about the versions in the order of their keys, but copies them in the order of the disks. Until then, each is a record
// in a sort: its bookmark, the number of its bucket, and a byte of flags.

const (
	isLatestFlag = 1 << iota
	isParentFlag
)

var errNoScratch = errors.New("the folder has no room for the list of objects, or cannot be written")

// exportBuckets exports all selected versions.
func (r *run) exportBuckets(ctx context.Context) error {
	list := func(add func([]byte)) error {
		if r.wait != nil { // the listing has moved files and recorded entries
			return errNoScratch
		}
		r.wait = add
		for _, b := range r.buckets {
			if err := r.exportBucket(ctx, b); err != nil {
				return err
			}
		}
		return nil
	}
	return disksort.Each(r.folder.SortConfig(), list, func(record []byte) error { return r.copyWaiting(ctx, record) })
}

// postpone adds a version to the sort, and reports whether it could.
func (k *keyExport) postpone(v *stopped.Version, e *folder.Entry, t folder.Target) bool {
	mark, flags := k.source.Bookmark(k.bucket, v), byte(0)
	if mark == nil {
		return false
	}
	if e.IsLatest {
		flags |= isLatestFlag
	}
	if t.IsParent {
		flags |= isParentFlag
	}
	k.wait(append(binary.BigEndian.AppendUint32(mark, uint32(len(k.bucketNames)-1)), flags))
	return true
}

func (r *run) copyWaiting(ctx context.Context, record []byte) error {
	end := len(record) - 5
	number, flags := binary.BigEndian.Uint32(record[end:]), record[end+4]
	v, err := r.source.Reopen(r.buckets[number], record[:end])
	if err != nil {
		return err
	}
	k := &keyExport{run: r, bucket: r.buckets[number], bucketName: r.bucketNames[number], key: v.Key}
	e := k.newEntry(v)
	e.IsLatest, e.Metadata = flags&isLatestFlag != 0, metadataOf(r.source.Describe(ctx, v).Meta)
	t := k.plainTarget(&e)
	t.IsParent = flags&isParentFlag != 0
	return k.copy(ctx, v, e, t)
}

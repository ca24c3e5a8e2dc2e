package export

import (
	"context"
	"encoding/binary"

	"catena/cmd/internal/node/export/folder"
	"catena/cmd/internal/node/export/stopped"
)

// A run decides about the versions in the order of their keys, but copies them in the order of the disks. Until then, each waits
// with a note: the number of its bucket, and a byte of flags.

const (
	isLatestFlag = 1 << iota
	isParentFlag
)

// exportBuckets exports all selected versions.
func (r *run) exportBuckets(ctx context.Context) error {
	list := func(wait stopped.Postpone) error {
		r.wait = wait
		for _, b := range r.buckets {
			if err := r.exportBucket(ctx, b); err != nil {
				return err
			}
		}
		return nil
	}
	visit := func(v *stopped.Version, note []byte) error { return r.copyWaiting(ctx, v, note) }
	return r.source.InDiskOrder(ctx, r.folder.SortConfig(), list, visit)
}

// postpone adds a version to the sort, and reports whether it could.
func (k *keyExport) postpone(v *stopped.Version, e *folder.Entry, t folder.Target) bool {
	var flags byte
	if e.IsLatest {
		flags |= isLatestFlag
	}
	if t.IsParent {
		flags |= isParentFlag
	}
	return k.wait(v, append(binary.BigEndian.AppendUint32(nil, uint32(len(k.bucketNames)-1)), flags))
}

func (r *run) copyWaiting(ctx context.Context, v *stopped.Version, note []byte) error {
	number, flags := binary.BigEndian.Uint32(note), note[4]
	k := &keyExport{run: r, bucket: r.buckets[number], bucketName: r.bucketNames[number], key: v.Key}
	e := k.newEntry(v)
	e.IsLatest, e.Metadata = flags&isLatestFlag != 0, metadataOf(r.source.Describe(ctx, v).Meta)
	t := k.plainTarget(&e)
	t.IsParent = flags&isParentFlag != 0
	return k.copy(ctx, v, e, t)
}

package export

import (
	"context"
	"errors"
	"slices"
	"strings"

	"catena/cmd/internal/node/export/folder"
	"catena/cmd/internal/node/export/stopped"
)

// keyExport exports the versions of one key.
//
// Earlier runs may have read other directories. The newest version that any run has seen gets the key's own path, or leaves it empty
// if it cannot be read. Files of older ones move among the versions, so none is lost and none passes for the latest.
type keyExport struct {
	*run
	bucket     *stopped.Bucket
	bucketName string
	key        string
	// earlier has the entries of earlier runs that are not recorded again yet.
	earlier []folder.Entry
	// moved has those that were the latest, and are recorded as older versions already.
	moved []folder.Entry
	// isSuperseded is set if an earlier run has seen a version that these directories are too old to have.
	isSuperseded bool
}

// nextKey finishes the previous key, which may be nil, and begins that of a latest version.
func (r *run) nextKey(previous *keyExport, b *stopped.Bucket, bucketName string, latest *stopped.Version) (*keyExport, error) {
	if err := previous.finish(); err != nil {
		return nil, err
	}
	earlier, err := r.folder.Earlier(b.ID, latest.Key)
	if err != nil {
		return nil, err
	}
	k := &keyExport{run: r, bucket: b, bucketName: bucketName, key: latest.Key}
	current := k.newEntry(latest)
	for _, e := range earlier {
		// Revs repeat after a forced start, so the time must agree.
		isNewer := e.IsLatest && !k.isSuperseded && e.Rev > latest.AsOf && !e.Modified.Before(current.Modified)
		switch {
		case isNewer:
			k.isSuperseded, e.IsEarlier = true, e.Status != folder.Failed // the key still lacks its file
			err = k.keep(e, true /* isLatest */)
		case e.IsLatest && e.HasFile() && !e.IsSameVersion(&current): // it must free the name first
			k.moved = append(k.moved, e)
			err = k.keep(e, false /* isLatest */)
		default:
			k.earlier = append(k.earlier, e)
		}
		if err != nil {
			return nil, err
		}
	}
	return k, nil
}

// finish keeps the files of the versions that only earlier runs have seen.
func (k *keyExport) finish() error {
	if k == nil {
		return nil
	}
	for _, e := range k.earlier {
		if !e.HasFile() {
			continue
		}
		if err := k.keep(e, false /* isLatest */); err != nil {
			return err
		}
	}
	return nil
}

// keep records an entry of an earlier run, and moves its file if that belongs elsewhere now.
func (k *keyExport) keep(e folder.Entry, isLatest bool) error {
	staysInPlace := !e.HasFile() || e.IsLatest == isLatest && e.Bucket == k.bucketName
	e.IsLatest, e.Bucket = isLatest, k.bucketName
	if staysInPlace {
		return k.folder.Record(e)
	}
	return k.folder.Move(e, k.target(&e))
}

func (k *keyExport) target(e *folder.Entry) folder.Target {
	t := k.plainTarget(e)
	t.IsParent = e.IsLatest && !t.IsDirectory && k.hasChildren()
	return t
}

// plainTarget is like target, but does not look for keys below this one.
func (k *keyExport) plainTarget(e *folder.Entry) folder.Target {
	t := folder.Target{Bucket: k.bucketName, Key: k.key, IsDirectory: e.IsLatest && e.Size == 0 && strings.HasSuffix(k.key, "/")}
	if !e.IsLatest {
		t.Version = e.Modified.Format("20060102T150405.000Z") + "_" + e.VersionID
	}
	return t
}

// hasChildren reports whether a key below this one will need its name for a directory.
func (k *keyExport) hasChildren() bool {
	for v := range k.source.Versions(k.bucket, k.key+"/", func(stopped.Gap) {}) {
		if v.IsLatest && !v.Row.DeleteMarker {
			return true
		}
	}
	return false
}

func (k *keyExport) exportVersion(ctx context.Context, v *stopped.Version) error {
	if err := ctx.Err(); err != nil || !k.isWanted(v) {
		return err
	}
	e := k.newEntry(v)
	e.IsLatest = v.IsLatest && !k.isSuperseded
	if v.Row.DeleteMarker {
		e.Status = folder.DeleteMarker
		return k.folder.Record(e)
	}
	isCopy := func(o folder.Entry) bool { return o.HasFile() && o.IsSameVersion(&e) }
	if !e.IsLatest && !k.cfg.Versions || slices.ContainsFunc(k.moved, isCopy) {
		k.advance(k.progress.Done, e.Size)
		return nil
	}
	i := slices.IndexFunc(k.earlier, isCopy)
	var t folder.Target
	if i < 0 {
		if t = k.target(&e); !t.IsDirectory && k.postpone(v, &e, t) {
			return nil
		}
	}
	e.Metadata = metadataOf(k.source.Describe(ctx, v).Meta)
	if i < 0 && !t.IsDirectory {
		return k.copy(ctx, v, e, t)
	}
	k.advance(k.progress.Done, e.Size)
	if i < 0 {
		e.IsResumed = slices.ContainsFunc(k.earlier, func(o folder.Entry) bool { return o.IsSameVersion(&e) })
		return k.folder.MakeDir(e, t)
	}
	old := k.earlier[i]
	k.earlier = slices.Delete(k.earlier, i, i+1)
	old.Metadata, old.IsEarlier = e.Metadata, false
	return k.keep(old, e.IsLatest)
}

// advance shows that an object is done. before is the progress without it.
func (r *run) advance(before Amount, size int64) {
	before.add(size)
	r.progress.Done = before
	r.cfg.Progress(r.progress)
}

func (k *keyExport) copy(ctx context.Context, v *stopped.Version, e folder.Entry, t folder.Target) error {
	defer k.advance(k.progress.Done, e.Size)
	file, err := k.folder.Create()
	if err != nil {
		return err
	}
	sum, err := k.source.Copy(ctx, v, &countingSink{File: file, run: k.run, start: k.progress.Done.Bytes})
	if err == nil {
		if !sum.IsZero() {
			e.Verified = sum.Algorithm.String() + ":" + sum.Text()
		}
		return k.folder.Add(e, file, t)
	}
	file.Discard()
	e.Status, e.Error = folder.Failed, err.Error()
	if unreadable, ok := errors.AsType[*stopped.ReadError](err); ok {
		e.Cause = string(unreadable.Cause)
	} else if folder.IsTooLarge(err) {
		e.Cause, e.Error = folder.RefusedByFolder, "it is too large for the file system of the folder"
	} else {
		return err
	}
	return k.folder.Record(e)
}

// countingSink shows the progress within an object.
type countingSink struct {
	*folder.File
	run *run
	// start is the progress before the object.
	start int64
}

func (s *countingSink) Write(p []byte) (int, error) {
	n, err := s.File.Write(p)
	s.run.progress.Done.Bytes += int64(n)
	s.run.progress.Written += int64(n)
	s.run.cfg.Progress(s.run.progress)
	return n, err
}

func (s *countingSink) Reset() error {
	s.run.progress.Done.Bytes = s.start
	return s.File.Reset()
}

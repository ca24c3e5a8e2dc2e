package cluster_test

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/s3api/checksum"
	"catena/s3api/objects"
)

var duelSeeds = flag.Uint64("seeds", 8, "number of random sequences to compare with the model")

// TestRandomAgainstModel runs the same random operations on the backend and on the model. The backend's tablets are split at
// random, and some tries of its commands are lost or late. The bucket gets versions and object lock on the way.
func TestRandomAgainstModel(t *testing.T) {
	forSeeds(t, func(d *duel, seed uint64) {
		for i := range 400 {
			d.step()
			if i >= int(seed%4)*70 && d.oneIn(20) {
				d.configure(seed%2 == 0)
			}
			if i%5 == 4 && i > int(seed%5)*50 { // the first call has to count what exists
				d.usage()
			}
		}
	})
}

// forSeeds runs a duel for each seed. Afterwards it compares and deletes everything.
func forSeeds(t *testing.T, run func(d *duel, seed uint64)) {
	for seed := range *duelSeeds {
		if testing.Short() && seed == 2 {
			break
		}
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				d := newDuel(t, seed)
				run(d, seed)
				d.compareAll()
				d.deleteAll()
			})
		})
	}
}

func (d *duel) step() {
	d.t.Helper()
	d.f = pick(d, d.gateways[:]...)
	pick(d, d.put, d.put, d.put, d.put, d.delete, d.delete, d.deleteMany, d.copy, d.copy, d.list, d.get, d.get, d.update, d.update,
		d.listVersions, d.setting, d.tick, d.tick, d.createUpload, d.uploadStep, d.uploadStep, d.uploadStep, d.uploadStep)()
}

var duelKeys = []string{"a", "a/1", "a/2", "a/b/3", "b", "c/", "c/x", "d\x00e", "é"}

// key returns a random key. It prefers one, which therefore gets many versions.
func (d *duel) key() string { return pick(d, "a/1", pick(d, duelKeys...), pick(d, duelKeys...)) }

// data returns a body that is stored inline or in up to three chunks.
func (d *duel) data() []byte {
	return noise(d.rnd.Uint64(), pick(d, 0, 10, 1000, 1001, 1001, 5000, 210_000))
}

// condition returns a random condition on a version.
func (d *duel) condition(key, version string) (c objects.Condition) {
	info, err := d.m.Head(ctx, "b", key, version)
	switch d.rnd.IntN(12) {
	case 0:
		c.IfNoneMatch = "*"
	case 1:
		c.IfMatch = "*"
	case 2:
		if c.IfMatch = "00000000000000000000000000000000"; err == nil {
			c.IfMatch = info.ETag
		}
	case 3:
		if err == nil {
			c.IfNoneMatch = info.ETag
		}
	case 4:
		c.IfSize = new(pick[int64](d, 0, 1000))
	}
	return c
}

func (d *duel) put() {
	key, data := d.key(), d.data()
	meta := objects.Meta{Owner: "me", User: map[string]string{"n": key}, Headers: objects.Headers{ContentType: "text/x"}, Tags: d.tags(), Lock: d.lock()}
	p := objects.Put{Bucket: "b", Key: key, Meta: meta, If: d.condition(key, "")}
	both(d, fmt.Sprintf("put %d bytes %+v", len(data), p), func(b objects.Backend, _ idFunc) (objects.Info, error) {
		return b.Put(ctx, p, newBody(data))
	})
}

func (d *duel) randomDelete(key string) objects.Delete {
	version := d.version(key)
	return objects.Delete{Bucket: "b", Key: key, Version: version, If: d.condition(key, version), Bypass: d.oneIn(2), Owner: "you"}
}

func deletionOf(key string, r objects.Deleted) deletion {
	return deletion{Key: key, VersionID: r.VersionID, Existed: r.Existed, Marker: r.Marker, Err: outcomeOf(r.Err)}
}

func (d *duel) delete() {
	del := d.randomDelete(d.key())
	both(d, fmt.Sprintf("delete %+v", del), func(b objects.Backend, id idFunc) ([]deletion, error) {
		del := del
		del.Version = id(del.Version)
		r, err := b.Delete(ctx, del)
		return []deletion{deletionOf(del.Key, r)}, err
	})
}

// deleteMany often names one key several times, with and without versions.
func (d *duel) deleteMany() {
	var dels []objects.Delete
	key := d.key()
	for range d.rnd.IntN(8) + 1 {
		dels = append(dels, d.randomDelete(pick(d, key, key, d.key())))
	}
	d.deleteKeys(dels)
}

func (d *duel) deleteKeys(dels []objects.Delete) {
	both(d, fmt.Sprintf("delete many %+v", dels), func(b objects.Backend, id idFunc) (out []deletion, err error) {
		var named []objects.Delete
		for _, del := range dels {
			del.Version = id(del.Version)
			named = append(named, del)
		}
		results, err := b.DeleteMany(ctx, "b", named)
		for i, r := range results {
			out = append(out, deletionOf(dels[i].Key, r))
		}
		return out, err
	})
}

func (d *duel) copy() {
	from, key := d.key(), d.key()
	q := objects.Copy{
		SourceBucket: "b", SourceKey: from, SourceVersion: d.version(from), Bucket: "b", Key: key, If: d.condition(key, ""), Owner: "you",
		ReplaceMeta: d.oneIn(2), ReplaceTags: d.oneIn(2), Meta: objects.Meta{Headers: objects.Headers{Expires: "X"}, Tags: d.tags(), Lock: d.lock()},
		Algorithm: pick(d, checksum.None, checksum.SHA256),
	}
	both(d, fmt.Sprintf("copy %+v", q), func(b objects.Backend, id idFunc) (objects.Info, error) {
		q := q
		q.SourceVersion = id(q.SourceVersion)
		return b.Copy(ctx, q)
	})
}

func (d *duel) createUpload() {
	q := objects.CreateUpload{Bucket: "b", Key: d.key(), Meta: objects.Meta{Tags: d.tags(), Lock: d.lock()}}
	if d.oneIn(2) {
		q.Algorithm, q.ChecksumType = checksum.CRC64NVME, checksum.FullObject
	}
	d.advance(time.Millisecond) // uploads of the same millisecond have no order
	u, err := both(d, fmt.Sprintf("create upload %+v", q), func(b objects.Backend, _ idFunc) (objects.Upload, error) {
		return b.CreateUpload(ctx, q)
	})
	if err == nil {
		d.uploads = append(d.uploads, u)
		d.putPart(u)
	}
}

// uploadStep continues one of the last uploads, which may have ended.
func (d *duel) uploadStep() {
	if len(d.uploads) > 0 {
		u := pick(d, d.uploads[max(0, len(d.uploads)-5):]...)
		pick(d, d.putPart, d.putPart, d.copyPart, d.copyPart, d.listParts, d.abort, d.complete, d.complete, d.complete, d.complete)(u)
	}
}

func (d *duel) putPart(u objects.Upload) {
	n, data := d.rnd.IntN(3)+1, d.data()
	both(d, "put part of "+u.ID, func(b objects.Backend, id idFunc) (objects.Part, error) {
		return b.PutPart(ctx, objects.PutPart{Bucket: "b", Key: u.Key, UploadID: id(u.ID), Number: n}, newBody(data))
	})
}

func (d *duel) copyPart(u objects.Upload) {
	from, n := d.key(), d.rnd.IntN(3)+1
	version := d.version(from)
	q := objects.CopyPart{SourceBucket: "b", SourceKey: from, Length: pick[int64](d, -1, -1, 400, 119_999)}
	if q.Length >= 0 {
		q.Offset = pick[int64](d, 0, 500)
	}
	both(d, fmt.Sprintf("copy part of %s from %q %s", u.ID, from, version), func(b objects.Backend, id idFunc) (objects.Part, error) {
		q.PutPart, q.SourceVersion = objects.PutPart{Bucket: "b", Key: u.Key, UploadID: id(u.ID), Number: n}, id(version)
		return b.CopyPart(ctx, q)
	})
}

func (d *duel) listParts(u objects.Upload) {
	both(d, "list parts of "+u.ID, func(b objects.Backend, id idFunc) (objects.PartPage, error) {
		return b.ListParts(ctx, objects.ListParts{Bucket: "b", Key: u.Key, UploadID: id(u.ID), Max: 2})
	})
}

func (d *duel) abort(u objects.Upload) {
	both(d, "abort "+u.ID, func(b objects.Backend, id idFunc) (any, error) { return nil, b.Abort(ctx, "b", u.Key, id(u.ID)) })
}

// complete completes an upload with one part, because they are smaller than 5 MiB. If the upload has ended, it repeats the last call.
func (d *duel) complete(u objects.Upload) {
	if page, err := d.m.ListParts(ctx, objects.ListParts{Bucket: "b", Key: u.Key, UploadID: u.ID, Max: 9}); err == nil {
		p := pick(d, page.Parts...)
		d.completions[u.ID] = objects.CompletePart{Number: p.Number, ETag: p.ETag}
	}
	q := objects.Complete{Bucket: "b", Key: u.Key, Size: -1, If: d.condition(u.Key, ""), Parts: []objects.CompletePart{d.completions[u.ID]}}
	if d.oneIn(8) || q.Parts[0].Number == 0 {
		q.Parts[0] = objects.CompletePart{Number: 1, ETag: etagOf(nil)}
	}
	both(d, fmt.Sprintf("complete %s %+v", u.ID, q), func(b objects.Backend, id idFunc) (objects.Info, error) {
		q.UploadID = id(u.ID)
		return b.Complete(ctx, q)
	})
}

func (d *duel) list() {
	l := objects.List{Bucket: "b", Max: d.rnd.IntN(6) + 1, Prefix: pick(d, "", "", "a", "a/", "c/"), Delimiter: pick(d, "", "/")}
	for {
		page, _ := both(d, fmt.Sprintf("list %+v", l), func(b objects.Backend, _ idFunc) (objects.Page, error) { return b.List(ctx, l) })
		if l.After = page.Next; l.After == "" {
			break
		}
	}
	d.listUploads(l.Prefix, l.Delimiter)
}

func (d *duel) listUploads(prefix, delimiter string) {
	both(d, "list uploads", func(b objects.Backend, _ idFunc) (objects.UploadPage, error) {
		return b.ListUploads(ctx, objects.ListUploads{Bucket: "b", Prefix: prefix, Delimiter: delimiter, Max: 1000})
	})
}

func (d *duel) get() {
	key := d.key()
	d.read(key, d.version(key), false)
}

// read compares the metadata of a version, and all its bytes or a random range.
func (d *duel) read(key, version string, whole bool) {
	info, _ := both(d, fmt.Sprintf("head %q %s", key, version), func(b objects.Backend, id idFunc) (objects.Info, error) {
		return b.Head(ctx, "b", key, id(version))
	})
	off, n := int64(0), info.Size
	if !whole {
		off = d.rnd.Int64N(info.Size + 1)
		n = d.rnd.Int64N(info.Size - off + 1)
	}
	both(d, fmt.Sprintf("get %q %s %d+%d", key, version, off, n), func(b objects.Backend, id idFunc) (string, error) {
		got, err := readRange(b, key, id(version), off, n)
		return etagOf(got), err
	})
}

func readRange(b objects.Backend, key, version string, off, n int64) ([]byte, error) {
	o, err := b.Get(ctx, "b", key, version)
	if err != nil {
		return nil, err
	}
	r, err := o.Range(ctx, off, n)
	if err != nil {
		return nil, err
	}
	got, err := io.ReadAll(r)
	return got, errors.Join(err, r.Close(), o.Close())
}

// compareAll removes all chunks that are due, and then reads every version.
func (d *duel) compareAll() {
	d.advance(2 * day)
	for _, v := range d.allVersions() {
		d.read(v.Key, v.VersionID, true)
	}
	d.usage()
	require.Zero(d.t, d.mem.Open(), "open chunks")
}

// deleteAll deletes all versions, and then the bucket with its uploads. No chunk may remain.
func (d *duel) deleteAll() {
	d.advance(400 * day)
	for _, v := range d.allVersions() {
		d.updateVersion(objects.Update{Bucket: "b", Key: v.Key, Version: v.VersionID, Hold: objects.HoldOff})
	}
	if len(d.allVersions()) > 0 {
		require.Error(d.t, d.deleteBucket())
	}
	d.pageVersions(objects.ListVersions{Bucket: "b", Max: d.rnd.IntN(7) + 1}, func() bool { return true })
	require.Zero(d.t, d.usage())
	require.NoError(d.t, d.deleteBucket())
	d.advance(2 * day)
	require.Empty(d.t, d.mem.ChunkIDs())
}

func (d *duel) deleteBucket() error {
	_, err := both(d, "delete bucket", func(b objects.Backend, _ idFunc) (any, error) { return nil, b.DeleteBucket(ctx, "b") })
	return err
}

package cluster

import (
	"bytes"
	"cmp"
	"context"
	"crypto/md5"
	"crypto/sha256"
	"encoding/binary"
	"reflect"

	"golang.org/x/sync/errgroup"

	"catena/chain"
	"catena/chain/tablet"
	"catena/s3api/checksum"
	"catena/s3api/objects"
)

// The bytes [markStart, markEnd) of an upload's id identify the version that it revives. The time before them and the random
// bytes after them keep ids unique: the parts of an aborted upload are removed later, by its id.
const markStart, markEnd = 6, 13

// revivedUpload revives a multipart object by cloning each part into a new upload. A single manifest could not hold the
// extents of a large object.
type revivedUpload struct {
	r   *request
	ref bucketRef
	src *source
	// object is the new row without its layout and parts.
	object tablet.Object
	parts  []tablet.PartSize
	cond   objects.Condition
	// id is zero until there is an upload.
	id chain.ID128
}

// run keeps the upload after a temporary error. It aborts it if the condition has failed or the source is gone.
func (u *revivedUpload) run(ctx context.Context) error {
	err := u.write(ctx)
	kind := objects.KindOf(err)
	if u.id.IsZero() || kind != objects.KindPrecondition && kind != objects.KindNoSuchKey && !mustRestart(err) {
		return err
	}
	_, abortErr := u.r.command(ctx, u.ref, 0, &tablet.Abort{Upload: u.id})
	return cmp.Or(abortErr, err)
}

func (u *revivedUpload) write(ctx context.Context) (err error) {
	if u.id, err = u.find(ctx); err != nil {
		return err
	}
	if u.ref, err = u.r.precheck(ctx, u.ref, u.cond, "", -1); err != nil {
		return err
	}
	have, err := u.open(ctx)
	if err != nil {
		return err
	}
	named, err := u.cloneParts(ctx, have)
	if err != nil {
		return err
	}
	a, err := u.r.command(ctx, u.ref, 0, &tablet.Complete{Upload: u.id, Parts: named, Object: u.object, If: conditionToRow(u.cond)})
	switch {
	case err != nil:
		return err
	case a.Status == tablet.PartChanged:
		return u.r.fail(objects.KindConflict, "another request writes the same parts", nil)
	}
	return u.r.statusError(a.Status, u.cond)
}

// mark returns the bytes that identify the source in the id of an upload.
func (u *revivedUpload) mark() []byte {
	sum := sha256.Sum256(binary.BigEndian.AppendUint64(u.src.ref.id[:], u.src.row.Object.Rev))
	return sum[:markEnd-markStart]
}

// find returns the id of an upload that an earlier call has left, or zero.
func (u *revivedUpload) find(ctx context.Context) (chain.ID128, error) {
	l := objects.ListUploads{Bucket: u.r.bucket, Prefix: u.r.key, Max: 100}
	for {
		page, err := u.r.c.ListUploads(ctx, l)
		if err != nil {
			return chain.ID128{}, err
		}
		for _, up := range page.Uploads {
			if id, err := chain.ParseID128(up.ID); err == nil && up.Key == u.r.key && bytes.Equal(id[markStart:markEnd], u.mark()) {
				return id, nil
			}
		}
		if !page.Truncated || page.NextKey != u.r.key {
			return chain.ID128{}, nil
		}
		l.AfterKey, l.AfterUpload = page.NextKey, page.NextUpload
	}
}

// open creates the upload if there is none, and returns the parts that it has.
func (u *revivedUpload) open(ctx context.Context) (map[uint32]tablet.PartResult, error) {
	if !u.id.IsZero() {
		wanted := make([]objects.CompletePart, len(u.parts))
		for i, p := range u.parts {
			wanted[i].Number = int(p.Number)
		}
		res, _, err := u.r.namedParts(ctx, u.id, wanted)
		return partsByNumber(res.Parts), err
	}
	id, err := u.r.c.ids.newUploadID()
	if err != nil {
		return nil, u.r.fail(objects.KindInternal, "", err)
	}
	copy(id[markStart:], u.mark())
	row := tablet.Upload{Meta: u.object.Meta}
	if sums := u.object.Checksums; len(sums) > 0 && len(u.parts[0].Sum) > 0 {
		// An object keeps the checksums of its parts only if its upload names their algorithm.
		row.Algorithm, row.ChecksumType = sums[0].Algorithm, sums[0].Type
	}
	a, err := u.r.command(ctx, u.ref, 0, &tablet.CreateUpload{ID: id, Upload: row})
	if err != nil {
		return nil, err
	}
	u.id = id
	return nil, u.r.statusError(a.Status, objects.Condition{})
}

// cloneParts clones the parts that the upload lacks, several at a time, and returns the list for the completion.
func (u *revivedUpload) cloneParts(ctx context.Context, have map[uint32]tablet.PartResult) ([]tablet.NamedPart, error) {
	named := make([]tablet.NamedPart, len(u.parts))
	walk := partsOf(u.src.r, u.src.ref, u.src.row, 0)
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(u.r.c.cfg.CopyParallel)
	for i, p := range u.parts {
		from, err := u.sourcePart(ctx, walk, p)
		if err != nil {
			return nil, cmp.Or(g.Wait(), err)
		}
		named[i].Number = p.Number
		if old, ok := have[p.Number]; ok && isCloneOf(&old.Part, &from.Part) {
			named[i].Blob = old.Part.Blob
			continue
		}
		g.Go(func() (err error) {
			named[i].Blob, err = u.clonePart(ctx, from)
			return err
		})
	}
	return named, g.Wait()
}

// isCloneOf reports whether a part that an earlier call has left still equals its source, which may have been encrypted since.
func isCloneOf(p, from *tablet.Part) bool {
	return p.MD5 == from.MD5 && bytes.Equal(p.Checksum.Sum, from.Checksum.Sum) && reflect.DeepEqual(p.Layout.Ciphertext, from.Layout.Ciphertext)
}

// sourcePart returns the next part of the source, which is p. The walk finds parts by their bytes, so it cannot find an empty one.
func (u *revivedUpload) sourcePart(ctx context.Context, walk *partContent, p tablet.PartSize) (*tablet.PartResult, error) {
	if p.Size == 0 {
		var sum tablet.Checksum
		if sums := u.object.Checksums; len(sums) > 0 && len(p.Sum) > 0 {
			sum = tablet.Checksum{Algorithm: sums[0].Algorithm, Type: uint8(checksum.FullObject), Sum: p.Sum}
		}
		return &tablet.PartResult{Part: tablet.Part{Number: p.Number, MD5: md5.Sum(nil), Checksum: sum}}, nil
	}
	part, _, err := walk.part(ctx)
	if err != nil {
		return nil, err
	}
	walk.advance(p.Size)
	return part, nil
}

// clonePart adds a part with the content and the digests of another one, and returns its blob.
func (u *revivedUpload) clonePart(ctx context.Context, from *tablet.PartResult) (chain.ID128, error) {
	if err := ctx.Err(); err != nil {
		return chain.ID128{}, u.r.chainError(err, false)
	}
	r := u.r.c.request(u.r.op, u.r.bucket, u.r.key) // a request is not safe for concurrent use
	r.followCode(&u.object.Meta)
	p := &from.Part
	b, err := r.share(ctx, u.ref.id, u.src.r, from)
	if err != nil {
		return chain.ID128{}, err
	}
	_, err = r.putPartRow(ctx, u.ref, u.id, tablet.Part{Number: p.Number, MD5: p.MD5, Checksum: p.Checksum}, b)
	return b.id, err
}

package clustersim

import (
	"bytes"
	"cmp"
	"context"
	"crypto/md5"
	"fmt"
	"io"

	"catena/cmd/internal/rig/load"
	"catena/s3api/checksum"
	"catena/s3api/objects"
)

// body is an objects.Body over bytes in memory.
type body struct {
	bytes.Reader
	digests objects.Digests
}

func newBody(b []byte) *body {
	r := &body{digests: objects.Digests{Size: int64(len(b)), MD5: md5.Sum(b)}}
	r.Reset(b)
	return r
}

// newPart returns a body with the checksum that an upload needs.
func newPart(b []byte, upload objects.Upload) *body {
	h := checksum.NewHasher(cmp.Or(upload.Algorithm, checksum.CRC64NVME))
	_, _ = h.Write(b) // never fails
	r := newBody(b)
	r.digests.Checksum = h.Value()
	return r
}

// Finish implements objects.Body.
func (b *body) Finish() (objects.Digests, error) { return b.digests, nil }

// Content returns size bytes, which differ in every part from those of another value.
func Content(value uint64, size int) []byte {
	return load.Content{Seed: value, Size: int64(size)}.Bytes()
}

// Put writes an object.
func (p *Process) Put(ctx context.Context, bucket, key string, content []byte, cond objects.Condition) (objects.Info, error) {
	return p.Backend.Put(ctx, objects.Put{Bucket: bucket, Key: key, If: cond}, newBody(content))
}

// Get reads a whole object.
func (p *Process) Get(ctx context.Context, bucket, key string) (objects.Info, []byte, error) {
	return getVersion(ctx, p.Backend, bucket, key, "")
}

func getVersion(ctx context.Context, from objects.Backend, bucket, key, id string) (objects.Info, []byte, error) {
	o, err := from.Get(ctx, bucket, key, id)
	if err != nil {
		return objects.Info{}, nil, err
	}
	defer o.Close()
	info := o.Info()
	r, err := o.Range(ctx, 0, info.Size)
	if err != nil {
		return info, nil, err
	}
	defer r.Close()
	b, err := io.ReadAll(r)
	if err == nil && int64(len(b)) != info.Size {
		err = fmt.Errorf("clustersim: read %d bytes of an object of %d", len(b), info.Size)
	}
	return info, b, err
}

// list returns the objects of all pages.
func (p *Process) list(ctx context.Context, ask objects.List) (all []objects.Listed, err error) {
	for {
		page, err := p.Backend.List(ctx, ask)
		if err != nil {
			return nil, err
		}
		all = append(all, page.Objects...)
		if ask.After = page.Next; page.Next == "" {
			return all, nil
		}
	}
}

// List returns all objects with a prefix.
func (p *Process) List(ctx context.Context, bucket, prefix string) ([]objects.Listed, error) {
	return p.list(ctx, objects.List{Bucket: bucket, Prefix: prefix, Max: 1000})
}

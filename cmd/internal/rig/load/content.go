package load

import (
	"bytes"
	"context"
	"crypto/md5"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"catena/s3api/objects"
)

// Content is a possible state of a key: a body, or no object for the zero value.
type Content struct {
	// Seed determines the bytes of the body. It is 0 if there is no object.
	Seed uint64
	Size int64
}

// Absent reports whether there is no object.
func (c Content) Absent() bool { return c.Seed == 0 }

func (c Content) String() string {
	if c.Absent() {
		return "absent"
	}
	return fmt.Sprintf("%d+%d", c.Seed, c.Size)
}

// Bytes returns the body. It is incompressible, and begins with the seed if it is long enough.
func (c Content) Bytes() []byte {
	var seed [32]byte
	binary.LittleEndian.PutUint64(seed[:], c.Seed)
	b := make([]byte, c.Size)
	_, _ = rand.NewChaCha8(seed).Read(b) // never fails
	copy(b, seed[:8])
	return b
}

// ETag returns the ETag of a body that was put in one request.
func ETag(body []byte) string { return fmt.Sprintf("%x", md5.Sum(body)) }

// partSize is the smallest that S3 allows.
const partSize = 5 << 20

// partsETag returns the ETag of a body that was uploaded in parts.
func partsETag(body []byte) string {
	var sums []byte
	for part := range slices.Chunk(body, partSize) {
		sum := md5.Sum(part)
		sums = append(sums, sum[:]...)
	}
	return fmt.Sprintf("%s-%d", ETag(sums), len(sums)/md5.Size)
}

// tagged is a path with an ETag.
type tagged struct{ path, etag string }

// fillIn sets the body of a write, and records under which ETags responses may show it.
func (l *Load) fillIn(w *Write, c Content) (etag string) {
	if c.Absent() {
		return ""
	}
	w.Body = c.Bytes()
	etag = ETag(w.Body)
	l.written.Store(tagged{w.Path, etag}, c)
	if w.InParts || w.Source != "" {
		l.written.Store(tagged{w.Path, partsETag(w.Body)}, c)
	}
	return etag
}

// identify returns the content with an ETag. It reports a finding if the key never had it.
func (c *client) identify(path, etag string) (Content, error) {
	if got, ok := c.written.Load(tagged{path, etag}); ok {
		return got.(Content), nil
	}
	return Content{}, c.contradict(&c.verdict.WrongBytes, "%s has ETag %q, which was never written to it", path, etag)
}

// read gets an object and verifies its bytes, even those of a response that ends early. The content is absent if there is no object.
func (c *client) read(ctx context.Context, path string) (got Content, etag string, err error) {
	etag, body, readErr := c.store.Read(ctx, path)
	if readErr == nil || len(body) > 0 {
		if got, err = c.identify(path, etag); err != nil {
			return got, "", err
		}
		if !bytes.HasPrefix(got.Bytes(), body) || readErr == nil && int64(len(body)) != got.Size {
			return got, "", c.contradict(&c.verdict.WrongBytes, "%s has %d bytes that differ from %s", path, len(body), got)
		}
	}
	if readErr != nil && objects.KindOf(readErr) != objects.KindNoSuchKey {
		return got, "", c.fail("get "+path, readErr)
	}
	c.count(&c.verdict.Reads)
	return got, etag, nil
}

// list returns the content of each path below a prefix. It verifies the order, the ETags and the sizes.
func (c *client) list(ctx context.Context, prefix string, pageSize int) (map[string]Content, error) {
	all, err := c.store.List(ctx, prefix, pageSize)
	if err != nil {
		return nil, c.fail("list "+prefix, err)
	}
	bucket, _, _ := strings.Cut(prefix, "/")
	listed := map[string]Content{}
	for i, o := range all {
		path := bucket + "/" + o.Key
		if !strings.HasPrefix(path, prefix) || i > 0 && o.Key <= all[i-1].Key {
			return nil, c.contradict(&c.verdict.WrongBytes, "the listing of %s has %s out of place", prefix, path)
		}
		if listed[path], err = c.identify(path, o.ETag); err != nil {
			return nil, err
		}
		if o.Size != listed[path].Size {
			return nil, c.contradict(&c.verdict.WrongBytes, "%s is %s, but is listed with %d bytes", path, listed[path], o.Size)
		}
	}
	c.count(&c.verdict.Lists)
	return listed, nil
}

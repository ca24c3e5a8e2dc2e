package traffic

import (
	"bytes"
	"context"
	"crypto/md5"
	"fmt"
	"math/rand/v2"
	"net/http"

	"catena/chain"
	"catena/chain/tablet"
	"catena/cmd/internal/rig/workload"
)

// content is a body that was sent once, to one key. Its seed is the value of a register.
type content struct {
	workload.Version
	path, etag string
}

// randomSize returns the size of an inline body, or sometimes of a body with one chunk.
func randomSize(rng *rand.Rand) int64 {
	switch n := rng.IntN(100); {
	case n < 70:
		return 16 + rng.Int64N(2<<10)
	case n < 85:
		return 16 + rng.Int64N(tablet.MaxInline-16)
	}
	return tablet.MaxInline + 1 + rng.Int64N(128<<10)
}

// multiChunkSize returns the size of a body with two chunks.
func multiChunkSize(rng *rand.Rand) int64 { return chain.MaxChunk + 1 + rng.Int64N(1<<20) }

// newContent returns a body that differs from all others.
func (l *Load) newContent(path string, size int64) (content, []byte) {
	c := content{Version: workload.Version{Seed: l.seeds.Add(1), Size: size}, path: path}
	body := c.Bytes()
	c.etag = fmt.Sprintf("%x", md5.Sum(body))
	l.contents.Store(c.etag, c)
	return c, body
}

// identify returns the content with an ETag. It reports a finding if the key never had it.
func (l *Load) identify(g Gateway, path, etag string) (content, bool) {
	if c, ok := l.contents.Load(etag); ok && c.(content).path == path {
		return c.(content), true
	}
	l.report(&l.verdict.WrongBytes, "%s at %s has ETag %q, which was never written to it", path, stamp(g), etag)
	return content{}, false
}

// identifyListed is like identify, but also checks the size.
func (l *Load) identifyListed(g Gateway, o listed) (content, bool) {
	c, ok := l.identify(g, o.path, o.etag)
	if ok && c.Size != o.size {
		l.report(&l.verdict.WrongBytes, "%s at %s is listed with %d bytes instead of %d", o.path, stamp(g), o.size, c.Size)
		return content{}, false
	}
	return c, ok
}

// read gets an object and verifies its bytes, even those of a response that ends early. The content
// is absent if there is no object. If ok is false, read has recorded the failure or finding.
func (l *Load) read(ctx context.Context, g Gateway, path string) (c content, ok bool) {
	etag, body, err := g.do(ctx, http.MethodGet, "/"+path, nil, nil)
	if err == nil || len(body) > 0 {
		if c, ok = l.identify(g, path, etag); !ok {
			return content{}, false
		}
		if !bytes.HasPrefix(c.Bytes(), body) || err == nil && int64(len(body)) != c.Size {
			l.report(&l.verdict.WrongBytes, "%s at %s has %d bytes that differ from version %s", path, stamp(g), len(body), c.Version)
			return content{}, false
		}
	}
	if err != nil && !hasCode(err, "NoSuchKey") {
		l.fail(g, "get "+path, err)
		return content{}, false
	}
	l.count(&l.verdict.Reads)
	return c, true
}

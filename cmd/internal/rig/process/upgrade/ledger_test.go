//go:build upgrade

package upgrade

import (
	"math/rand/v2"
	"net/http"
	"slices"

	"github.com/minio/minio-go/v7/pkg/s3utils"
)

const kib, mib = 1 << 10, 1 << 20

// A content is a sequence of bytes in pieces, so that a copy takes no memory.
type content [][]byte

func (c content) size() (n int) {
	for _, piece := range c {
		n += len(piece)
	}
	return n
}

func (c content) slice(offset, n int) (out content) {
	for _, piece := range c {
		if from, to := max(offset, 0), min(offset+n, len(piece)); from < to {
			out = append(out, piece[from:to])
		}
		offset -= len(piece)
	}
	return out
}

// noise has the bytes of all bodies.
var noise = func() []byte {
	b := make([]byte, 130*mib)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b) // never fails
	return b
}()

// An object is a version or a delete marker.
type object struct {
	bucket, key, version string
	isMarker             bool
	// parts has one element unless the object is multipart.
	parts       []content
	isMultipart bool
	// customerKey has the headers of SSE-C, which each read needs.
	customerKey []string
	// header and attributes are what the writer has returned.
	header     http.Header
	attributes string
	writer     binary
}

func (o *object) content() content { return slices.Concat(o.parts...) }

func (o *object) path() string { return pathOf(o.bucket, o.key) }

// target returns the path and query that name this version.
func (o *object) target() string { return o.path() + "?versionId=" + o.version }

func pathOf(bucket, key string) string { return "/" + bucket + "/" + s3utils.EncodePath(key) }

// An upload is a multipart upload in progress.
type upload struct {
	bucket, key, id string
	// parts has the parts, from number 1.
	parts []part
	// customerKey has the headers of SSE-C, which each part needs.
	customerKey []string
}

func (u *upload) target() string { return pathOf(u.bucket, u.key) + "?uploadId=" + u.id }

type part struct {
	content content
	etag    string
	// checksum is an XML element for the completion, or empty.
	checksum string
}

// A fact is a request whose answer must not change.
type fact struct {
	request request
	answer  string
}

// A ledger records what a cluster must return.
type ledger struct {
	buckets []string
	// objects is in the order of the writes.
	objects []*object
	uploads []*upload
	facts   []fact
	// provisioned has the paths of the provisioning files that were applied.
	provisioned []string
	// writers and bodies count those so far, so that each gets other names or bytes.
	writers, bodies int
}

func (l *ledger) newBody(size int) []byte {
	l.bodies++
	return noise[l.bodies*7:][:size]
}

func (l *ledger) forget(bucket, key, version string) {
	l.objects = slices.DeleteFunc(l.objects, func(o *object) bool { return o.bucket == bucket && o.key == key && o.version == version })
}

// size returns the bytes of all objects and uploads.
func (l *ledger) size() (n int) {
	for _, o := range l.objects {
		n += o.content().size()
	}
	for _, u := range l.uploads {
		for _, p := range u.parts {
			n += p.content.size()
		}
	}
	return n
}

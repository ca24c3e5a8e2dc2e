//go:build upgrade

package upgrade

import (
	"fmt"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"
)

// The thresholds at which a stored form changes. They repeat the product's constants, because those may change,
// and what the releases have written does not.
const (
	maxInPebble = 512
	maxInline   = 64 * kib
	minDirect   = 512 * kib
	minCoded    = mib
	minPart     = 5 * mib
	maxChunk    = 8 * mib
	// maxInRow is the number of extents or parts that need no manifest.
	maxInRow = 16
	// partGroup is the number of parts in a group of a manifest.
	partGroup = 64
)

// inherited begins the keys of the objects that a writer leaves for the next one to change.
const inherited = "inherited/"

// writeObjects writes the kinds of objects and uploads that exist at every level.
func (w *writer) writeObjects() {
	bucket := w.makeBucket("objects")
	source := w.writeSizes(bucket)
	w.writeHeaders(bucket, source)
	w.writeKeys(bucket)
	w.writeParts(bucket, source)
	w.writeExtents(bucket, source)
	w.writeGarbage(source)

	w.complete(w.beginWithParts(bucket, inherited+"moved", source, maxInRow+2), 2)
	w.put(bucket, inherited+"replaced", maxInline+1)
	open := w.beginWithParts(bucket, "open", source, 2, "X-Amz-Meta-Begun-By", w.bin.name)
	w.putPart(open, minPart)
	w.beginWithParts(bucket, "open with one inline part", source, 1)
}

// beginWithParts begins an upload with n parts, of which the last is inline. The others are copies, which cost no disk space.
func (w *writer) beginWithParts(bucket, key string, source *object, n int, headers ...string) *upload {
	u := w.begin(bucket, key, headers...)
	for i := range n - 1 {
		w.copyPart(u, source, i*1001, minPart+i)
	}
	w.putPart(u, 1000)
	return u
}

// writeSizes writes objects on both sides of each size threshold, and copies of them. It returns one with two chunks.
func (w *writer) writeSizes(bucket string) (largest *object) {
	for _, size := range []int{0, 1, maxInPebble, maxInPebble + 1, maxInline, maxInline + 1, minDirect - 1, minDirect, minCoded - 1, minCoded, maxChunk, maxChunk + 1} {
		largest = w.put(bucket, fmt.Sprint("size/", size), size)
		w.copy(bucket, fmt.Sprint("copy/", size), largest)
	}
	for _, size := range []int{0, maxInPebble, maxInPebble + 1, maxInline, maxInline + 1} {
		u := w.begin(bucket, fmt.Sprint("one part/", size))
		w.putPart(u, size)
		w.complete(u)
	}
	w.copy(bucket, "copy/two parts", w.complete(w.beginWithParts(bucket, "two parts", largest, 2)))
	return largest
}

func (w *writer) writeHeaders(bucket string, source *object) {
	headers := []string{
		"Content-Type", "text/x-old", "Content-Encoding", "identity", "Content-Language", "de", "Content-Disposition", "attachment",
		"Cache-Control", "no-store", "Expires", "Thu, 01 Jan 2099 00:00:00 GMT", "X-Amz-Website-Redirect-Location", "/there",
		"X-Amz-Meta-Short", "1", "X-Amz-Meta-Long", strings.Repeat("m", 1900),
	}
	for _, o := range []*object{
		w.put(bucket, "headers/put", 100, headers...),
		w.copy(bucket, "headers/copy", source, append(headers, "X-Amz-Metadata-Directive", "REPLACE")...),
		w.complete(w.beginWithParts(bucket, "headers/upload", source, 1, headers...)),
	} {
		for i := 0; i < len(headers); i += 2 {
			require.Equal(w.t, headers[i+1], o.header.Get(headers[i]), o.key)
		}
	}
	for _, c := range []minio.ChecksumType{minio.ChecksumCRC32, minio.ChecksumCRC32C, minio.ChecksumCRC64NVME, minio.ChecksumSHA1, minio.ChecksumSHA256} {
		body := w.newBody(100)
		sum := c.ChecksumBytes(body).Encoded()
		require.Equal(w.t, sum, w.putBody(bucket, "checksum/"+c.String(), body, c.Key(), sum).header.Get(c.Key()))
	}
	// A composite checksum keeps the sum of each part, in the row or in the manifest.
	for _, c := range []struct {
		kind  string
		parts int
	}{{"FULL_OBJECT", 2}, {"COMPOSITE", 2}, {"COMPOSITE", maxInRow + 1}} {
		u := w.begin(bucket, fmt.Sprint("checksum/", c.kind, c.parts), "X-Amz-Checksum-Algorithm", "CRC32C", "X-Amz-Checksum-Type", c.kind)
		for i := range c.parts {
			w.copyPart(u, source, i, minPart)
		}
		w.copy(bucket, "copy/"+u.key, w.complete(u))
	}
}

func (w *writer) writeKeys(bucket string) {
	for _, key := range []string{"k", "k\x01", "k/", "k//k", "k +%&?#<>\"", "ключ/鍵🔑", strings.Repeat("k", 1024)} {
		w.put(bucket, key, maxInPebble+1)
	}
}

// writeParts writes uploads whose parts fit into the row. writeObjects has those with more.
func (w *writer) writeParts(bucket string, source *object) {
	w.copy(bucket, "copy/parts in the row", w.complete(w.beginWithParts(bucket, "parts/in the row", source, maxInRow)))
	w.complete(w.beginWithParts(bucket, "parts/one omitted", source, 3), 2)
	w.complete(w.beginWithParts(bucket, "parts/last omitted", source, 2), 2)

	u := w.begin(bucket, "parts/uploaded again")
	w.putPart(u, minPart)
	u.parts = nil
	w.putPart(u, maxChunk+1)
	w.putPart(u, maxInline+1)
	w.complete(u)
}

// writeExtents writes parts and objects on both sides of the threshold for the number of extents. Each round
// puts one short extent before those of the last round.
func (w *writer) writeExtents(bucket string, source *object) {
	from, tail := w.put(bucket, "extents/scratch", maxInline+1), 100
	for extents := 1; extents <= maxInRow+1; extents++ {
		key := "extents/scratch"
		if extents >= maxInRow-1 {
			key = fmt.Sprint("extents/", extents)
		}
		u := w.begin(bucket, key)
		w.copyPart(u, source, extents, minPart)
		w.copyPart(u, from, from.content().size()-tail, tail)
		from, tail = w.complete(u), tail+100
		if extents >= maxInRow-1 {
			w.copy(bucket, "copy/"+key, from)
		}
	}
}

// writeLarge writes the objects at the thresholds that need much data.
func (w *writer) writeLarge() {
	bucket := w.makeBucket("large")
	source := w.put(bucket, "too many chunks for a row", maxInRow*maxChunk+1)
	w.complete(w.beginWithParts(bucket, "one group", source, partGroup))
	w.writeTwoGroups(bucket, source)
}

func (w *writer) writeTwoGroups(bucket string, source *object) {
	w.complete(w.beginWithParts(bucket, "two groups, one part omitted", source, partGroup+2), 7)
}

// writeGarbage leaves release rows for each layout, and deleted buckets.
func (w *writer) writeGarbage(source *object) {
	bucket := w.makeBucket("garbage")
	parts := w.complete(w.beginWithParts(bucket, "parts", source, maxInRow+2), 1)
	for _, o := range []*object{w.copy(bucket, "manifest", parts), parts, w.put(bucket, "inline", 1000), w.copy(bucket, "extents", source)} {
		w.remove(o)
	}
	w.abort(w.beginWithParts(bucket, "aborted", source, 3))
	w.removeBucket(bucket)

	bucket = w.makeBucket("garbage")
	w.copy(bucket, "replaced", source)
	w.complete(w.beginWithParts(bucket, "replaced", source, 2))
	w.put(bucket, "replaced", maxInline+1)
	w.copy(bucket, "batch", source)
	const batch = "<Delete><Object><Key>batch</Key></Object></Delete>"
	w.do("POST", "/"+bucket+"?delete", []byte(batch), "Content-MD5", contentMD5(batch))
	w.forget(bucket, "batch", "null")

	w.removeBucket(w.makeBucket("deleted"))
	located := w.prefix + "located"
	w.do("PUT", "/"+located, []byte("<CreateBucketConfiguration><LocationConstraint>eu-west-1</LocationConstraint></CreateBucketConfiguration>"))
	w.buckets = append(w.buckets, located)
	w.remember(request{method: "GET", target: "/" + located + "?location"}, "eu-west-1")
}

// inherit finishes the uploads of earlier writers, and changes the objects that they have left for that.
func (w *writer) inherit() {
	for _, u := range slices.Clone(w.uploads) {
		if len(u.parts) == 1 {
			w.complete(u)
			continue
		}
		w.putPart(u, maxInline+1)
		require.NotEmpty(w.t, w.complete(u, 2).header.Get("X-Amz-Meta-Begun-By"))
	}
	for _, o := range slices.Clone(w.objects) {
		switch o.key {
		case inherited + "replaced":
			w.put(o.bucket, o.key, maxInline+2)
		case inherited + "moved":
			if w.bin.reads(o.writer) {
				w.copy(o.bucket, "moved", o)
			}
			w.remove(o)
		}
	}
}

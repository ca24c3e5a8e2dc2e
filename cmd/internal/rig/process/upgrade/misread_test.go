//go:build upgrade

package upgrade

import (
	"testing"
)

// TestMisreadObjects lets the second release change the multipart objects of the first, whose manifests it misreads.
// It tags them, copies what it can, and fails to convert them. Today's binary must finish the conversions.
func TestMisreadObjects(t *testing.T) {
	t.Parallel()
	all, h, l := releases(t), newHost(t, 3), &ledger{}
	h.start(all[0])
	w := newWriter(h, l)
	bucket := w.makeBucket("bucket")
	source := w.put(bucket, "source", maxChunk+1)
	few := w.complete(w.beginWithParts(bucket, "few parts", source, 3), 2)
	w.copy(bucket, "copy of many parts", w.complete(w.beginWithParts(bucket, "many parts", source, maxInRow+1)))

	h.start(all[1], shortGrace)
	h.run("upgrade")
	for _, o := range l.objects {
		w.set(o.target()+"&tagging", tagging, "green")
	}
	w.copy(bucket, "copy of few parts", few)
	h.run("coding", "bucket", bucket, "2+1")
	h.run("status", "--wait", patience.String(), "--ignore-damaged")
	h.run("coding", "convert", bucket, "--to", "STANDARD_IA")
	h.await("a conversion to fail", func() bool { return h.log.Matches("conversion failed") })

	h.start(today, shortGrace)
	h.await("the conversions", h.hasConverted)
	h.awaitCollection()
	for _, o := range l.objects {
		w.describe(o) // the class has changed
	}
	h.verify(l)
	h.fsck()
}

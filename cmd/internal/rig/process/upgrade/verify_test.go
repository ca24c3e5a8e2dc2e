//go:build upgrade

package upgrade

import (
	"bytes"
	"encoding/json"
	"encoding/xml"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"catena/cmd/internal/manage/adminapi"
)

// verify checks that the running binary serves everything in the ledger.
func (h *host) verify(l *ledger) {
	h.t.Helper()
	for _, o := range l.objects {
		if !o.isMarker && h.bin.reads(o.writer) {
			assert.NoError(h.t, h.verifyObject(o), "%s reads %s/%q", h.bin.name, o.bucket, o.key)
		}
	}
	buckets, err := h.sdk().ListBuckets(h.t.Context())
	require.NoError(h.t, err)
	var names []string
	for _, b := range buckets {
		if b.Name == trafficBucket {
			continue
		}
		names = append(names, b.Name)
		h.verifyListings(l, b.Name)
		h.verifyUploads(l, b.Name)
	}
	assert.ElementsMatch(h.t, l.buckets, names)
	for _, f := range l.facts {
		assert.Equal(h.t, f.answer, h.answer(f.request), "%s: %s %s", h.bin.name, f.request.method, f.request.target)
	}
	for _, file := range l.provisioned {
		assert.Empty(h.t, h.apply(file, "--dry-run"), "%s would change what was provisioned", h.bin.name)
	}
}

// verifyObject reads an object whole, by range and by part, and returns the first difference.
func (h *host) verifyObject(o *object) error {
	all := o.content()
	if err := h.read(o.target(), all, o.customerKey...); err != nil {
		return err
	}
	offset := 0
	for i, p := range o.parts {
		// The range crosses the end of the part.
		offset += p.size()
		if from, to := max(offset-50, 0), min(offset+50, all.size()); from < to {
			if err := h.read(o.target(), all.slice(from, to-from), with(o.customerKey, "Range", byteRange(from, to-from))...); err != nil {
				return err
			}
		}
		// The attributes cover the sizes of the parts that are far from each threshold.
		if n := i + 1; o.isMultipart && (n <= 2 || n == maxInRow || n >= len(o.parts)-1) {
			if err := h.read(fmt.Sprint(o.target(), "&partNumber=", n), p, o.customerKey...); err != nil {
				return err
			}
		}
	}
	header := h.head(o)
	for name, want := range o.header {
		if !slices.Equal(want, header[name]) {
			return fmt.Errorf("header %s is %q, want %q", name, header[name], want)
		}
	}
	if got := h.attributesOf(o); got != o.attributes {
		return fmt.Errorf("attributes are %s, want %s", got, o.attributes)
	}
	return nil
}

// read compares the body of a GET.
func (h *host) read(target string, want content, headers ...string) error {
	resp := h.send(request{method: "GET", target: target, headers: headers})
	defer resp.Body.Close()
	if resp.StatusCode >= 300 {
		text, _ := io.ReadAll(resp.Body) // the status is the error
		return fmt.Errorf("GET %s %s: %s %s", target, headers, resp.Status, text)
	}
	if resp.ContentLength != int64(want.size()) {
		return fmt.Errorf("GET %s %s: %d bytes, want %d", target, headers, resp.ContentLength, want.size())
	}
	buf := make([]byte, min(want.size(), 256*kib))
	for _, piece := range want {
		for block := range slices.Chunk(piece, 256*kib) {
			if _, err := io.ReadFull(resp.Body, buf[:len(block)]); err != nil {
				return fmt.Errorf("GET %s %s: %w", target, headers, err)
			}
			if !bytes.Equal(block, buf[:len(block)]) {
				return fmt.Errorf("GET %s %s: wrong bytes", target, headers)
			}
		}
	}
	return nil
}

// attributesOf returns the response to GetObjectAttributes in a form that does not depend on the order of its elements.
func (h *host) attributesOf(o *object) string {
	var a minio.ObjectAttributesResponse
	resp := h.do("GET", o.target()+"&attributes", nil, with(o.customerKey, "X-Amz-Object-Attributes", "ETag,Checksum,ObjectParts,StorageClass,ObjectSize")...)
	require.NoError(h.t, xml.Unmarshal([]byte(resp.text), &a))
	if h.bin.level == 0 { // the first release shows the uploaded numbers, and later ones the positions
		for i, p := range a.ObjectParts.Parts {
			p.PartNumber, a.ObjectParts.NextPartNumberMarker = i+1, i+1
		}
	}
	text, err := json.Marshal(a)
	require.NoError(h.t, err)
	return string(text)
}

func (h *host) verifyListings(l *ledger, bucket string) {
	line := func(key string, size int64, etag string) string {
		return fmt.Sprintf("%q %d %s", key, size, strings.Trim(etag, `"`))
	}
	byKey := map[string][]*object{}
	for _, o := range slices.Backward(l.objects) {
		if o.bucket == bucket {
			byKey[o.key] = append(byKey[o.key], o)
		}
	}
	var current, versions []string
	for _, key := range slices.Sorted(maps.Keys(byKey)) {
		for i, o := range byKey[key] {
			text := line(key, int64(o.content().size()), o.header.Get("ETag"))
			versions = append(versions, fmt.Sprintln(text, o.version, o.isMarker))
			if i == 0 && !o.isMarker {
				current = append(current, text)
			}
		}
	}
	for withVersions, want := range map[bool][]string{false: current, true: versions} {
		var got []string
		for o := range h.sdk().ListObjects(h.t.Context(), bucket, minio.ListObjectsOptions{Recursive: true, WithVersions: withVersions, MaxKeys: 25}) {
			require.NoError(h.t, o.Err)
			text := line(o.Key, o.Size, o.ETag)
			if withVersions {
				text = fmt.Sprintln(text, o.VersionID, o.IsDeleteMarker)
			}
			got = append(got, text)
		}
		assert.Equal(h.t, want, got, "%s lists %s", h.bin.name, bucket)
	}
}

func (h *host) verifyUploads(l *ledger, bucket string) {
	want, got, core := map[string][]string{}, map[string][]string{}, minio.Core{Client: h.sdk()}
	for _, u := range l.uploads {
		if u.bucket == bucket {
			want[u.id] = []string{u.key}
			for _, p := range u.parts {
				want[u.id] = append(want[u.id], fmt.Sprint(p.etag, p.content.size()))
			}
		}
	}
	page, err := core.ListMultipartUploads(h.t.Context(), bucket, "", "", "", "", 1000)
	require.NoError(h.t, err)
	for _, u := range page.Uploads {
		parts, err := core.ListObjectParts(h.t.Context(), bucket, u.Key, u.UploadID, 0, 1000)
		require.NoError(h.t, err)
		got[u.UploadID] = []string{u.Key}
		for _, p := range parts.ObjectParts {
			got[u.UploadID] = append(got[u.UploadID], fmt.Sprint(p.ETag, p.Size))
		}
	}
	assert.Equal(h.t, want, got, "%s lists the uploads of %s", h.bin.name, bucket)
}

// fsck checks the cluster, and returns the report.
func (h *host) fsck(args ...string) (report adminapi.Fsck) {
	h.t.Helper()
	h.awaitCopies()
	out, err := h.try(append([]string{"fsck", "--json", "--full-speed"}, args...)...)
	assert.NoError(h.t, err)
	require.NoError(h.t, json.Unmarshal([]byte(out), &report))
	return report
}

// audit collects the garbage, and then checks the ledger, fsck and scrub. The server needs shortGrace.
func (h *host) audit(l *ledger) {
	h.t.Helper()
	h.awaitCollection()
	assert.Zero(h.t, h.gcCount("failures"), "failures of garbage collection")
	h.verify(l)

	// Inline bodies are not in chunks, and shards are padded. Together they are smaller than any omitted part.
	report := h.fsck()
	assert.InDelta(h.t, l.size(), report.ChunkBytes, minPart*0.9, "bytes in chunks")
	assert.Zero(h.t, report.Unreferenced, "chunks without a row")
	h.scrub()
	if h.t.Failed() {
		h.t.FailNow()
	}
}

// scrub checks that neither a scrub nor the status reports damage.
func (h *host) scrub() {
	h.t.Helper()
	var scrub struct{ Found int }
	require.NoError(h.t, json.Unmarshal([]byte(h.run("scrub", "--wait", "--json")), &scrub))
	assert.Zero(h.t, scrub.Found, "damage that the scrub has found")
	st := h.status()
	assert.Empty(h.t, st.DamagedObjects)
	assert.Zero(h.t, st.DamagedIdentities)
}

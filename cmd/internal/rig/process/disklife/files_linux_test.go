package disklife

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"encoding/xml"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/rig/load"
	"catena/cmd/internal/rig/process/harness"
)

const (
	plainBucket, versionedBucket = "plain", "versioned"
	// largeSize is the size of the files that fill disks.
	largeSize = 8 << 20
)

// file is an acknowledged version of an object.
type file struct {
	bucket, key string
	// version is empty in the plain bucket.
	version string
	load.Content
}

// body returns the bytes of a file. Those that fill disks have only a mark in each 64 KiB, so that the copies of the images stay sparse.
func (f file) body() []byte {
	if f.Size != largeSize {
		return f.Bytes()
	}
	b := make([]byte, f.Size)
	for i := 0; i < len(b); i += 64 << 10 {
		binary.LittleEndian.PutUint64(b[i:], f.Seed+uint64(i))
	}
	return b
}

func (f file) path() string { return "/" + f.bucket + "/" + f.key }

func (f file) target() string {
	if f.version == "" {
		return f.path()
	}
	return f.path() + "?versionId=" + url.QueryEscape(f.version)
}

// upload is an open multipart upload with one acknowledged part.
type upload struct {
	file
	id, etag string
}

// ledger has what clients were promised.
type ledger struct {
	files, deleted []file
	uploads        []upload
	written        uint64
}

func (g *ledger) size() (n int64) {
	for _, f := range g.files {
		n += f.Size
	}
	return n
}

func (g *ledger) newFile(bucket string, size int64) file {
	g.written++
	return file{bucket: bucket, key: fmt.Sprint("file-", g.written), Content: load.Content{Seed: g.written, Size: size}}
}

// send repeats a request while the server is unavailable, as clients do. It returns false if the disks are full.
func (l *life) send(method, target string, body []byte) (h http.Header, got []byte, fits bool) {
	l.t.Helper()
	var err error
	require.NoError(l.t, l.server.Poll(l.ctx, method+" "+target+" is served", patience, func(context.Context) error {
		h, got, err = l.gateway().Request(l.ctx, method, target, nil, body)
		if load.IsFull(err) || load.StatusOf(err)/100 == 4 {
			return nil
		}
		return err
	}))
	if load.IsFull(err) {
		return nil, nil, false
	}
	require.NoError(l.t, err)
	return h, got, true
}

// put writes a file, and reports whether it fits.
func (l *life) put(f file) bool {
	h, _, fits := l.send(http.MethodPut, f.path(), f.body())
	if fits {
		l.record(f, h)
	}
	return fits
}

func (l *life) record(f file, h http.Header) {
	f.version = h.Get("X-Amz-Version-Id")
	l.files = slices.DeleteFunc(l.files, func(old file) bool { return old.target() == f.target() })
	l.files = append(l.files, f)
}

// writeFiles writes files of all sizes. Some replace a file or add a version, and some remain open uploads.
func (l *life) writeFiles(n int) {
	for range n {
		limit := pick(l, []int64{1, 512, 64 << 10, 1 << 20, 6 << 20, 20 << 20})
		f := l.newFile(pick(l, []string{plainBucket, versionedBucket}), l.rng.Int64N(limit))
		switch kind := l.rng.IntN(8); {
		case kind == 0:
			l.beginUpload(f)
		case kind < 3 && len(l.files) > 0:
			old := pick(l, l.files)
			f.bucket, f.key = old.bucket, old.key
			l.put(f)
		default:
			l.put(f)
		}
	}
}

func (l *life) beginUpload(f file) {
	_, doc, fits := l.send(http.MethodPost, f.path()+"?uploads", nil)
	if !fits {
		return
	}
	var begun struct {
		ID string `xml:"UploadId"`
	}
	require.NoError(l.t, xml.Unmarshal(doc, &begun))
	target := f.path() + "?uploadId=" + url.QueryEscape(begun.ID)
	h, _, fits := l.send(http.MethodPut, target+"&partNumber=1", f.body())
	if !fits {
		l.send(http.MethodDelete, target, nil)
		return
	}
	l.uploads = append(l.uploads, upload{file: f, id: begun.ID, etag: h.Get("ETag")})
}

// endUploads completes most open uploads, and aborts the others.
func (l *life) endUploads() {
	for _, u := range l.uploads {
		target := u.path() + "?uploadId=" + url.QueryEscape(u.id)
		doc := fmt.Appendf(nil, "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>%s</ETag></Part></CompleteMultipartUpload>", u.etag)
		if u.Seed%4 != 0 {
			if h, _, fits := l.send(http.MethodPost, target, doc); fits {
				l.record(u.file, h)
				continue
			}
		}
		l.send(http.MethodDelete, target, nil)
	}
	l.uploads = nil
}

// deleteFiles deletes about half of the files and versions.
func (l *life) deleteFiles() {
	l.rng.Shuffle(len(l.files), func(i, j int) { l.files[i], l.files[j] = l.files[j], l.files[i] })
	kept := len(l.files) / 2
	for _, f := range l.files[kept:] {
		_, _, fits := l.send(http.MethodDelete, f.target(), nil)
		require.True(l.t, fits, "a full disk must allow deletes")
		l.deleted = append(l.deleted, f)
	}
	l.files = l.files[:kept]
}

// readFiles checks that the server has every acknowledged file, and no deleted one.
func (l *life) readFiles() {
	for _, f := range l.files {
		_, got, _ := l.send(http.MethodGet, f.target(), nil)
		require.True(l.t, bytes.Equal(f.body(), got), "%s has other bytes", f.target())
	}
	for _, f := range l.deleted {
		require.NoError(l.t, harness.Poll(l.ctx, f.target()+" is gone", patience, func(ctx context.Context) error {
			_, _, err := l.gateway().Request(ctx, http.MethodGet, f.target(), nil, nil)
			require.Error(l.t, err, "the deleted file %s is back", f.target())
			if load.StatusOf(err) == http.StatusNotFound {
				return nil
			}
			return err
		}))
	}
}

// exportFiles checks that `catena export` finds every acknowledged file on the disks of the stopped server.
func (l *life) exportFiles() {
	to := filepath.Join(l.root, "export")
	defer os.RemoveAll(to)
	l.run("export --versions --to %s %s", to, strings.Join(dirsOf(l.working()), " "))
	manifest, err := os.ReadFile(filepath.Join(to, "export_manifest.jsonl"))
	require.NoError(l.t, err)
	paths := map[string]string{}
	for line := range bytes.Lines(manifest) {
		var o struct {
			Bucket, Key, Path string
			Version           string `json:"version_id"`
		}
		require.NoError(l.t, json.Unmarshal(line, &o))
		if o.Bucket == plainBucket {
			o.Version = ""
		}
		paths[file{bucket: o.Bucket, key: o.Key, version: o.Version}.target()] = o.Path
	}
	for _, f := range l.files {
		require.Contains(l.t, paths, f.target(), "the export lacks a file")
		got, err := os.ReadFile(filepath.Join(to, paths[f.target()]))
		require.NoError(l.t, err)
		require.True(l.t, bytes.Equal(f.body(), got), "the export of %s has other bytes", f.target())
	}
}

package store

import (
	"encoding/hex"
	"encoding/json"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/objectd/store/internal/format"
	"catena/objectd/store/internal/segment"
	"catena/objectd/store/internal/wal"
	"catena/objectd/vfs"
)

var update = flag.Bool("update", false, "update the example in FORMAT.md")

// goldenDir has the record kinds of the first release, flushed and unflushed rows, reused segments, and a log that a power cut ended.
const goldenDir = "testdata/golden-v1"

// contents describes everything that can be read from a store.
func contents(t *testing.T, s *Store) string {
	type replica struct {
		Kind, State, Applied string
		Entries              []string          `json:",omitempty"`
		Rows                 map[string]string `json:",omitempty"`
		Chunks               map[string]string `json:",omitempty"`
		Quarantined          []string          `json:",omitempty"`
	}
	short := func(b string) string { return fmt.Sprintf("%d bytes, crc32c %08x", len(b), format.Sum(0, []byte(b))) }
	out := map[string]replica{}
	for _, f := range s.Replicas() {
		r := replica{Kind: f.Kind.String(), State: string(f.State)}
		if f.Kind == chain.KindIndex {
			r.Applied = fmt.Sprintf("%+v", f.Applied)
			r.Rows = map[string]string{}
			for k, v := range readRows(t, s, f.Key) {
				if strings.HasPrefix(v, "payload:") {
					v = "payload " + short(strings.TrimPrefix(v, "payload:"))
				}
				r.Rows[k] = v
			}
		} else {
			r.Chunks = map[string]string{}
			l, _, err := s.List(f.Key, chain.ChunkID{}, 100)
			require.NoError(t, err)
			for _, c := range l {
				b, err := readChunk(s, f.Key, c.Header.ID, 0, c.Header.Size)
				require.NoError(t, err)
				r.Chunks[c.Header.ID.String()] = fmt.Sprintf("%s; home %s %q, stamp %d, sums %08x", short(string(b)), c.Header.Bucket, c.Header.Key, c.Header.Stamp, []uint32(c.Sums))
			}
		}
		for _, q := range quarantineOf(t, s, f.Key) {
			b, err := s.ReadQuarantined(q)
			require.NoError(t, err)
			r.Quarantined = append(r.Quarantined, fmt.Sprintf("%s, put aside by record %d: %s; %s", q.Header.ID, q.No, q.Why, short(string(b))))
		}
		for _, e := range f.Entries {
			r.Entries = append(r.Entries, fmt.Sprintf("%+v body %q payload %s", e.Seq, e.Body, short(string(e.Payload))))
		}
		out[f.Key.String()] = r
	}
	b, err := json.MarshalIndent(out, "", "  ")
	require.NoError(t, err)
	return string(b) + "\n"
}

// TestGolden opens a data directory written by the first release with this format, with and
// without its rows, and compares the content.
func TestGolden(t *testing.T) {
	for _, lost := range []bool{false, true} {
		dir := filepath.Join(t.TempDir(), "d")
		require.NoError(t, os.CopyFS(dir, os.DirFS(goldenDir)))
		require.NoError(t, filepath.WalkDir(dir, func(p string, d fs.DirEntry, err error) error {
			if err == nil && !d.IsDir() {
				err = os.Chmod(p, 0o600)
			}
			return err
		}))
		if lost {
			require.NoError(t, os.RemoveAll(filepath.Join(dir, rowsDir)))
		}
		cfg := testConfig(vfs.NewOS())
		cfg.Dir = dir
		s, err := Open(cfg)
		require.NoError(t, err)
		got := contents(t, s)
		if !lost {
			require.NoError(t, appendAll(s, State(ix, chain.KindIndex, []byte("still writable"))))
		}
		require.NoError(t, s.Close())
		name := "testdata/golden-v1.json"
		if lost {
			name = "testdata/golden-v1-rebuilt.json" // applied only up to the newest image
		}
		want, err := os.ReadFile(name)
		require.NoError(t, err)
		require.Equal(t, string(want), got)
	}
}

// TestFormatExample checks the example in FORMAT.md.
func TestFormatExample(t *testing.T) {
	h := segment.Header{Kind: segment.Record, Size: MinSegmentSize, Store: testStore, FileNum: 1, UseNum: 5, Floor: 9}
	header := h.Encode()[:56]
	e := entryOf(2, putRow("k", "v"), []byte("payload"))
	recs := []Record{State(ix, chain.KindIndex, []byte("st")), Entry(ix, e)}
	b := make([]byte, wal.BatchHeaderSize)
	for i := range recs {
		b = appendRecord(b, &recs[i], 10+uint64(i), 5, segment.HeaderBytes)
	}
	bh := wal.BatchHeader{Length: uint32(len(b) - wal.BatchHeaderSize), Count: 2, First: 10, SyncedTo: 9, AfterMark: true}
	bh.Put(b, 5, segment.HeaderBytes)
	example := "```\nsegment header, copy at 0 (and again at 4096)\n" + hex.Dump(header) +
		"\nbatch at 8192: a state record (number 10) and an entry with a payload (number 11)\n" + hex.Dump(b) + "```\n"
	const begin, end = "<!-- example -->\n", "<!-- /example -->"
	doc, err := os.ReadFile("FORMAT.md")
	require.NoError(t, err)
	i, j := strings.Index(string(doc), begin), strings.Index(string(doc), end)
	require.True(t, i >= 0 && j > i)
	i += len(begin)
	if *update {
		require.NoError(t, os.WriteFile("FORMAT.md", []byte(string(doc[:i])+example+string(doc[j:])), 0o644))
		return
	}
	require.Equal(t, example, string(doc[i:j]), "FORMAT.md is out of date: if the format change is intended, raise the version and run with -update")
}

package torture

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"catena/cmd/internal/rig/load"
)

// This file finds the live bytes of a data directory without the store's code, so that a bug there cannot hide damage.

// regionKind classifies live bytes.
type regionKind string

const (
	regionChunk    regionKind = "chunk"
	regionPayload  regionKind = "payload"
	regionRecord   regionKind = "record"
	regionHeader   regionKind = "header"
	regionTable    regionKind = "table"
	regionManifest regionKind = "manifest"
	regionStoreID  regionKind = "STORE"
	regionRaftLog  regionKind = "raft-log"
	regionSnapshot regionKind = "raft-snapshot"
	regionIdentity regionKind = "identity"
	regionKeys     regionKind = "keys"
)

const (
	blockSize   = 4096
	maxPayload  = 64 << 10
	segmentGlob = "store/seg/*.seg"
	// bodyMark is the low half of each body's seed. Every body starts with it.
	bodyMark = 0xb7e15163
	// entryEnd is the last field of an entry with a payload. entryBytes is a lower bound on the size of an entry's fields.
	entryEnd   = "\xa8\x01\x01"
	entryBytes = 40
)

// wholeFiles has the patterns of the files in which all bytes are live.
var wholeFiles = map[regionKind]string{
	regionTable: "store/rows/*.sst", regionManifest: "store/rows/MANIFEST-*", regionStoreID: "store/STORE",
	regionRaftLog: "raft/log-*", regionSnapshot: "raft/snap-*", regionIdentity: "identity", regionKeys: "keys",
}

// image has the files of a data directory by their relative paths, with trailing zeros trimmed.
type image map[string][]byte

// region is a range of live bytes.
type region struct {
	kind     regionKind
	file     string
	from, to int
	// object is the index of the object if the region is its body.
	object int
}

func (r region) isBody() bool { return r.kind == regionChunk || r.kind == regionPayload }

// readImage reads a directory, whose server may be running.
func readImage(dir string) (image, error) {
	img := image{}
	for _, pattern := range append(slices.Collect(maps.Values(wholeFiles)), segmentGlob) {
		names, _ := fs.Glob(os.DirFS(dir), pattern) // the pattern is valid
		if pattern == wholeFiles[regionManifest] {
			names = names[max(len(names)-1, 0):] // Pebble also keeps the previous one
		}
		for _, name := range names {
			b, err := readTrimmed(filepath.Join(dir, name))
			if err != nil && !errors.Is(err, fs.ErrNotExist) {
				return nil, err
			}
			if err == nil && filepath.Ext(name) != ".tmp" {
				img[name] = b
			}
		}
	}
	return img, nil
}

// readTrimmed reads a file with trailing zeros trimmed. They are most of a segment.
func readTrimmed(path string) (b []byte, err error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	piece, zeros := make([]byte, 32<<10), make([]byte, 32<<10)
	for off, n := 0, 0; err == nil; off += n {
		if n, err = f.Read(piece); !bytes.Equal(piece[:n], zeros[:n]) {
			b = slices.Grow(b, max(int(info.Size())-len(b), 0))
			b = append(append(b, make([]byte, off-len(b))...), piece[:n]...)
		}
	}
	if err != io.EOF {
		return nil, err
	}
	return bytes.TrimRight(b, "\x00"), nil
}

// padded returns a copy of b[from:to], zero-padded past the end of b.
func padded(b []byte, from, to int) []byte {
	out := make([]byte, to-from)
	copy(out, b[min(from, len(b)):])
	return out
}

// matching returns the sorted names that match a pattern.
func (img image) matching(pattern string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(img)), func(name string) bool {
		ok, _ := filepath.Match(pattern, name) // the pattern is valid
		return !ok
	})
}

// predecessor returns the file of a region in an earlier image, or nil. If the name is new, it returns the last file of that kind.
func (img image) predecessor(r region) []byte {
	if names := img.matching(wholeFiles[r.kind]); img[r.file] == nil && len(names) > 0 {
		return img[names[len(names)-1]]
	}
	return img[r.file]
}

// copies returns the intact copies of each object's body.
func (img image) copies(objects []load.Content) [][]region {
	found := make([][]region, len(objects))
	mark := binary.LittleEndian.AppendUint32(nil, bodyMark)
	for _, name := range img.matching(segmentGlob) {
		b := img[name]
		for _, rest, ok := bytes.Cut(b, mark); ok; _, rest, ok = bytes.Cut(rest, mark) {
			at := len(b) - len(rest) - len(mark)
			seed := binary.LittleEndian.Uint64(padded(b, at, at+8))
			i := slices.IndexFunc(objects, func(v load.Content) bool { return v.Seed == seed })
			if i < 0 {
				continue
			}
			r := region{kind: regionPayload, file: name, from: at, to: at + int(objects[i].Size), object: i}
			if objects[i].Size > maxPayload {
				r.kind = regionChunk
			}
			if bytes.Equal(padded(b, r.from, r.to), objects[i].Bytes()) {
				found[i] = append(found[i], r)
			}
		}
	}
	return found
}

// live returns the regions that are certainly live, by kind. A body with several copies is left out, because some are garbage.
func (img image) live(objects []load.Content) map[regionKind][]region {
	live := map[regionKind][]region{}
	add := func(r region) {
		if r.from < r.to && !slices.Contains(live[r.kind], r) {
			live[r.kind] = append(live[r.kind], r)
		}
	}
	for kind, pattern := range wholeFiles {
		for _, name := range img.matching(pattern) {
			add(region{kind: kind, file: name, to: len(img[name])})
		}
	}
	for _, copies := range img.copies(objects) {
		if len(copies) != 1 {
			continue
		}
		body, b := copies[0], img[copies[0].file]
		add(body)
		if body.kind == regionPayload && bytes.HasSuffix(b[:body.from], []byte(entryEnd)) {
			add(region{kind: regionRecord, file: body.file, from: body.from - entryBytes, to: body.from})
		}
		for _, at := range []int{0, blockSize} {
			add(region{kind: regionHeader, file: body.file, from: at, to: at + len(bytes.TrimRight(b[at:at+blockSize], "\x00"))})
		}
	}
	return live
}

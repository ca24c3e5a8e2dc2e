package network

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"slices"
	"sync"

	"catena/chain"
	"catena/chain/mapcodec"
	"catena/cmd/internal/base/dirfile"
)

const (
	mapFile = "map"
	// maxMapJSON bounds the size of a map after decompression.
	maxMapJSON = 64 << 20
	// maxMapV1 is the largest body that older releases read.
	maxMapV1 = 1<<20 - 64
)

func mapKind() dirfile.Kind { return dirfile.Kind{Name: "map", Version: 2} }

// encodeMap returns the body of a map file.
func encodeMap(m *chain.Map) ([]byte, error) {
	if m.Feature >= chain.FeatureRepair {
		return mapcodec.Encode(nil, m), nil
	}
	return encodeMapV1(m)
}

func isMapV1(body []byte) bool { return len(body) == 0 || body[0] != mapcodec.Format }

func encodeMapV1(m *chain.Map) ([]byte, error) {
	var b bytes.Buffer
	z, _ := gzip.NewWriterLevel(&b, gzip.BestSpeed) // the level is valid
	err := errors.Join(json.NewEncoder(z).Encode(m), z.Close())
	return b.Bytes(), err
}

func decodeMapV1(body []byte) (*chain.Map, error) {
	z, err := gzip.NewReader(bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	m := new(chain.Map)
	return m, json.NewDecoder(io.LimitReader(z, maxMapJSON)).Decode(m)
}

// decodeMap returns an error that wraps dirfile.ErrDamaged unless body is a map of the cluster.
func decodeMap(body []byte, cluster chain.ClusterID) (m *chain.Map, err error) {
	if isMapV1(body) {
		m, err = decodeMapV1(body)
	} else {
		m, err = mapcodec.Decode(nil, body)
	}
	if err == nil && m.Cluster != cluster {
		err = fmt.Errorf("it is the map of cluster %s", m.Cluster)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %v", dirfile.ErrDamaged, err)
	}
	return m, nil
}

// ReadMap returns the map of a cluster that a node has stored in a directory.
func ReadMap(fsys dirfile.FS, dir string, cluster chain.ClusterID) (*chain.Map, error) {
	m, _, err := readMapFile(fsys, dir, cluster)
	return m, err
}

// WriteMap stores a map in a directory of a stopped node.
func WriteMap(fsys dirfile.FS, dir string, m *chain.Map) error {
	body, err := encodeMap(m)
	if err != nil {
		return err
	}
	return writeMapFile(fsys, dir, body)
}

// readMapFile returns the map in a directory, and the body of its file.
func readMapFile(fsys dirfile.FS, dir string, cluster chain.ClusterID) (*chain.Map, []byte, error) {
	_, body, err := dirfile.Read(fsys, dir, mapFile, mapKind())
	if err != nil {
		return nil, nil, err
	}
	m, err := decodeMap(body, cluster)
	return m, body, err
}

func writeMapFile(fsys dirfile.FS, dir string, body []byte) error {
	kind := mapKind()
	if isMapV1(body) {
		if kind.Version = 1; len(body) > maxMapV1 {
			return fmt.Errorf("a map of %d bytes needs `catena upgrade`", len(body))
		}
	}
	return dirfile.Write(fsys, dir, mapFile, kind, body, 0o600)
}

// mapFiles keeps the newest map in every directory. A disk that hangs delays no other.
type mapFiles struct {
	fs  dirfile.FS
	log *slog.Logger

	mu sync.Mutex
	// changed is signaled after each write.
	changed sync.Cond
	// version and body are those of the newest map.
	version uint64
	body    []byte
	dirs    []*mapDir
}

// mapDir is the state of one directory. mapFiles.mu guards it.
type mapDir struct {
	path string
	// busy is set while a goroutine writes to the directory.
	busy bool
	// stored is the version that it has, and err the result of the last write.
	stored uint64
	err    error
}

func newMapFiles(fsys dirfile.FS, dirs []string, log *slog.Logger) *mapFiles {
	f := &mapFiles{fs: fsys, log: log}
	f.changed.L = &f.mu
	for _, path := range dirs {
		f.dirs = append(f.dirs, &mapDir{path: path})
	}
	return f
}

// setDirs changes the directories that get the maps.
func (f *mapFiles) setDirs(paths []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.dirs = slices.DeleteFunc(f.dirs, func(d *mapDir) bool { return !slices.Contains(paths, d.path) })
	for _, path := range paths {
		if !slices.ContainsFunc(f.dirs, func(d *mapDir) bool { return d.path == path }) {
			f.dirs = append(f.dirs, &mapDir{path: path})
		}
	}
	f.startWrites()
	f.changed.Broadcast()
}

// copyTo writes the newest map, if there is one, to a directory that does not get the maps yet.
func (f *mapFiles) copyTo(dir string) error {
	f.mu.Lock()
	body := f.body
	f.mu.Unlock()
	if body == nil {
		return nil
	}
	return writeMapFile(f.fs, dir, body)
}

// load returns the newest readable map, or nil if there is none. It must be called before save.
func (f *mapFiles) load(cluster chain.ClusterID) (newest *chain.Map, err error) {
	for _, d := range f.dirs {
		m, body, err := readMapFile(f.fs, d.path, cluster)
		switch {
		case errors.Is(err, fs.ErrNotExist):
		case errors.Is(err, dirfile.ErrNewer):
			return nil, fmt.Errorf("read map: %w", err)
		case err != nil:
			f.log.Warn("cannot read stored map", "dir", d.path, "err", err)
		default:
			if d.stored = m.Version; m.Version >= f.version {
				newest, f.version, f.body = m, m.Version, body
			}
		}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.startWrites() // a new directory must not wait for the next map
	return newest, nil
}

// save returns once a directory has the map or a newer one. It fails if no directory can store it.
func (f *mapFiles) save(m *chain.Map) error {
	body, err := encodeMap(m)
	if err != nil {
		return fmt.Errorf("encode map %d: %w", m.Version, err)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if m.Version > f.version {
		f.version, f.body = m.Version, body
	}
	for f.startWrites(); ; f.changed.Wait() {
		var errs []error
		for _, d := range f.dirs {
			if d.stored >= m.Version {
				return nil
			}
			if !d.busy {
				errs = append(errs, d.err)
			}
		}
		if len(errs) == len(f.dirs) {
			return errors.Join(append([]error{fmt.Errorf("no directory can store map %d", m.Version)}, errs...)...)
		}
	}
}

// startWrites brings the idle directories up to date in the background. The caller holds mu.
func (f *mapFiles) startWrites() {
	for _, d := range f.dirs {
		if !d.busy && d.stored < f.version {
			d.busy = true
			go f.write(d)
		}
	}
}

// write writes to a directory until it has tried the newest map.
func (f *mapFiles) write(d *mapDir) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for tried := d.stored; tried < f.version; f.changed.Broadcast() {
		body := f.body
		tried = f.version
		f.mu.Unlock()
		err := writeMapFile(f.fs, d.path, body)
		f.mu.Lock()
		if err == nil {
			d.stored = tried
		} else if d.err == nil {
			f.log.Warn("cannot store map", "dir", d.path, "err", err)
		}
		d.err = err
	}
	d.busy = false
}

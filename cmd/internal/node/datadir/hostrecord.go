package datadir

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"catena/chain"
	"catena/cmd/internal/base/dirfile"
)

// hostFolder is the subdirectory of the state directory with the host records.
const hostFolder = "directories"

// HostRecord is a copy, on the host, of the mount and cluster of a DIR. If no disk is mounted,
// all DIRs look new, and only the host records show that they are not. Each path has its own
// file, so that several clusters can share a host.
type HostRecord struct {
	Path    string          `json:"path"`
	Cluster chain.ClusterID `json:"cluster"`
	Mount   Mount           `json:"mount"`
	// Shared is Record.Shared. Node is set only if the node has joined the cluster.
	Shared bool         `json:"shared,omitempty"`
	Node   chain.NodeID `json:"node,omitzero"`
}

func hostKind() dirfile.Kind { return dirfile.Kind{Name: "directory", Version: 1} }

// hostFile returns the name of a path's file. It is a hash, because a path can be longer
// than a file name.
func hostFile(path string) string {
	sum := sha256.Sum256([]byte(path))
	return fmt.Sprintf("%x", sum[:16])
}

// readHostRecord returns the host record of a path, or a zero record if there is none. An error
// means that there may be one.
func (c Config) readHostRecord(path string) (HostRecord, error) {
	if c.StateDir == "" {
		return HostRecord{}, nil
	}
	for _, name := range pathAliases(path) {
		if h, err := c.readHostRecordOf(name); err != nil || h != (HostRecord{}) {
			return h, err
		}
	}
	return HostRecord{}, nil
}

// pathAliases returns a path, followed by the same one without symbolic links if that differs. Both have a host record, so
// that a start finds it whichever it is given.
func pathAliases(path string) []string {
	rest := ""
	for dir := path; dir != filepath.Dir(dir); dir = filepath.Dir(dir) { // a DIR on a disk that is not mounted may be missing
		if resolved, err := filepath.EvalSymlinks(dir); err == nil {
			return slices.Compact([]string{path, filepath.Join(resolved, rest)})
		}
		rest = filepath.Join(filepath.Base(dir), rest)
	}
	return []string{path}
}

func (c Config) readHostRecordOf(path string) (HostRecord, error) {
	var s HostRecord
	found, err := c.readHostFile(hostFolder, hostFile(path), hostKind(), &s)
	if err != nil || !found {
		return HostRecord{}, err
	}
	if s.Path != path {
		file := filepath.Join(c.StateDir, hostFolder, hostFile(path))
		return HostRecord{}, fmt.Errorf("%s: %w: it is about %s", file, dirfile.ErrDamaged, s.Path)
	}
	return s, nil
}

// findMissingDisk returns the host record of any directory on a disk that belongs at or above a path, and is not mounted.
// now is the Mount of the path. The result is zero if there is none. Unreadable records of other paths are ignored.
func (c Config) findMissingDisk(path string, now Mount) HostRecord {
	if c.StateDir == "" {
		return HostRecord{}
	}
	aliases := pathAliases(path)
	resolved := aliases[len(aliases)-1]
	files, _ := os.ReadDir(filepath.Join(c.StateDir, hostFolder))
	for _, f := range files {
		var h HostRecord
		found, _ := c.readHostFile(hostFolder, f.Name(), hostKind(), &h)
		isWithin := resolved == h.Mount.Point || inside(h.Mount.Point, resolved)
		hasOwnMount := now.Point != h.Mount.Point && inside(h.Mount.Point, now.Point) // a nested mount is no evidence about its parent
		if found && isWithin && !hasOwnMount && isUnmounted(h.Mount, now) {
			return h
		}
	}
	return HostRecord{}
}

// readHostFile reads a JSON file of the state directory into v. It returns false if there is none.
func (c Config) readHostFile(folder, name string, kind dirfile.Kind, v any) (found bool, err error) {
	dir := filepath.Join(c.StateDir, folder)
	_, body, err := dirfile.Read(c.FS, dir, name, kind)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.ENOTDIR) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	if err := json.Unmarshal(body, v); err != nil {
		return false, fmt.Errorf("%s: %w: %v", filepath.Join(dir, name), dirfile.ErrDamaged, err)
	}
	return true, nil
}

// writeHostFile writes v to a JSON file of the state directory.
func (c Config) writeHostFile(folder, name string, kind dirfile.Kind, v any) error {
	body, err := json.Marshal(v)
	if err != nil {
		return err
	}
	dir := filepath.Join(c.StateDir, folder)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	return dirfile.Write(c.FS, dir, name, kind, append(body, '\n'), 0o600)
}

// WriteHostRecords updates the host records of the DIRs in use. Call it once the node is
// formed. After an error the node can still serve, but a later start without any mounted disk
// would create a new cluster.
func (s *Set) WriteHostRecords() error {
	s.hostRecordsMu.Lock()
	defer s.hostRecordsMu.Unlock()
	return s.recordError(&s.hostRecordsErr, s.cfg.writeHostRecords(s.Plan().Use, s.Record()))
}

// StateDirError returns why the state directory is not up to date, or nil.
func (s *Set) StateDirError() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return cmp.Or(s.hostRecordsErr, s.generationErr)
}

// recordError stores the result of a write in a field that mu guards, and returns it.
func (s *Set) recordError(field *error, err error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	*field = err
	return err
}

func (c Config) writeHostRecords(use []Use, r Record) error {
	if c.StateDir == "" {
		return nil
	}
	var errs []error
	for _, u := range use {
		now := r.hostRecord(u)
		for _, path := range pathAliases(u.Path) {
			now.Path = path
			if old, err := c.readHostRecordOf(now.Path); err != nil || old != now {
				errs = append(errs, c.writeHostFile(hostFolder, hostFile(now.Path), hostKind(), now))
			}
		}
	}
	return errors.Join(errs...)
}

// hostRecord returns the host record of a DIR in use.
func (r Record) hostRecord(u Use) HostRecord {
	h := HostRecord{Path: u.Path, Cluster: r.Cluster, Shared: r.Shared}
	if r.Joined {
		h.Node = r.Node
	}
	if s, ok := r.Find(u.Store); ok {
		h.Mount = s.Mount
	}
	return h
}

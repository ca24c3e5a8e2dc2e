package stopped

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"golang.org/x/sys/unix"

	"catena/chain"
	"catena/chain/tablet"
	"catena/cmd/internal/node/datadir"
	"catena/objectd/store"
	"catena/objectd/vfs"
	"catena/s3api/cluster"
	"catena/s3api/kms"
	"catena/s3api/objects"
)

// Config configures a Set.
type Config struct {
	// Dirs has the data directories.
	Dirs []string
	// FS has their stores. The default is that of the operating system.
	FS vfs.FS
	// Scratch is an existing directory for the indexes that have to be rebuilt.
	Scratch string
	// CacheBytes is the size of the cache of all indexes, with their memtables. It has a default.
	CacheBytes int64
	// Roots and CustomerKeys decrypt objects. Both may be empty.
	Roots        []kms.Root
	CustomerKeys []objects.CustomerKey
	// GivenUp selects the replicas that a recovery has given up, instead of those that have replaced them.
	GivenUp bool
	// ChunksOnly opens the directories only for Set.Chunks, and reads no rows. A running server may then have locked a directory
	// whose store it does not use.
	ChunksOnly bool
	// Opening is called before a directory is opened, which may take long.
	Opening func(dir string)
}

// Problem is damage in a directory.
type Problem struct {
	Dir    string `json:"dir"`
	Detail string `json:"detail"`
	// IsUnusable is set if nothing was read from the directory.
	IsUnusable bool `json:"unusable"`
}

// Set is a set of open directories. It is not safe for concurrent use.
type Set struct {
	cfg      Config
	locks    []*os.File
	cache    *store.Cache
	dirs     []*directory
	problems []Problem
	// paths has the last known path of each store that an identity names.
	paths map[chain.StoreID]string
	// chains has the index replicas of each chain.
	chains  map[chain.ChainID][]*replica
	catalog catalog
	backend *cluster.Cluster
}

// directory is a data directory with an open store.
type directory struct {
	path string
	id   chain.StoreID
	*store.ReadOnly
}

// ErrInUse means that a server has locked a directory.
var ErrInUse = errors.New("in use")

// cacheBytes is the size of the block cache of all indexes. An export reads them in order, so it needs little.
const cacheBytes = 16 << 20

// Open opens the directories. It continues without those that cannot be read: see Problems. It fails if one is in use, if they
// belong to different clusters, or if none can be read.
func Open(ctx context.Context, cfg Config) (*Set, error) {
	s := &Set{
		cfg: cfg, cache: store.NewCache(cmp.Or(cfg.CacheBytes, store.CacheBytes(len(cfg.Dirs), 0)/2+cacheBytes)),
		paths: map[chain.StoreID]string{}, chains: map[chain.ChainID][]*replica{},
	}
	if err := s.open(ctx); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

func (s *Set) open(ctx context.Context) error {
	dirs := distinct(s.cfg.Dirs)
	for _, dir := range dirs {
		if err := s.lock(dir); err != nil {
			return err
		}
	}
	if err := s.readIdentities(dirs); err != nil {
		return err
	}
	var failures []error
	for i, dir := range dirs {
		if err := ctx.Err(); err != nil {
			return err
		}
		s.cfg.Opening(dir)
		if err := s.openStore(dir, filepath.Join(s.cfg.Scratch, "index-"+strconv.Itoa(i))); err != nil {
			s.problems = append(s.problems, Problem{Dir: dir, Detail: err.Error(), IsUnusable: true})
			failures = append(failures, fmt.Errorf("%s: %w", dir, err))
		}
	}
	if len(s.dirs) == 0 {
		return errors.Join(failures...)
	}
	if s.cfg.ChunksOnly {
		return nil
	}
	s.readCatalog()
	return s.startBackend()
}

// distinct returns the paths without those that lead to an earlier one's directory.
func distinct(paths []string) (kept []string) {
	var seen []fs.FileInfo
	for _, path := range paths {
		info, err := os.Stat(path)
		if err == nil && slices.ContainsFunc(seen, func(o fs.FileInfo) bool { return os.SameFile(info, o) }) {
			continue
		}
		kept, seen = append(kept, path), append(seen, info)
	}
	return kept
}

// lock takes shared locks where a server takes exclusive ones. That needs no write access. Other errors than a conflict do not
// count, because the file may be lost, and not all file systems have locks.
func (s *Set) lock(dir string) error {
	names := []string{filepath.Join(dir, datadir.StoreFolder, datadir.LockName)}
	if !s.cfg.ChunksOnly {
		names = append(names, dir, filepath.Join(dir, datadir.LockName))
	}
	for _, name := range names {
		f, err := os.Open(name)
		if err != nil {
			continue
		}
		s.locks = append(s.locks, f)
		if err := unix.Flock(int(f.Fd()), unix.LOCK_SH|unix.LOCK_NB); errors.Is(err, unix.EWOULDBLOCK) {
			return fmt.Errorf("%s is %w: stop its server, or copy the objects from the running server with an S3 client", dir, ErrInUse)
		}
	}
	return nil
}

// readIdentities sets s.paths, and refuses directories of different clusters, whose chains would have the same numbers.
func (s *Set) readIdentities(dirs []string) error {
	var first string
	var cluster chain.ClusterID
	for _, dir := range dirs {
		record, ok := datadir.Peek([]string{dir})
		if !ok {
			continue
		}
		if first == "" {
			first, cluster = dir, record.Cluster
		}
		if record.Cluster != cluster {
			return fmt.Errorf("%s and %s belong to different clusters: export them one after the other, into different folders", first, dir)
		}
		for _, st := range record.Stores {
			s.paths[st.ID] = st.Path
		}
	}
	return nil
}

func (s *Set) openStore(dir, scratch string) error {
	cfg := store.Config{FS: cmp.Or[vfs.FS](s.cfg.FS, vfs.NewOS()), Dir: filepath.Join(dir, datadir.StoreFolder), DecodeRows: tablet.DecodeRows, Cache: s.cache, OpenFiles: store.MinOpenFiles}
	if _, err := cfg.FS.Stat(cfg.Dir); err != nil {
		return fmt.Errorf("no store: %w", err)
	}
	opened, err := store.OpenReadOnly(cfg, scratch)
	if err != nil {
		return err
	}
	d := &directory{path: dir, id: opened.ID(), ReadOnly: opened}
	s.dirs = append(s.dirs, d)
	for _, f := range d.Findings() {
		s.problems = append(s.problems, Problem{Dir: dir, Detail: filepath.Join(datadir.StoreFolder, f.File) + ": " + f.Detail})
	}
	for _, found := range d.Replicas() {
		if found.Kind == chain.KindIndex && !s.cfg.ChunksOnly {
			s.addReplica(d, found)
		}
	}
	return nil
}

func (s *Set) addReplica(d *directory, found store.ReadOnlyReplica) {
	r := newReplica(d, found)
	if err := r.survey(); err != nil {
		s.problems = append(s.problems, Problem{Dir: d.path, Detail: fmt.Sprintf("tablet %d cannot be read: %v", r.Key.Chain, err)})
		return
	}
	s.chains[r.Key.Chain] = append(s.chains[r.Key.Chain], r)
}

// Problems returns the damage that Open has found.
func (s *Set) Problems() []Problem { return s.problems }

// Close closes and unlocks the directories. Nothing was written, so errors do not matter.
func (s *Set) Close() {
	for _, d := range s.dirs {
		_ = d.Close()
	}
	s.cache.Close()
	for _, f := range s.locks {
		_ = f.Close()
	}
}

package datadir

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"catena/cmd/internal/base/dirfile"
)

func TestDirectoryReturnsOnlyIfAStartWouldUseIt(t *testing.T) {
	disk := Mount{Point: "/d4", Inner: "/", FS: "disk"}
	old := with(record(4), func(r *Record) { r.Stores[3].Mount = disk })
	now := with(old, func(r *Record) { r.Generation, r.Stores[3].Written = 9, 5 })
	dir := func(r Record) DirState {
		d := has(4, r)
		d.Mount = disk
		return d
	}
	bare, other := dir(old), has(3, old)
	bare.Mount, bare.Host.Mount, other.Path = Mount{Point: "/", Inner: "/d4", FS: "root"}, disk, "/d4"
	for name, c := range map[string]struct {
		d      DirState
		record Record
		want   string
	}{
		"as it was":         {dir(old), now, ""},
		"not mounted":       {bare, now, "not mounted"},
		"empty":             {DirState{Path: "/d4", State: Empty, Mount: disk}, now, "empty"},
		"failing":           {is(4, Dead), now, "the device fails"},
		"locked":            {is(4, InUse), now, "in use by another process"},
		"another store":     {other, now, "another store"},
		"another cluster":   {dir(with(old, func(r *Record) { r.Cluster = id(7) })), now, "belongs to cluster"},
		"an older copy":     {dir(with(old, func(r *Record) { r.Generation = 4 })), now, "older copy"},
		"ran elsewhere":     {dir(with(old, func(r *Record) { r.Generation = 10 })), now, "newer list of stores"},
		"another history":   {dir(old), with(now, func(r *Record) { r.History = History{{ID: id(8)}} }), "another history"},
		"given up":          {dir(old), with(now, func(r *Record) { r.Stores[3].GivenUp = true }), "went on"},
		"replaced":          {dir(old), with(now, func(r *Record) { r.Stores[3].ReplacedBy = id(3) }), "replaced or removed"},
		"removed":           {dir(old), with(now, func(r *Record) { r.Stores[3].Removed = true }), "replaced or removed"},
		"went on by itself": {dir(with(old, func(r *Record) { r.Generation = 8 })), with(now, func(r *Record) { r.Stores[3].StruckAt = 5 }), "gone on separately"},
	} {
		if err := c.record.checkReturn(c.d, id(4), Options{}); c.want == "" {
			require.NoError(t, err, name)
		} else {
			require.ErrorContains(t, err, c.want, name)
		}
	}
}

// pausingFS lets the next write to a directory hang once paused is set. It ends with the error from result.
type pausingFS struct {
	unsyncedFS
	dir    string
	paused atomic.Bool
	begun  chan struct{}
	result chan error
}

func (f *pausingFS) WriteSync(path string, data []byte, perm fs.FileMode) error {
	if strings.HasPrefix(path, f.dir) && f.paused.Swap(false) {
		close(f.begun)
		if err := <-f.result; err != nil {
			return err
		}
	}
	return f.unsyncedFS.WriteSync(path, data, perm)
}

// unsyncedFS is for tests without crashes.
type unsyncedFS struct{ dirfile.OS }

func (unsyncedFS) WriteSync(path string, data []byte, perm fs.FileMode) error {
	return os.WriteFile(path, data, perm)
}

func (unsyncedFS) SyncDir(string) error { return nil }

func TestWriteThatHungEndsBeforeTheDirectoryReturns(t *testing.T) {
	for _, result := range []error{nil, unix.EIO} {
		c := joining(t, 3)
		disk := &pausingFS{dir: c.Dirs[0], begun: make(chan struct{}), result: make(chan error)}
		c.FS, c.Join = disk, nil
		s, err := Open(c)
		require.NoError(t, err)
		defer s.Close()
		require.NoError(t, s.Form())
		require.NoError(t, s.RecordStart())
		u := s.Plan().Use[0]
		old := s.fsOf(u.Store)
		ended := func() bool { ended, _ := s.CallsEnded(u.Store); return ended }
		require.False(t, ended(), "it is in use")

		disk.paused.Store(true)
		go func() { <-disk.begun; s.Release(u.Store) }()
		require.NoError(t, s.RecordProgress())
		require.False(t, ended())
		disk.result <- result
		require.Eventually(t, ended, time.Minute, time.Millisecond)
		_, ioErr := s.CallsEnded(u.Store)
		require.Equal(t, result, ioErr)
		if result != nil {
			continue
		}

		dir, err := s.Relock(u)
		require.NoError(t, err)
		require.NoError(t, s.Resume(dir))
		require.Error(t, old.Remove(filepath.Join(u.Path, FileName)), "an old call began")
		got := DirState{Path: u.Path}.readIdentity(disk).File.Record
		require.Equal(t, s.Record(), got)
		require.EqualValues(t, 2, got.Stores[0].Incarnation)
		require.Equal(t, c.Dirs, s.Dirs())
	}
}

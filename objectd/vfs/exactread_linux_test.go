package vfs

import (
	"os"
	"testing"
	"testing/synctest"
	"time"
	"unsafe"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

func TestOnlyADiskThatDeliversLittleIsSlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p readPace
		// read records reads of 1 MiB that begin together, and end one after the other.
		read := func(n int, each time.Duration, wasCached bool) bool {
			began := time.Now()
			for range n {
				time.Sleep(each)
				p.record(began, 1<<20, wasCached)
			}
			return p.isSlow()
		}
		require.False(t, read(100, 2*time.Millisecond, false), "a long queue")
		require.False(t, read(100, time.Second, true), "busy processors")
		require.False(t, read(1, time.Minute, false), "a pause")
		require.True(t, read(100, 19*time.Millisecond, false), "a hard disk")
		require.True(t, read(10, 0, true), "some objects are hot")
		require.False(t, read(50, 0, true), "all objects are hot")
	})
}

func TestALongReadOfASlowDiskCachesOnlyItsRange(t *testing.T) {
	const size, length = 8 << 20, 2 << 20
	file, err := NewOS().Create(Join(t.TempDir(), "f"))
	require.NoError(t, err)
	defer file.Close()
	f := file.(*osFile)
	_, err = f.WriteAt(make([]byte, size), 0)
	require.NoError(t, err)
	require.NoError(t, f.Sync())
	f.Uncache(0, 0)
	mapped, err := unix.Mmap(int(f.Fd()), 0, size, unix.PROT_READ, unix.MAP_SHARED)
	require.NoError(t, err)
	defer unix.Munmap(mapped)
	cached := func() (n int) {
		pages := make([]byte, size/os.Getpagesize())
		_, _, errno := unix.Syscall(unix.SYS_MINCORE, uintptr(unsafe.Pointer(&mapped[0])), size, uintptr(unsafe.Pointer(&pages[0])))
		require.Zero(t, errno)
		for _, page := range pages {
			n += int(page&1) * os.Getpagesize()
		}
		return n
	}
	if cached() > 0 {
		t.Skip("the file system keeps its files in memory")
	}
	f.findPace.Do(func() { f.readPace = &readPace{lag: maxLag} })
	_, err = f.ReadAt(make([]byte, length), 0)
	require.NoError(t, err)
	require.NoError(t, f.Sync()) // gives reads beyond the range time to end
	require.LessOrEqual(t, cached(), length)
}

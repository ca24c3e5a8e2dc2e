package loopfs

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// Usage returns the used and the available bytes of the file system, as df does.
func (l *FS) Usage() (used, available int64, err error) {
	var st unix.Statfs_t
	if err := unix.Statfs(l.Mount, &st); err != nil {
		return 0, 0, fmt.Errorf("loopfs: usage of %s: %w", l.Mount, err)
	}
	return int64(st.Blocks-st.Bfree) * int64(st.Bsize), int64(st.Bavail) * int64(st.Bsize), nil
}

// Written returns the kernel's count of the bytes written to the device, which includes the journal. It need not start at 0.
func (l *FS) Written() (int64, error) {
	const sectorsField, sectorSize = 6, 512
	sectors, err := l.sumCounters(sectorsField)
	return sectors * sectorSize, err
}

// Sectors returns the kernel's count of the sectors that the device has read or written. It need not start at 0. It leaves out
// flushes, which any sync(2) on the machine causes.
func (l *FS) Sectors() (int64, error) {
	const readField, writtenField = 2, 6
	return l.sumCounters(readField, writtenField)
}

// sumCounters returns the sum of some fields in the statistics of the device.
func (l *FS) sumCounters(fields ...int) (sum int64, _ error) {
	var st unix.Stat_t
	if err := unix.Stat(l.Mount, &st); err != nil {
		return 0, fmt.Errorf("loopfs: device of %s: %w", l.Mount, err)
	}
	b, err := os.ReadFile(fmt.Sprintf("/sys/dev/block/%d:%d/stat", unix.Major(uint64(st.Dev)), unix.Minor(uint64(st.Dev))))
	if err != nil {
		return 0, err
	}
	for _, field := range fields {
		n, err := strconv.ParseInt(strings.Fields(string(b))[field], 10, 64)
		if err != nil {
			return 0, err
		}
		sum += n
	}
	return sum, nil
}

// Exhaust takes all available blocks with a file. Closing the file frees them.
func (l *FS) Exhaust() (*os.File, error) {
	f, err := os.Create(filepath.Join(l.Mount, "ballast"))
	if err != nil {
		return nil, err
	}
	if err = errors.Join(TakeFreeBlocks(f), os.Remove(f.Name())); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// TakeFreeBlocks adds all blocks that are available now to a file from Exhaust.
func TakeFreeBlocks(ballast *os.File) error {
	err := unix.Fallocate(int(ballast.Fd()), 0, 0, 1<<40)
	if errors.Is(err, unix.ENOSPC) { // ext4 keeps what the failed call has allocated
		return nil
	}
	return err
}

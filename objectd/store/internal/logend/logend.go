package logend

import (
	"errors"
	"io/fs"
	"strconv"
	"strings"

	"catena/objectd/store/internal/storeerr"
	"catena/objectd/vfs"
)

const (
	// MarkerPrefix begins the name of an empty file. The number of a durable record follows. The number is in the name,
	// because a rename is atomic and needs no data block on a full disk.
	MarkerPrefix = "log.end-"
	// File holds such a number as decimal text. Only earlier releases write it, when a store fails.
	File = "log.end"
)

// Read returns the number of the last record that is known to have been durable, or 0. If only File is
// damaged, it returns both a number and an error.
func Read(f vfs.FS, dir string) (uint64, error) {
	marked, err := readMarker(f, dir)
	if err != nil {
		return 0, err
	}
	end, err := readFile(f, dir)
	return max(marked, end), err
}

// readMarker returns the highest number of a marker, or 0 if there is none.
func readMarker(f vfs.FS, dir string) (end uint64, err error) {
	names, err := f.List(dir)
	for _, name := range names {
		number, isMarker := strings.CutPrefix(name, MarkerPrefix)
		if n, err := strconv.ParseUint(number, 10, 64); isMarker && err == nil {
			end = max(end, n)
		}
	}
	return end, err
}

func markerPath(dir string, end uint64) string {
	return vfs.Join(dir, MarkerPrefix+strconv.FormatUint(end, 10))
}

// readFile returns the number in File, or 0 if the file does not exist.
func readFile(f vfs.FS, dir string) (uint64, error) {
	b, err := vfs.ReadFile(f, vfs.Join(dir, File), 64)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	if err != nil && !errors.Is(err, vfs.ErrTooLong) { // that is damage, like any other text
		return 0, err
	}
	end, err := strconv.ParseUint(string(b), 10, 64)
	if err != nil {
		return 0, &storeerr.Error{Kind: storeerr.Damaged, Op: "read " + File, Err: err}
	}
	return end, nil
}

// Advance moves the marker to the record end. It never lowers the number, because Open may fail before it has read the whole log.
func Advance(f vfs.FS, dir string, end uint64) error {
	marked, err := readMarker(f, dir)
	if err != nil || marked >= end {
		return err
	}
	err = f.Rename(markerPath(dir, marked), markerPath(dir, end))
	if errors.Is(err, fs.ErrNotExist) { // there is none yet, or a concurrent call has moved it
		var file vfs.File
		if file, err = f.Create(markerPath(dir, end)); err == nil {
			err = file.Close()
		}
	}
	if err != nil {
		return err
	}
	return f.SyncDir(dir)
}

package directory

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path/filepath"
	"slices"

	"catena/objectd/store/internal/logend"
	"catena/objectd/vfs"
)

// Has reports whether a name exists in the directory.
func (d *Dir) Has(name string) (bool, error) {
	_, err := d.FS.Stat(d.Join(name))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// WriteFile durably replaces a small file.
func (d *Dir) WriteFile(name string, content []byte) error {
	return vfs.WriteFile(d.FS, d.Path, name, content)
}

// RemoveMarker durably removes a marker file, which may be absent.
func (d *Dir) RemoveMarker(name string) error {
	if err := d.FS.RemoveAll(d.Join(name)); err != nil {
		return err
	}
	return d.FS.SyncDir(d.Path)
}

// SetAside durably renames a file or directory to NAME.N.damaged, with the first unused N. It may be absent.
func (d *Dir) SetAside(name string) error {
	path := d.Join(name)
	dir, base := filepath.Dir(path), filepath.Base(path)
	names, err := d.FS.List(dir)
	if err != nil || !slices.Contains(names, base) {
		return err
	}
	target := base
	for n := 1; slices.Contains(names, target); n++ {
		target = fmt.Sprintf("%s.%d.damaged", base, n)
	}
	if err := d.FS.Rename(path, vfs.Join(dir, target)); err != nil {
		return err
	}
	return d.FS.SyncDir(dir)
}

// LogEnd returns the last record that is known to have been durable: see logend.Read.
func (d *Dir) LogEnd() (uint64, error) { return logend.Read(d.FS, d.Path) }

// SaveLogEnd records that the log is durable up to a record, and reports whether it has succeeded. An error does not fail the
// store, because an older marker is still true.
func (d *Dir) SaveLogEnd(end uint64) bool {
	err := logend.Advance(d.FS, d.Path, end)
	if err != nil {
		d.logger.Warn("failed to record the end of the log", slog.Any("err", err))
	}
	return err == nil
}

package rows

import (
	"errors"
	"path/filepath"
	"strings"

	"catena/objectd/vfs"
)

func isManifestMarker(name string) bool {
	return strings.HasPrefix(filepath.Base(name), "marker.manifest.")
}

// createMarker creates the file that names the current manifest. Pebble creates a manifest and its marker, and removes the old
// marker, before it syncs the directory. A crash could keep any of these changes alone. That loses the rows, which a damaged
// log cannot replace.
func createMarker(fs vfs.FS, name string) (vfs.File, error) {
	if err := fs.SyncDir(filepath.Dir(name)); err != nil {
		return nil, err
	}
	f, err := fs.Create(name)
	if err != nil {
		return nil, err
	}
	if err := fs.SyncDir(filepath.Dir(name)); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

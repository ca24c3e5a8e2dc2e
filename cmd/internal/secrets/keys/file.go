package keys

import (
	"bytes"
	"errors"
	"io/fs"
	"path/filepath"

	"catena/cmd/internal/base/dirfile"
)

// NextFileName is the name of the file with the keys of a replacement that may not be committed yet.
const NextFileName = "keys.next"

// fileKind has the version of a sealed file. Unsealed ones keep version 1, which every release reads.
func fileKind() dirfile.Kind { return dirfile.Kind{Name: "keys", Version: 2} }

func (k Keys) encode() ([]byte, error) {
	body, err := k.Marshal()
	if err != nil {
		return nil, err
	}
	kind := fileKind()
	if k.envelope == nil {
		kind.Version = 1
	}
	return dirfile.Encode(kind, body)
}

func decode(data []byte) (Keys, error) {
	_, body, err := dirfile.Decode(fileKind(), data)
	if err != nil {
		return Keys{}, err
	}
	return Unmarshal(body)
}

func readFile(fsys dirfile.FS, dir, name string) (Keys, error) {
	_, body, err := dirfile.Read(fsys, dir, name, fileKind())
	if err != nil {
		return Keys{}, err
	}
	return Unmarshal(body)
}

func writeFile(fsys dirfile.FS, dir, name string, k Keys) error {
	data, err := k.encode()
	if err != nil {
		return err
	}
	if old, err := fsys.ReadFile(filepath.Join(dir, name), dirfile.MaxSize); err == nil && bytes.Equal(old, data) {
		return fsys.SyncDir(dir) // an earlier call may have failed after its rename
	}
	return dirfile.Replace(fsys, dir, name, data, 0o600)
}

// Read reads the keys file of every DIR. It does not open sealed keys.
func Read(fsys dirfile.FS, dirs []string) []Found {
	out := make([]Found, len(dirs))
	for i, dir := range dirs {
		out[i].Dir = dir
		out[i].Keys, out[i].Err = readFile(fsys, dir, FileName)
	}
	return out
}

// IsLost reports whether the keys file of a DIR is missing or damaged.
func IsLost(fsys dirfile.FS, dir string) bool { return dirfile.IsLost(fsys, dir, FileName, fileKind()) }

// Write writes the keys file of a DIR. fsys must be as for Load.
func Write(fsys dirfile.FS, dir string, k Keys) error { return writeFile(fsys, dir, FileName, k) }

// readNext returns the newest NextFileName that supersedes k, or zero.
func readNext(fsys dirfile.FS, dirs []string, k Keys) (next Keys) {
	for _, dir := range dirs {
		if n, err := readFile(fsys, dir, NextFileName); err == nil && n.Supersedes(k) && n.Generation > next.Generation {
			next = n
		}
	}
	return next
}

// Store writes FileName and NextFileName, or removes the second if next is zero. That comes last, so a crash keeps keys that move
// from next to current.
func Store(fsys dirfile.FS, dir string, current, next Keys) error {
	if err := update(fsys, dir, current); err != nil {
		return err
	}
	if !next.IsZero() {
		return writeFile(fsys, dir, NextFileName, next)
	}
	for _, name := range []string{NextFileName, NextFileName + dirfile.TempSuffix} {
		if err := fsys.Remove(filepath.Join(dir, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

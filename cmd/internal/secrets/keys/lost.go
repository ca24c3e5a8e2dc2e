package keys

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"catena/cmd/internal/base/dirfile"
)

// This file replaces keys that no DIR has any more.

// OldFileName is the name of a replaced keys file that may have the only copy of a master key.
const OldFileName = "keys.old"

// Need reports whether the DIRs need the keys of a backup: they have no readable keys file of their cluster, or a superseded
// one. A sealed file, or one of a newer release, is not lost.
func Need(n Node, fsys dirfile.FS, dirs []string, saved Keys) bool {
	d, err := Resolve(n, n.read(fsys, dirs), Pair{}, false, nil)
	return errors.Is(err, ErrNoKeys) || err == nil && saved.Supersedes(d.Keys)
}

// NewReplacement returns keys with a new master key for an existing node. given may be zero.
func NewReplacement(n Node, given Pair) Keys {
	return Keys{Pair: cmp.Or(given, NewPair()), Counter: n.Counter(), ClusterSecret: newClusterSecret(), Edition: edition, firstAccount: n.FirstAccount}
}

// Replace writes keys to all DIRs, and keeps their previous files. One DIR is enough, because Load copies the keys to the others.
func Replace(fsys dirfile.FS, dirs []string, k Keys) error {
	var errs []error
	for _, dir := range dirs {
		if err := replaceFile(fsys, dir, k); err != nil {
			errs = append(errs, fmt.Errorf("cannot store keys in directory %s: %w", dir, err))
		}
	}
	if len(errs) < len(dirs) {
		return nil
	}
	return errors.Join(errs...)
}

// replaceFile is like Write, but first renames an existing file to OldFileName.
func replaceFile(fsys dirfile.FS, dir string, k Keys) error {
	err := fsys.Rename(filepath.Join(dir, FileName), filepath.Join(dir, OldFileName))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return Write(fsys, dir, k)
}

// update is like Write, but keeps a readable file with a master key that k lacks.
func update(fsys dirfile.FS, dir string, k Keys) error {
	old := Read(fsys, []string{dir})[0]
	if old.Err == nil && !k.HasSecretOf(old.Keys) {
		return replaceFile(fsys, dir, k)
	}
	return Write(fsys, dir, k)
}

// noKeysError returns ErrNoKeys with the reason for each DIR.
func noKeysError(found []Found) error {
	errs := []error{ErrNoKeys}
	for _, f := range found {
		errs = append(errs, f.Err)
	}
	return errors.Join(errs...)
}

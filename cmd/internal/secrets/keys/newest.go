package keys

import (
	"errors"
	"fmt"
	"path/filepath"

	"catena/cmd/internal/base/dirfile"
)

// ReadNewest returns the newest keys in the data directories. They may be locked.
func ReadNewest(dirs []string) (Keys, error) {
	found := Read(dirfile.OS{}, dirs)
	d, err := Resolve(Node{}, found, Pair{}, false, nil)
	if err == nil {
		return d.Keys, nil
	}
	if !errors.Is(err, ErrNoKeys) {
		return Keys{}, err
	}
	var errs []error
	for _, f := range found {
		errs = append(errs, fmt.Errorf("no keys in %s: %w", filepath.Join(f.Dir, FileName), f.Err))
	}
	return Keys{}, errors.Join(errs...)
}

const MasterKeyLoss = "all sessions and access keys stop working, except for the admin credentials; objects that were encrypted without an outside KMS root key become unreadable; " +
	"buckets, other objects, accounts, users and policies remain"

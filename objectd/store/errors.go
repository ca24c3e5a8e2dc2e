package store

import (
	"errors"
	"io"
	"io/fs"
	"path/filepath"

	"github.com/cockroachdb/pebble/v2"

	"catena/objectd/store/internal/storeerr"
	"catena/objectd/vfs"
)

// Kind classifies an error. Test for it with errors.Is, as in errors.Is(err, ErrGone).
type Kind = storeerr.Kind

// Error is the error type of the store.
type Error = storeerr.Error

// The kinds of error.
const (
	// ErrFailed means that a write or sync failed earlier. The store is unusable.
	ErrFailed = storeerr.Failed
	// ErrClosed means that the store is closed or closing.
	ErrClosed = storeerr.Closed
	// ErrFull means that there is no space for creates. Deletes still work.
	ErrFull = storeerr.Full
	// ErrGone means that the replica, chunk or row does not exist.
	ErrGone = storeerr.Gone
	// ErrDamaged means that data on disk is missing or does not match its checksum.
	ErrDamaged = storeerr.Damaged
	// ErrIdentity means that the directory belongs to another store or has no identity.
	ErrIdentity = storeerr.Identity
	// ErrLocked means that another process, or another Store, has the directory open.
	ErrLocked = storeerr.Locked
	// ErrInvalid means that an argument is invalid.
	ErrInvalid = storeerr.Invalid
	// ErrTooNew means that a file was written by a newer, incompatible version.
	ErrTooNew = storeerr.TooNew
)

// IsDamage reports whether an error means that data on disk is damaged. This includes damage that
// Pebble found in the rows of a running store, which then fails with ErrFailed.
func IsDamage(err error) bool { return errors.Is(err, ErrDamaged) || IsRebuilt(err) }

// IsRepairable reports whether a store failed because its files are damaged or lost, and not because a write or sync failed.
// Rebuild repairs or salvages such a store.
func IsRepairable(err error) bool { return IsDamage(err) || IsRemoved(err) || IsTruncated(err) }

// IsRebuilt reports whether the next start repairs what caused the error: it rebuilds damaged or missing rows.
func IsRebuilt(err error) bool { return areRowsDamaged(err) || areRowsMissing(err) }

// areRowsDamaged reports whether Pebble found damage. It returns io.EOF for a table that was cut short.
func areRowsDamaged(err error) bool {
	return pebble.IsCorruptionError(err) || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
}

// areRowsMissing reports whether a file of the rows does not exist, although the store's directory does.
func areRowsMissing(err error) bool {
	var e *fs.PathError
	return errors.As(err, &e) && errors.Is(e, fs.ErrNotExist) && !errors.Is(err, vfs.ErrMoved) &&
		(filepath.Base(e.Path) == rowsDir || filepath.Base(filepath.Dir(e.Path)) == rowsDir)
}

package remote

import (
	"context"
	"errors"

	"catena/cmd/internal/replicate/writer"
)

var (
	// ErrNoWriterRecord means that a target works, but does not keep or reveal the record of its writer.
	ErrNoWriterRecord = errors.New("the target keeps no record of its writer")
	// ErrWriterRecordChanged means that somebody else has replaced a record since it was read.
	ErrWriterRecordChanged = errors.New("the record has changed meanwhile")
)

// WriterRecords reads and writes a target's writer records, which name the site that writes to it. Package writer explains them.
type WriterRecords interface {
	// ReadWriter returns the record of a prefix. One that is missing or damaged is no error.
	ReadWriter(ctx context.Context, prefix string) (writer.Record, error)
	// WriteWriter replaces a record that ReadWriter has returned. Not each target can tell that it has changed since.
	WriteWriter(ctx context.Context, old, next writer.Record) error
}

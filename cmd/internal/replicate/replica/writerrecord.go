package replica

import (
	"context"
	"errors"
	"fmt"

	"catena/cmd/internal/copying/imports"
	"catena/cmd/internal/replicate/remote"
	"catena/cmd/internal/replicate/writer"
	"catena/s3api/s3err"
)

// CodeOtherWriter is the error code of OpSetWriter for a record that has changed.
const CodeOtherWriter = "ReplicaOtherWriter"

// ReadWriter implements remote.WriterRecords. A replica has one record for all prefixes.
func (p *peer) ReadWriter(ctx context.Context, _ string) (writer.Record, error) {
	reply, err := p.client.Call(ctx, OpWriter, Call{Bucket: Bucket{Name: p.bucket}})
	return reply.Writer, classifyRecordError(err)
}

// WriteWriter implements remote.WriterRecords.
func (p *peer) WriteWriter(ctx context.Context, old, next writer.Record) error {
	_, err := p.client.Call(ctx, OpSetWriter, Call{Bucket: Bucket{Name: p.bucket}, Version: old.Token, Writer: next})
	return classifyRecordError(err)
}

func classifyRecordError(err error) error {
	switch code := imports.CodeOf(err); {
	case code == CodeOtherWriter:
		return remote.ErrWriterRecordChanged
	case code == string(s3err.NotImplemented):
		return fmt.Errorf("%w: it needs a newer release, or `catena upgrade`", remote.ErrNoWriterRecord)
	case errors.Is(err, imports.ErrFull):
		return fmt.Errorf("%w: %w", remote.ErrNoWriterRecord, err)
	}
	return classify(err)
}

package migrate

import (
	"context"
	"crypto/md5"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync/atomic"

	"catena/cmd/internal/copying/imports"
	"catena/cmd/internal/copying/plan"
	"catena/cmd/internal/copying/protocol"
	"catena/cmd/internal/copying/s3client"
	"catena/cmd/internal/copying/transfer"
	"catena/cmd/internal/manage/adminapi"
	"catena/s3api/checksum"
)

// mismatchAttempts is how often a version is read before its bytes count as wrong.
const mismatchAttempts = 3

// versionCopy is the copying of one version.
type versionCopy struct {
	*pass
	v plan.Version
	// opened is the whole body of a version without parts, until an attempt uses it.
	opened *s3client.Body
	read   atomic.Int64
}

// copyVersion imports a listed version without its ACL, and returns it with its details. here is its outdated copy, or nil.
func (p *pass) copyVersion(ctx context.Context, v plan.Version, here *plan.Version) (_ plan.Version, err error) {
	t := &versionCopy{pass: p, v: v}
	defer t.close()
	switch {
	case v.Marker:
	case v.PartCount() == 0 && v.Size <= imports.MaxBody:
		t.v, t.opened, err = p.src.Get(ctx, v, p.thorough)
	default:
		t.v, err = p.src.Stat(ctx, v, p.thorough)
	}
	// An import neither replaces a locked version, nor one that looks the same.
	if err == nil && here != nil && (here.Hold || here.LockMode != "" || here.ETag == t.v.ETag && here.Modified.Equal(v.Modified)) {
		err = p.destination().Remove(ctx, v.Key, v.ID)
	}
	if err == nil {
		err = t.importVerified(ctx)
	}
	if err == nil {
		p.update(func() { p.copied.Add(countOf(v)) })
	}
	return t.v, err
}

func (t *versionCopy) close() {
	t.pending.Add(-t.read.Load())
	if t.opened != nil {
		t.opened.Close()
	}
}

// importVerified has Catena check the bytes against all that the source says about them.
func (t *versionCopy) importVerified(ctx context.Context) error {
	parts, err := t.src.Parts(ctx, t.v)
	if err != nil {
		return err
	}
	if len(parts) != t.v.PartCount() {
		t.e.note("bucket " + t.name + ": the source does not reveal the parts of some objects; they keep their ETags, and have one part here")
	}
	v := protocol.FromPlan(t.v)
	v.PartCount = len(parts)
	digits, _, isMultipart := strings.Cut(v.ETag, "-")
	sum, err := hex.DecodeString(digits)
	v.VerifyETag = err == nil && len(sum) == md5.Size && isMultipart == (len(parts) > 0) && !t.e.IgnoreETags
	if v.Encryption != "" {
		t.e.note(t.e.Carrier.EncryptionNotes(t.name)...)
	}
	if v.Encryption == "aws:kms" {
		v.VerifyETag, v.KMSContext = false, t.e.Carrier.KMSContext()
		if v.KMSKey, err = t.e.Carrier.EnsureKey(ctx, t.v.KMSKey); err != nil {
			if _, ok := errors.AsType[*adminapi.Refusal](err); ok {
				err = s3client.Unmovable(err.Error())
			}
			return fmt.Errorf("create its key: %w", err)
		}
	}
	guessesType := !v.Checksum.IsZero() && v.Checksum.Type == checksum.Unset
	for attempt := 1; ; attempt++ {
		if a := v.Checksum.Algorithm; guessesType {
			v.Checksum.Type, v.Checksum.Parts = checksum.FullObject, 0
			if a.Allows(checksum.Composite) && (attempt != 2 || !a.Allows(checksum.FullObject)) {
				v.Checksum.Type, v.Checksum.Parts = checksum.Composite, t.v.PartCount()
			}
		}
		switch err := t.destination().Import(ctx, v, parts, t.open); {
		case !errors.Is(err, imports.ErrMismatch):
			return err
		case attempt == mismatchAttempts:
			return fmt.Errorf("its bytes do not match its ETag or checksum: %w", err)
		}
	}
}

// open implements transfer.OpenRange.
func (t *versionCopy) open(ctx context.Context, offset, size int64) (io.ReadCloser, error) {
	body := t.opened
	if body == nil {
		return countedBody{t, t.src.Range(ctx, t.v, offset, size)}, nil
	}
	t.opened = nil
	return countedBody{t, body}, nil
}

// destination returns the bucket here. The parts of a version use its own slot, and all others that are free.
func (b *bucket) destination() transfer.Destination {
	return transfer.Destination{Sender: transfer.Sender{Shared: b.e.slots}, Write: b.write}
}

// readError marks an error as the source's, although a write returns it.
type readError struct{ error }

func (e readError) Unwrap() error { return e.error }

// countedBody adds its bytes to the progress.
type countedBody struct {
	t *versionCopy
	*s3client.Body
}

func (c countedBody) Read(p []byte) (int, error) {
	n, err := c.Body.Read(p)
	c.t.read.Add(int64(n))
	c.t.pending.Add(int64(n))
	c.t.transferred.Add(int64(n))
	if err != nil && err != io.EOF {
		err = readError{err}
	}
	return n, err
}

package stopped

import (
	"context"
	"errors"
	"io"
	"iter"
	"slices"
	"time"

	"catena/chain/tablet"
	"catena/s3api/checksum"
	"catena/s3api/objects"
)

// Cause is why a version cannot be read.
type Cause string

// The causes.
const (
	// DataAbsent means that the bytes are in other directories, if anywhere.
	DataAbsent Cause = "absent"
	// DataDamaged means that all copies in these directories are damaged.
	DataDamaged Cause = "damaged"
	// NoKey means that a named key is lost or disabled, or that its KMS root key is missing.
	NoKey Cause = "no_kms_key"
	// NoCustomerKey means that no key in Config.CustomerKeys fits.
	NoCustomerKey Cause = "no_customer_key"
)

// ReadError is the error of a version that cannot be read.
type ReadError struct {
	Cause  Cause
	Detail string
}

func (e *ReadError) Error() string { return e.Detail }

// Sink takes the bytes of a version.
type Sink interface {
	io.Writer
	// Reset discards what was written.
	Reset() error
}

// sinkError marks an error of a Sink.
type sinkError struct{ error }

// Describe returns the metadata of a version. If that fails, it returns only what the listing has.
func (s *Set) Describe(ctx context.Context, v *Version) objects.Info {
	a := attempt{v, v.source}
	info, err := s.backend.Head(a.context(ctx), a.bucketName(), v.Key, v.Row.VersionID)
	if err != nil {
		return objects.Info{VersionID: v.Row.VersionID, Size: v.Row.Size, ETag: v.Row.ETag, Modified: time.UnixMilli(v.Row.Modified).UTC()}
	}
	return info
}

// Copy writes the bytes of a version to a sink. It verifies the checksum of each block, and that of the object, which it returns.
// That is zero if the object has none. Errors are a *ReadError, unless they come from the sink or the context.
func (s *Set) Copy(ctx context.Context, v *Version, to Sink) (checksum.Value, error) {
	var first error
	// Another replica helps if the bytes are in the rows, or if it is from before or after a conversion.
	var lacksChunks []uint64
	for _, r := range v.replicas() {
		a := attempt{v, r}
		row := a.row()
		if row == nil || slices.Contains(lacksChunks, row.LayoutGen) {
			continue
		}
		sum, err := s.copyFrom(a.context(ctx), a, to)
		if failed, ok := errors.AsType[sinkError](err); ok {
			return sum, failed.error
		}
		if err == nil || ctx.Err() != nil {
			return sum, ctx.Err()
		}
		if _, ok := errors.AsType[*chunkError](err); ok {
			lacksChunks = append(lacksChunks, row.LayoutGen)
		}
		if first == nil {
			first = err
		}
	}
	return checksum.Value{}, explain(first)
}

// replicas returns the replicas that may have the version, first the one that has listed it.
func (v *Version) replicas() []*replica {
	others := slices.DeleteFunc(v.span.replicas(), func(r *replica) bool { return r == v.source })
	return append([]*replica{v.source}, others...)
}

func (sp *span) replicas() []*replica { return slices.Concat(sp.complete, sp.partial, sp.givenUp) }

// row returns the replica's row of the version, or nil.
func (a attempt) row() *tablet.Object {
	v := a.version
	if a.replica == v.source {
		return v.Row
	}
	res, _ := a.query(v.query(false))
	if res.Object == nil || !v.is(&res.Object.Object) { // also after an error
		return nil
	}
	return &res.Object.Object
}

func (s *Set) copyFrom(ctx context.Context, a attempt, to Sink) (checksum.Value, error) {
	o, err := s.get(ctx, a)
	if err != nil {
		return checksum.Value{}, err
	}
	defer o.Close()
	check, err := newVerifier(ctx, o)
	if err != nil {
		return checksum.Value{}, err
	}
	body, err := o.Range(ctx, 0, o.Info().Size)
	if err != nil {
		return checksum.Value{}, err
	}
	defer body.Close()
	if err := to.Reset(); err != nil {
		return checksum.Value{}, sinkError{err}
	}
	for piece, err := range pieces(body) {
		if err != nil {
			return checksum.Value{}, err
		}
		check.write(piece)
		if _, err := to.Write(piece); err != nil {
			return checksum.Value{}, sinkError{err}
		}
	}
	return check.finish()
}

// get opens a version, with the customer's key that fits.
func (s *Set) get(ctx context.Context, a attempt) (objects.Object, error) {
	v := a.version
	if e := v.Row.Meta.Envelope; e != nil && objects.EncryptionMode(e.Mode) == objects.SSEC {
		for i := range s.cfg.CustomerKeys {
			o, err := s.backend.Get(objects.WithCustomerKey(ctx, &s.cfg.CustomerKeys[i]), a.bucketName(), v.Key, v.Row.VersionID)
			if objects.KindOf(err) != objects.KindWrongKey {
				return o, err
			}
		}
	}
	return s.backend.Get(ctx, a.bucketName(), v.Key, v.Row.VersionID)
}

// pieces returns the bytes of a body, without a copy if it offers that. Each piece is valid until the next.
func pieces(body io.Reader) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		stream, ok := body.(interface{ Next() ([]byte, error) })
		if !ok { // a body that is stored in its row
			yield(io.ReadAll(body))
			return
		}
		for {
			b, err := stream.Next()
			if err == io.EOF || !yield(b, err) {
				return
			}
		}
	}
}

// explain converts an error of the backend.
func explain(err error) *ReadError {
	if e, ok := errors.AsType[*chunkError](err); ok {
		if e.damage == nil {
			return &ReadError{DataAbsent, e.Error()}
		}
		return &ReadError{DataDamaged, e.Error()}
	}
	e, ok := errors.AsType[*objects.Error](err)
	switch {
	case !ok:
		return &ReadError{DataDamaged, err.Error()}
	case errors.Is(err, errNoSystemTablet):
		return &ReadError{NoKey, errNoSystemTablet.Error()}
	case e.Kind == objects.KindKeyRequired:
		return &ReadError{NoCustomerKey, "it is encrypted with a client's key (SSE-C), and no given key fits"}
	case e.Kind == objects.KindKeyUnavailable, e.Kind == objects.KindKeyDisabled, e.Kind == objects.KindKeyNotFound:
		return &ReadError{NoKey, e.Detail}
	case e.Cause != nil:
		return &ReadError{DataDamaged, e.Cause.Error()}
	}
	return &ReadError{DataDamaged, "its rows are incomplete"}
}

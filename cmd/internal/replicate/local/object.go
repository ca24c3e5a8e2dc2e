package local

import (
	"context"
	"crypto/md5"
	"fmt"
	"io"
	"sync"

	"catena/cmd/internal/copying/plan"
	"catena/cmd/internal/copying/protocol"
	"catena/s3api/objects"
)

var errCustomerKey = fmt.Errorf("%w: it is encrypted with a key that only its client has (SSE-C)", ErrUnreadable)

// Object is a version that is open for reading. Its bytes stay readable even if it is replaced meanwhile.
type Object struct {
	protocol.Version
	bucket Bucket
	opened objects.Object
	// turn is a lock that is held while opened has a reader.
	turn chan struct{}
}

// Open opens a listed version. If a later write has taken over the id "null", it opens that one. The caller must close it.
func (b Bucket) Open(ctx context.Context, listed plan.Version) (*Object, error) {
	opened, err := b.Backend.Get(ctx, b.Name, listed.Key, listed.ID)
	if err != nil {
		return nil, Error{err}
	}
	info := opened.Info()
	o := &Object{Version: protocol.VersionOf(&info, false), bucket: b, opened: opened, turn: make(chan struct{}, 1)}
	o.KMSContext = info.Meta.Encryption.Context
	switch {
	case info.Meta.Encryption.Mode == objects.SSEC:
		err = Error{errCustomerKey}
	case o.ETag != listed.ETag || !o.Modified.Equal(listed.Modified):
		_, err = b.Describe(ctx) // the name may belong to another bucket by now
	}
	if err != nil {
		o.Close()
		return nil, err
	}
	return o, nil
}

// Close closes the version.
func (o *Object) Close() { _ = o.opened.Close() } // it was only read

// Parts returns the parts that clients see, or nil. It must precede Range.
func (o *Object) Parts(ctx context.Context) ([]plan.Part, error) {
	if o.PartCount == 0 {
		return nil, nil
	}
	all, err := o.opened.Parts(ctx)
	if err != nil {
		return nil, Error{err}
	}
	var parts []plan.Part
	for p := range all {
		parts = append(parts, plan.Part{Number: p.Number, Size: p.Size})
	}
	return parts, nil
}

// Range returns some of the bytes. It is safe for concurrent use, and so is the reader, which the caller must close.
func (o *Object) Range(ctx context.Context, offset, size int64) (io.ReadCloser, error) {
	opened, finish, err := o.acquire(ctx)
	if err != nil {
		return nil, err
	}
	body, err := opened.Range(ctx, offset, size)
	if err != nil {
		finish()
		return nil, Error{err}
	}
	return &reader{body: body, finish: finish}, nil
}

// MD5 reads some of the bytes, and returns their digest.
func (o *Object) MD5(ctx context.Context, offset, size int64) ([]byte, error) {
	body, err := o.Range(ctx, offset, size)
	if err != nil {
		return nil, err
	}
	defer body.Close()
	hash := md5.New()
	_, err = io.CopyBuffer(hash, body, make([]byte, min(size+1, 64<<10)))
	return hash.Sum(nil), err
}

// acquire returns the version for one reader. Further readers open it again, or take turns once it has been replaced.
func (o *Object) acquire(ctx context.Context) (_ objects.Object, finish func(), _ error) {
	endTurn := func() { <-o.turn }
	select {
	case o.turn <- struct{}{}:
		return o.opened, endTurn, nil
	default:
	}
	if again, err := o.bucket.Backend.Get(ctx, o.bucket.Name, o.Key, o.ID); err == nil {
		finish := func() { _ = again.Close() } // it was only read
		if info := again.Info(); info.ETag == o.ETag && info.Modified.Equal(o.Modified) {
			return again, finish, nil
		}
		finish()
	}
	select {
	case o.turn <- struct{}{}:
		return o.opened, endTurn, nil
	case <-ctx.Done():
		return nil, nil, context.Cause(ctx)
	}
}

// reader has a lock because an HTTP transport may close a body while it reads it.
type reader struct {
	mu sync.Mutex
	// body is nil once it is closed.
	body   io.ReadCloser
	finish func()
}

func (r *reader) Read(p []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.body == nil {
		return 0, io.ErrClosedPipe
	}
	n, err := r.body.Read(p)
	if err != nil && err != io.EOF {
		err = Error{err}
	}
	return n, err
}

func (r *reader) Close() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.body == nil {
		return nil
	}
	defer r.finish()
	body := r.body
	r.body = nil
	return body.Close()
}

package s3client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"catena/chain/transport/retry"
	"catena/cmd/internal/copying/plan"
)

// Body is the content of a version, or a range of it. It returns io.EOF only after the last byte.
type Body struct {
	ctx         context.Context
	b           *Bucket
	v           plan.Version
	offset, end int64
	// stream is nil until it is needed, and after it has broken.
	stream io.ReadCloser
}

// Range returns a range of a version that Stat has returned. The first read sends the request.
func (b *Bucket) Range(ctx context.Context, v plan.Version, offset, size int64) *Body {
	return &Body{ctx: ctx, b: b, v: v, offset: offset, end: offset + size}
}

func (r *Body) Read(p []byte) (n int, err error) {
	if r.offset == r.end {
		return 0, io.EOF
	}
	c := r.b.c
	p = p[:min(int64(c.limiter.Step(len(p))), r.end-r.offset)]
	err = retry.Do(r.ctx, c.RetryFor, mayResume, func() error {
		if err := r.resume(); err != nil {
			return err
		}
		if n, err = r.stream.Read(p); err != nil {
			r.Close()
		}
		if err != nil && n == 0 {
			return fmt.Errorf("the body breaks off after %d bytes: %v", r.offset, err) // it must not pass for io.EOF
		}
		return nil
	})
	r.offset += int64(n)
	if err == nil {
		err = c.limiter.Wait(r.ctx, n)
	}
	return n, err
}

func mayResume(err error) bool {
	_, isUnmovable := errors.AsType[Unmovable](err)
	return !isUnmovable && !errors.Is(err, ErrChanged) && IsTemporary(err)
}

// resume requests the rest of a broken stream. It checks the ETag itself, since not all servers honour If-Match.
func (r *Body) resume() error {
	if r.stream != nil {
		return nil
	}
	req := r.b.request(r.v)
	req.Header.Set("Range", fmt.Sprintf("bytes=%d-%d", r.offset, r.end-1))
	if r.v.Details != nil && r.v.Headers["content-encoding"] != "" { // see openStored
		req.Header.Set("Accept-Encoding", r.v.Headers["content-encoding"])
	}
	res, err := r.b.c.Send(r.ctx, req)
	if err != nil {
		return r.b.explain(r.v, err)
	}
	r.stream = res.Body
	switch {
	case etagOf(res) != r.v.ETag:
		err = ErrChanged
	case res.StatusCode == http.StatusOK:
		_, err = io.CopyN(io.Discard, res.Body, r.offset)
	case !strings.HasPrefix(res.Header.Get("Content-Range"), fmt.Sprintf("bytes %d-", r.offset)):
		err = errors.New("the response has another range")
	}
	if err != nil {
		r.Close()
		return fmt.Errorf("resume the body: %w", err)
	}
	return nil
}

// Close releases the connection. It never fails.
func (r *Body) Close() error {
	if r.stream != nil {
		_ = r.stream.Close() // it was only read
		r.stream = nil
	}
	return nil
}

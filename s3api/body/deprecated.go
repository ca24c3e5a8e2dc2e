package body

import (
	"io"

	"catena/s3api/s3err"
)

// Empty returns the reader of a request without a body.
//
// Deprecated: use Bytes(nil).
func Empty() *Reader { return Bytes(nil) }

// IsEmpty reports whether the request announces no body.
//
// Deprecated: use Length.
func (r *Reader) IsEmpty() bool { return r.Length() == 0 }

// ReadAll reads and verifies a body of at most max bytes.
//
// Deprecated: use Read and Finish.
func (r *Reader) ReadAll(max int64) ([]byte, error) {
	if r.Length() > max {
		return nil, s3err.New(s3err.MaxMessageLengthExceeded)
	}
	b, err := io.ReadAll(io.LimitReader(r, max+1))
	if err != nil {
		return nil, err
	}
	if int64(len(b)) > max {
		r.err = s3err.New(s3err.MaxMessageLengthExceeded)
		return nil, r.err
	}
	_, err = r.Finish()
	return b, err
}

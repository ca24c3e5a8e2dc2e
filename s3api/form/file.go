package form

import (
	"bufio"
	"io"
	"math"
	"strconv"
	"strings"

	"catena/s3api/s3err"
)

const (
	// readSize is how much of a file is read from the body at once. Package multipart reads only 4 KiB.
	readSize = 64 << 10
	// maxOverhead is more than the size of any valid body without the content of its file.
	maxOverhead = 3 * maxFieldBytes
)

// Range holds the minimum and maximum size of a file.
type Range struct{ Min, Max int64 }

func (r Range) tooLarge() error {
	return s3err.New(s3err.EntityTooLarge).With("MaxSizeAllowed", strconv.FormatInt(r.Max, 10))
}

// Open returns the content of the file. The reader returns io.EOF only if the size is allowed and the form is complete.
// bodyLength is the length of the whole body, or negative if it is unknown.
func (f *Form) Open(allowed Range, bodyLength int64) (io.Reader, error) {
	if bodyLength-maxOverhead > allowed.Max {
		return nil, allowed.tooLarge()
	}
	if bodyLength < 0 || bodyLength > readSize {
		f.source.r = bufio.NewReaderSize(f.source.r, readSize)
	}
	f.source.left = math.MaxInt64
	return &file{form: f, allowed: allowed}, nil
}

type file struct {
	form    *Form
	allowed Range
	size    int64
	err     error
}

// Read implements io.Reader. It fills p, because each call costs its caller much more than a byte does.
func (r *file) Read(p []byte) (n int, _ error) {
	for n < len(p) && r.err == nil {
		m, err := r.form.file.Read(p[n:])
		n += m
		switch r.size += int64(m); {
		case r.size > r.allowed.Max:
			n, r.err = 0, r.allowed.tooLarge()
		case err == io.EOF:
			r.err = r.finish()
		case err != nil:
			r.err = r.form.source.failure()
		}
	}
	return n, r.err
}

// finish skips the fields after the file, such as a submit button. It returns io.EOF if the file is acceptable.
func (r *file) finish() error {
	if r.size < r.allowed.Min {
		return s3err.New(s3err.EntityTooSmall).
			With("ProposedSize", strconv.FormatInt(r.size, 10)).With("MinSizeAllowed", strconv.FormatInt(r.allowed.Min, 10))
	}
	src := r.form.source
	src.left = maxFieldBytes
	for {
		part, err := r.form.parts.NextRawPart()
		if err == io.EOF {
			break
		}
		if err != nil {
			return src.failure()
		}
		if strings.EqualFold(part.FormName(), "file") {
			return notOneFile()
		}
	}
	if _, err := io.Copy(io.Discard, src); err != nil {
		return err
	}
	return io.EOF
}

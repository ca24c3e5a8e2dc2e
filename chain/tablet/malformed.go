package tablet

import (
	"bytes"
	"cmp"
	"errors"

	"catena/chain/codec"
)

// RowError is the error of a query that met a row which cannot be decoded, or which contradicts its manifest. The row's
// checksum is valid, so other replicas usually have the same bytes.
type RowError struct {
	Row []byte
	Err error
}

// Error implements error.
func (e *RowError) Error() string { return e.Err.Error() }

// Unwrap returns the error of the decoder.
func (e *RowError) Unwrap() error { return e.Err }

// checkRow decodes a row completely.
func checkRow(row, value []byte) error {
	k, err := parseRowKey(row)
	if err != nil {
		return err
	}
	switch k.kind {
	case kindBucket:
		_, err = decBucketRow(value)
	case kindUsage:
		_, err = decUsageRow(value)
	case kindRecord:
		_, err = decRecord(value)
	case kindCurrent, kindVersion:
		_, err = decObject(value)
	case kindLookup:
		_, err = decLookup(value)
	case kindUpload:
		_, err = decUpload(value)
	case kindPart:
		_, err = decPart(value)
	case kindManifest:
		_, err = decManifest(value)
	case kindRelease:
		_, err = decRelease(value)
	case kindSetting:
		_, err = decSetting(value)
	}
	return err
}

// locate turns the error of a decoder into a RowError. Decoders get only values, and many skip what they do not need. So it repeats
// the query with a check of each row, which costs nothing while all rows are intact.
func locate(err error, q *Query, v View, r Reader) error {
	if _, ok := errors.AsType[*codec.Error](err); !ok {
		return err
	}
	v.Stop = nil
	_, located := run(q, v, checkingReader{r})
	return cmp.Or(located, err)
}

// checkingReader returns a RowError for the first malformed row that it reads.
type checkingReader struct{ Reader }

func (checkingReader) check(row, value []byte) error {
	if err := checkRow(row, value); err != nil {
		return &RowError{bytes.Clone(row), err}
	}
	return nil
}

// Get implements Reader.
func (r checkingReader) Get(row []byte) (value []byte, ok bool, err error) {
	if value, ok, err = r.Reader.Get(row); ok && err == nil {
		err = r.check(row, value)
	}
	return value, ok, err
}

// Scan implements Reader.
func (r checkingReader) Scan(from, to []byte, fn func(row, value []byte) bool) error {
	var bad error
	err := r.Reader.Scan(from, to, func(row, value []byte) bool {
		bad = r.check(row, value)
		return bad == nil && fn(row, value)
	})
	return cmp.Or(bad, err)
}

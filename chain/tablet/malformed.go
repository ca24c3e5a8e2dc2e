package tablet

import (
	"bytes"
	"cmp"
	"errors"

	"catena/chain"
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
	case kindCurrent, kindVersion, kindKept:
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
	case kindBacklog:
		_, err = decBacklogRow(value)
	}
	if k.kind.isChange() {
		_, err = decChange(value)
	}
	return err
}

// checkSize checks that a layout has the bytes of its row, as far as the row shows. Chunks that a row omits are removed, so a
// row that was cut or misread must not pass for a valid one.
func (l *Layout) checkSize(what string, size int64) error {
	if l.Kind != LayoutEmpty && l.Kind != LayoutExtents {
		return nil
	}
	return checkTotal(what, totalLength(l.Extents), l.StoredSize(size))
}

func checkTotal(what string, total, size int64) error {
	if total != size {
		return codec.Errorf(what, "locates %d of %d bytes", total, size)
	}
	return nil
}

func totalLength(extents []Extent) (n int64) {
	for i := range extents {
		n += int64(extents[i].Length)
	}
	return n
}

// checkManifest checks that the manifest of a LayoutManifest has the bytes of the row with that layout. It accepts a missing one.
func checkManifest(rows rowSource, bucket chain.BucketID, key string, l *Layout, size int64) error {
	if l.Kind != LayoutManifest || size == unknownSize {
		return nil
	}
	if m := load(rows, manifestKey(bucket, key, l.Blob), decManifest); m != nil {
		return checkTotal(manifestRow, totalLength(m.Extents), l.StoredSize(size))
	}
	return nil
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

package store

import (
	"errors"
	"slices"

	"github.com/cockroachdb/pebble/v2"
)

// OrderedReader is a Reader for many lookups of ascending keys. Reader.Get searches each level of Pebble from its root. This
// one continues in the blocks of the previous lookup. Keys in any other order are only slower.
type OrderedReader struct {
	*Reader
	it *pebble.Iterator
}

// WithOrdered calls fn with an OrderedReader on the same snapshot. It is valid until fn returns.
func (r *Reader) WithOrdered(fn func(OrderedReader) error) error {
	it, err := r.snap.NewIter(nil)
	if err != nil {
		return r.s.status.readError("get", r.key, err)
	}
	err = fn(OrderedReader{r, it})
	return errors.Join(err, it.Close())
}

// Get implements tablet.Reader.
func (r OrderedReader) Get(key []byte) (value []byte, ok bool, err error) {
	r.buf = r.share.appendRowKey(r.buf[:0], r.key, key)
	var h rowHead
	if ok = r.it.SeekPrefixGE(r.buf); ok { // a key is its own prefix
		h, value, err = parseRowHead(r.it.Value())
	}
	if err = errors.Join(r.s.Failed(), r.it.Error(), err); err != nil {
		return nil, false, r.s.status.readError("get", r.key, err)
	}
	if h.tag != tagValue {
		return nil, ok, nil
	}
	return slices.Clone(value), ok, nil
}

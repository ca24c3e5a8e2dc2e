package rows

import (
	"errors"

	"github.com/cockroachdb/pebble/v2"
)

// withAllFilters is shared, to save an allocation for each lookup. Pebble copies the options.
var withAllFilters = &pebble.IterOptions{UseL6Filters: true}

// GetUnlikely calls read with the value of a key that is probably absent, if the key exists. read must not retain the value.
//
// Pebble's Get ignores the Bloom filters of the last level, which has most rows. It would read a block there, and on a full
// hard disk that is a seek for each absent key.
func GetUnlikely(r pebble.Reader, key []byte, read func(value []byte) error) error {
	it, err := r.NewIter(withAllFilters)
	if err != nil {
		return err
	}
	found := it.SeekPrefixGE(key) // the prefix is the whole key
	if found {
		err = read(it.Value())
	}
	return errors.Join(err, it.Close())
}

package tablet

// Reader reads the committed rows of one replica at one applied position. The driver implements it
// on its store. The rows must not change while the Reader is in use.
type Reader interface {
	// Get returns the value of a row; ok is false if there is none. The caller must not modify the value.
	// The value of a body row is empty.
	Get(key []byte) (value []byte, ok bool, err error)
	// Scan calls fn for each row in [from, to), in order, until fn returns false. key and value are
	// valid only during the call. If to is nil, the scan continues to the last row. The values of
	// body rows are empty.
	Scan(from, to []byte, fn func(key, value []byte) bool) error
	// Payload returns the verified bytes of a body row.
	Payload(key []byte) (bytes []byte, ok bool, err error)
}

// Put is a row that an entry writes.
type Put struct {
	Key, Value []byte
	// Payload marks the entry's body row, whose value is the entry's payload. There is at most one.
	Payload bool
}

// Rows is the change that an entry makes to a replica's rows. Puts are applied before deletes.
type Rows struct {
	Puts    []Put
	Deletes [][]byte
	// Objects and Bytes are the changes in the bucket's object count and size, for quotas and
	// statistics.
	Objects, Bytes int64
}

package tablet

import (
	"slices"

	"catena/chain/codec"
)

// maxEntryRows limits the rows of an entry. DeleteMany creates at most six per key and one for each subscriber. ReleaseDone
// creates two per part.
const maxEntryRows = 8 * MaxDeleteKeys

// maxBody limits the size of an entry's body, which contains the rows without the inline payload.
const maxBody = 8 << 20

// fullEntry is the size at which a DeleteMany takes no more keys. One key adds less than the rest of maxBody. Without versions,
// MaxDeleteKeys never reach this size.
const fullEntry = maxBody / 2

// fullEntryRows is the same for the number of rows. It leaves room for one more key, and for the backlog, usage and op rows.
const fullEntryRows = maxEntryRows - 4*MaxSubscribers

// encodeRows encodes an entry's body. It has the incompatible flags of its rows, so that a replica need not decode it to see them.
func encodeRows(r *Rows) []byte {
	e := newValue()
	e.B = slices.Grow(e.B, r.sizeHint())
	e.require(r.incompatibleFlags())
	for i := range r.Puts {
		p := &r.Puts[i]
		e.msg(1, func(e *enc) {
			e.Bytes(1, p.Key)
			e.Bytes(2, p.Value)
			e.Bool(3, p.Payload)
		})
	}
	for _, d := range r.Deletes {
		e.Bytes(2, d)
	}
	// Field 3 is reserved for ranges to delete. It will require an incompatible flag.
	e.Sint(4, r.Objects)
	e.Sint(5, r.Bytes)
	return e.value()
}

// sizeHint estimates the encoded size of r.
func (r *Rows) sizeHint() int {
	const framing = 12
	size := framing
	for i := range r.Puts {
		size += framing + len(r.Puts[i].Key) + len(r.Puts[i].Value)
	}
	for _, d := range r.Deletes {
		size += framing + len(d)
	}
	return size
}

// typicalRows is the number of rows that the PUT of a small object writes: body, object, usage and op.
const typicalRows = 4

func decPut(p *Put, f codec.Field) error {
	switch f.Num {
	case 1:
		return f.Raw(&p.Key, maxText)
	case 2:
		return f.Raw(&p.Value, MaxValue)
	case 3:
		return f.Bool(&p.Payload)
	}
	return nil
}

// DecodeRows decodes the changes that an entry makes to the rows. The slices alias body. An error
// means damage or an unknown format, and stops the replica. DecodeRows checks every key and the
// header of every value, so that the replica stops before it applies a row that it cannot read
// later.
func DecodeRows(body []byte) (Rows, error) {
	r := Rows{Puts: make([]Put, 0, typicalRows)}
	payloads := 0
	err := decodeValue("entry", body, maxBody, func(f codec.Field) error {
		switch f.Num {
		case 1:
			if err := codec.Add(&r.Puts, maxEntryRows, f, decPut); err != nil {
				return err
			}
			p := &r.Puts[len(r.Puts)-1]
			if p.Payload {
				payloads++
			}
			return checkPut(p)
		case 2:
			var key []byte
			if err := f.Raw(&key, maxText); err != nil {
				return err
			}
			if len(r.Deletes) >= maxEntryRows {
				return f.Errorf("too many rows")
			}
			r.Deletes = append(r.Deletes, key)
			return checkRowKey(key)
		case 4:
			return f.Sint(&r.Objects)
		case 5:
			return f.Sint(&r.Bytes)
		}
		return nil
	})
	if err == nil && payloads > 1 {
		err = codec.Errorf("entry", "%d payloads, want at most 1", payloads)
	}
	return r, err
}

// checkPut returns an error for a row that this release cannot read.
func checkPut(p *Put) error {
	if err := checkRowKey(p.Key); err != nil {
		return err
	}
	kind := rowKind(p.Key[0])
	if (kind == kindBody) != p.Payload {
		return codec.Errorf("entry", "unexpected or missing payload for a %s", kind)
	}
	if p.Payload {
		return nil
	}
	_, err := checkHeader(kind.String(), p.Value, MaxValue)
	return err
}

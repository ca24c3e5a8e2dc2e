package tablet

import (
	"iter"

	"catena/chain/codec"
)

// PartList has the parts of a completed upload in order. There can be 10,000, and most readers need
// few or none. So the parts in a manifest are decoded one at a time. Copies of a PartList are
// independent.
type PartList struct {
	sizes []PartSize
	// group has the remaining fields of the current group, and fields those of the manifest row. Both are
	// empty if the parts are in sizes.
	group, fields []byte
}

// decPartList decodes no part, unless the manifest has no groups. It then adds them, because gateways get the fields as they are.
func decPartList(b []byte) (*PartList, error) {
	fields, err := checkHeader(manifestRow, b, MaxValue)
	if err != nil {
		return nil, err
	}
	rest := fields
	if f, ok, _ := takeField(&rest, 1); ok && isGroup(f) {
		return &PartList{fields: fields}, nil
	}
	m, err := decManifest(b)
	if err != nil {
		return nil, err
	}
	var e enc
	m.fields(&e)
	return &PartList{fields: e.B}, nil
}

// Next removes the first part and returns it. It returns false at the end. A malformed part also
// ends the list, so call Check first.
func (l *PartList) Next() (p PartSize, ok bool) {
	p, ok, err := l.take()
	if err != nil {
		*l = PartList{}
	}
	return p, ok
}

// take is like Next, but returns the error of a malformed part.
func (l *PartList) take() (p PartSize, ok bool, err error) {
	if len(l.sizes) > 0 {
		p, l.sizes = l.sizes[0], l.sizes[1:]
		return p, true, nil
	}
	for {
		f, ok, err := takeField(&l.group, 2)
		if ok {
			err = p.decode(f.Data)
		}
		if ok || err != nil {
			return p, err == nil, err
		}
		if f, ok, err = takeField(&l.fields, 1); !ok {
			return p, false, err
		}
		l.group = f.Data
	}
}

// Check returns an error unless the list is well formed, and has as many parts and bytes as the object.
func (l PartList) Check(o *Object) error {
	count, size := uint32(0), int64(0)
	for {
		p, ok, err := l.take()
		switch {
		case err != nil:
			return err
		case ok:
			count, size = count+1, size+p.Size
		case count != o.Parts || count > 0 && size != o.Size:
			return codec.Errorf("list of parts", "%d parts with %d bytes, but the object has %d with %d", count, size, o.Parts, o.Size)
		default:
			return nil
		}
	}
}

// decode decodes a part. The checksum shares memory with b.
func (p *PartSize) decode(b []byte) (err error) {
	var f codec.Field
	for len(b) > 0 {
		if b, err = f.Next(manifestRow, b); err != nil {
			return err
		}
		if f.Num == 3 {
			err = f.Raw(&p.Sum, maxSum)
		} else {
			err = decPartSize(p, f)
		}
		if err != nil {
			return err
		}
	}
	if p.Number == 0 {
		return codec.Errorf(manifestRow, "a part has no number")
	}
	return nil
}

// All returns an iterator over the parts.
func (l PartList) All() iter.Seq[PartSize] {
	return func(yield func(PartSize) bool) {
		for rest := l; ; {
			if p, ok := rest.Next(); !ok || !yield(p) {
				return
			}
		}
	}
}

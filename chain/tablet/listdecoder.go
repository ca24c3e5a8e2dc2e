package tablet

import "catena/chain/codec"

// listDecoder decodes the object rows of a listing. It leaves out the layout, the parts, and the metadata except for Owner
// and StorageClass. The objects of a page share memory, because allocations would take most of the time.
type listDecoder struct {
	// free has memory for the next objects.
	free []listedObject
	// owner is the previous object's owner, reused to avoid an allocation.
	owner string
}

// listedObject is an object with room for its first checksum.
type listedObject struct {
	Object
	checksum [1]Checksum
}

// listBlock is the number of objects that a listDecoder allocates at once.
const listBlock = 16

func (d *listDecoder) decode(row []byte) (*Object, error) {
	if len(d.free) == 0 {
		d.free = make([]listedObject, listBlock)
	}
	o := &d.free[0]
	d.free = d.free[1:]
	o.VersionID, o.Checksums = NullVersion, o.checksum[:0]
	return &o.Object, decodeValue("object row", row, MaxValue, func(f codec.Field) error {
		switch f.Num {
		case 8: // metadata
			return f.Fields(func(f codec.Field) error { return d.metaField(&o.Meta, f) })
		case 9, 12, 13: // layout, part sizes, origin
			return nil
		}
		return o.field(f)
	})
}

func (d *listDecoder) metaField(m *Meta, f codec.Field) (err error) {
	switch f.Num {
	case 1: // owner
		if len(f.Data) == 0 || string(f.Data) != d.owner {
			err = f.String(&d.owner, maxName)
		}
		m.Owner = d.owner
	case 2: // storage class
		err = decMeta(m, f)
	}
	return err
}

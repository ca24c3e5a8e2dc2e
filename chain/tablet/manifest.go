package tablet

import (
	"slices"

	"catena/chain/codec"
)

// Field 1 of a manifest has two forms, and both stay readable:
//
//	group: 1 total size, 2 part (repeated). A part is a nested record, and a group has at least one.
//	part:  1 number, 2 size, 3 checksum. Only releases at feature level 0 write these without a group.
//
// So the wire type of the inner field 2 tells them apart. A part of size zero has no such field.

// partGroup is the number of parts in a group of a manifest. A reader skips whole groups, so it finds a
// position among 10,000 parts without decoding those before it.
const partGroup = 64

const manifestRow = "manifest row"

func (m *Manifest) fields(e *enc) {
	for group := range slices.Chunk(m.Parts, partGroup) {
		e.msg(1, func(e *enc) { e.Sint(1, totalSize(group)); e.partSizes(2, group) })
	}
	e.extents(2, m.Extents)
}

func (m *Manifest) field(f codec.Field) error {
	switch {
	case f.Num == 1 && isGroup(f):
		return m.addGroup(f)
	case f.Num == 1:
		return codec.Add(&m.Parts, MaxParts, f, decPartSize)
	case f.Num == 2:
		return decExtent(&m.Extents, MaxExtents, f)
	}
	return nil
}

func isGroup(f codec.Field) bool {
	part, ok, _ := takeField(&f.Data, 2) // the decoder of either form meets the same error
	return ok && part.Data != nil
}

func (m *Manifest) addGroup(group codec.Field) error {
	first, size := len(m.Parts), int64(0)
	err := group.Fields(func(f codec.Field) error {
		switch f.Num {
		case 1:
			return f.Size(&size)
		case 2:
			return codec.Add(&m.Parts, MaxParts, f, decPartSize)
		}
		return nil
	})
	if err == nil && size != totalSize(m.Parts[first:]) {
		return group.Errorf("the size of a group is not that of its parts")
	}
	return err
}

func totalSize(parts []PartSize) (size int64) {
	for _, p := range parts {
		size += p.Size
	}
	return size
}

func encManifest(m *Manifest) []byte {
	e := newValue()
	m.fields(e)
	return e.value()
}

// decManifest refuses what no command can have written. Chunks that a manifest omits are removed, so a misread one must not
// pass for a shorter one.
func decManifest(b []byte) (*Manifest, error) {
	m := &Manifest{}
	if err := decodeValue(manifestRow, b, MaxValue, m.field); err != nil {
		return m, err
	}
	if detail := m.check(); detail != "" {
		return m, codec.Errorf(manifestRow, "%s", detail)
	}
	return m, nil
}

// check returns what is wrong with the manifest, or "".
func (m *Manifest) check() string {
	if len(m.Parts) == 0 && len(m.Extents) == 0 {
		return "neither parts nor extents"
	}
	return checkSizes(m.Parts)
}

// partWindow has consecutive parts of a manifest.
type partWindow struct {
	parts []PartSize
	// start is the offset of the first one in the object, and total the size of all parts of the manifest.
	start, total int64
}

// partsFrom returns a decoder for at most limit parts of a manifest, from the one with the byte at an offset. Of other groups,
// it reads only the size.
func partsFrom(off int64, limit int) func([]byte) (*partWindow, error) {
	return func(b []byte) (*partWindow, error) {
		w, m := &partWindow{}, &Manifest{}
		err := decodeValue(manifestRow, b, MaxValue, func(f codec.Field) error {
			if f.Num != 1 {
				return nil
			}
			size, err := sizeOfParts(f)
			if w.total += size; err != nil || len(w.parts) >= limit {
				return err
			}
			if w.total <= off {
				w.start = w.total
				return nil
			}
			err = m.field(f)
			for ; len(m.Parts) > 0 && w.start+m.Parts[0].Size <= off; m.Parts = m.Parts[1:] {
				w.start += m.Parts[0].Size
			}
			w.parts = m.Parts[:min(len(m.Parts), limit)]
			return err
		})
		if detail := checkSizes(w.parts); err == nil && detail != "" {
			err = codec.Errorf(manifestRow, "%s", detail)
		}
		return w, err
	}
}

// sizeOfParts returns the size in either form of field 1.
func sizeOfParts(f codec.Field) (size int64, err error) {
	n := codec.Number(2)
	if isGroup(f) {
		n = 1
	}
	f, ok, err := takeField(&f.Data, n)
	if ok {
		err = f.Size(&size)
	}
	return size, err
}

// takeField removes the fields up to the first one with a number, and returns that one. It returns false if there is none.
func takeField(fields *[]byte, n codec.Number) (f codec.Field, ok bool, err error) {
	for len(*fields) > 0 {
		if *fields, err = f.Next(manifestRow, *fields); err != nil || f.Num == n {
			return f, err == nil, err
		}
	}
	return codec.Field{}, false, nil
}

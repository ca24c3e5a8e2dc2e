package segment

import (
	"errors"

	"catena/objectd/store/internal/storeerr"
	"catena/objectd/vfs"
)

// load opens all segment files and reads their headers. If a file is all zeros, a crash
// interrupted its creation, and load removes it. Any other unreadable header is
// damage.
func (d *Dir) load() error {
	names, err := d.fs.List(d.cfg.Path)
	if err != nil {
		return err
	}
	for _, name := range names {
		slot, ok := parseName(name)
		if !ok {
			continue
		}
		g, blank, err := d.loadOne(slot)
		switch {
		case d.cfg.ReadOnly && errors.Is(err, storeerr.Damaged):
			d.flaws.Unreadable = append(d.flaws.Unreadable, slot)
		case err != nil:
			return err
		case !blank:
			d.bySlot[slot] = g
		case !d.cfg.ReadOnly:
			if err := d.fs.Remove(d.path(slot)); err != nil {
				return err
			}
		}
	}
	if d.cfg.ReadOnly {
		return d.excludeObsolete()
	}
	return nil
}

// excludeObsolete closes the record segments that precede the beginning of the log, and lists them in Flaws.
func (d *Dir) excludeObsolete() (err error) {
	log := d.ByKind(Record)
	first := 0
	for i, g := range log {
		if g.begins {
			first = i
		}
	}
	for _, g := range log[:first] {
		d.flaws.Obsolete = append(d.flaws.Obsolete, g.Slot)
		delete(d.bySlot, g.Slot)
		err = errors.Join(err, g.Close())
	}
	return err
}

func (d *Dir) path(slot uint32) string { return vfs.Join(d.cfg.Path, Name(slot)) }

func (d *Dir) loadOne(slot uint32) (g *File, blank bool, err error) {
	f, err := d.fs.OpenRW(d.path(slot))
	if err != nil {
		return nil, false, err
	}
	h, size, blank, err := d.readHeader(f, slot)
	if err != nil || blank {
		return nil, blank, errors.Join(err, f.Close())
	}
	d.incarnation = max(d.incarnation, h.Incarnation)
	g = &File{File: f, Slot: slot, Kind: h.Kind, Inc: h.Incarnation, floor: h.Floor, follows: h.Follows, begins: h.Begins}
	g.length.Store(size)
	return g, false, nil
}

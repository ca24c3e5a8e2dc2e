package store

import (
	"errors"
	"io"

	"catena/objectd/vfs"
)

// previewDir has the rows of a dry run. Nothing reads what a crash leaves there.
const previewDir = rowsDir + ".tmp"

// previewSalvage sets in.Objects in a dry run, and returns ErrUncertain if there are any. The operator may then still put a file back.
func previewSalvage(cfg Config, in *inspection) error {
	cfg.readOnly = true
	return offline(cfg, func(s *Store) error {
		openSegments := func() error { return s.loadSegments(false /* useCatalog */) }
		v := newSalvager(s, in, RebuildOptions{Uncertain: ListUncertain})
		err := v.run(v.findBounds, openSegments, v.openPreviewRows, v.mergeRecords, v.findCopies, v.listObjects)
		if s.rows.isOpen() && s.Failed() == nil {
			err = errors.Join(err, s.rows.close())
		}
		return errors.Join(err, s.dir.FS.RemoveAll(s.dir.Join(previewDir)))
	})
}

// openPreviewRows opens a copy of the rows, or rebuilt ones.
func (v *salvager) openPreviewRows() (err error) {
	s := v.s
	if v.in.rowsUsable {
		err = copyDir(s.dir.FS, s.dir.Join(rowsDir), s.dir.Join(previewDir))
	} else {
		err = s.rows.build(v.newRebuilder(), s.dir.Join(previewDir))
	}
	if err == nil {
		err = s.rows.open(s.dir.Join(previewDir))
	}
	return err
}

// copyDir replaces a directory by a copy of the files in another. It syncs nothing.
func copyDir(fs vfs.FS, from, to string) error {
	names, err := fs.List(from)
	if err := errors.Join(err, fs.RemoveAll(to), fs.MkdirAll(to)); err != nil {
		return err
	}
	for _, name := range names {
		if err := copyFileContent(fs, vfs.Join(from, name), vfs.Join(to, name)); err != nil {
			return err
		}
	}
	return nil
}

func copyFileContent(fs vfs.FS, from, to string) error {
	src, err := fs.Open(from)
	if err != nil {
		return err
	}
	defer src.Close()
	size, err := src.Size()
	if err != nil {
		return err
	}
	dst, err := fs.Create(to)
	if err != nil {
		return err
	}
	_, err = io.Copy(io.NewOffsetWriter(dst, 0), io.NewSectionReader(src, 0, size))
	return errors.Join(err, dst.Close())
}

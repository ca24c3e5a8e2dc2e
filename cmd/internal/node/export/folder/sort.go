package folder

import (
	"encoding/binary"
	"errors"
	"os"
	"strings"

	"catena/objectd/disksort"
)

// sortJournal replaces a journal by one with its entries in the order of compareKeys, the newest version first, and with some last lines.
func (f *Folder) sortJournal(name string, lastLines []any) error {
	const sortedName = scratchName + "/sorted"
	file, err := f.root.OpenFile(sortedName, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	defer file.Close()
	out, err := newJournalWriter(file)
	if err != nil {
		return err
	}
	err = disksort.Each(f.SortConfig(), func(add func([]byte)) error { return f.scanJournal(name, add) }, func(record []byte) error {
		end := len(record) - 4
		_, err := out.buf.Write(record[binary.BigEndian.Uint32(record[end:]):end])
		return err
	})
	if err != nil {
		return err
	}
	for _, line := range lastLines {
		if err := out.writeLine(line); err != nil {
			return err
		}
	}
	if err := errors.Join(out.buf.Flush(), file.Sync(), file.Close()); err != nil {
		return err
	}
	return f.root.Rename(sortedName, name)
}

// scanJournal adds a record for each entry: what it sorts by, its line, and the offset of that.
func (f *Folder) scanJournal(name string, add func([]byte)) error {
	file, err := f.root.Open(name)
	if err != nil {
		return err
	}
	defer file.Close()
	r, err := newJournalReader(file)
	if err != nil {
		return err
	}
	r.isUnsorted = true
	for n := uint64(0); err == nil && r.head != nil; err, n = r.advance(), n+1 {
		record := append(r.head.BucketID[:], strings.ReplaceAll(r.head.Key, "\x00", "\x00\x01")+"\x00\x00"...)
		record = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(record, ^r.head.Rev), n)
		add(binary.BigEndian.AppendUint32(append(record, r.line...), uint32(len(record))))
	}
	return err
}

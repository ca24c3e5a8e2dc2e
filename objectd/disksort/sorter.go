package disksort

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"slices"

	"catena/objectd/vfs"
)

// DefaultMemory holds about half a million positions of chunks.
const DefaultMemory = 32 << 20

// Config configures a Sorter. The zero value sorts in memory alone.
type Config struct {
	// FS contains Dir, which gets the scratch file and is created if necessary. A crash leaves the file there.
	FS  vfs.FS
	Dir string
	// Memory is the size of the records that are sorted at once. Default: DefaultMemory.
	Memory int
	// HasRoom reports whether the scratch file may grow by this many bytes. If it is nil, the file may fill the disk.
	HasRoom func(bytes int64) bool
}

// Scan calls add for each record of the input, in any order. The records must be distinct, and not empty. add copies them.
// A Scan may be called again, and need not find the same records then.
type Scan func(add func(record []byte)) error

// Sorter returns the records of a Scan in the order of bytes.Compare. It is not safe for concurrent use.
type Sorter struct {
	cfg  Config
	scan Scan
	// last is the record after which the output continues.
	last []byte
	// ends has the last records of the ranges that are left, in order. The final range is open, and its end is nil.
	ends [][]byte
	// current merges the first range. It is nil until that range is scanned.
	current *merger
}

var errEqualRecords = errors.New("disksort: too many equal records")

// New returns a Sorter for the records that follow after, which may be nil. The first call of Next scans the input.
func New(cfg Config, scan Scan, after []byte) *Sorter {
	cfg.Memory = cmp.Or(cfg.Memory, DefaultMemory)
	return &Sorter{cfg: cfg, scan: scan, last: slices.Clone(after), ends: [][]byte{nil}}
}

// Next returns the next record, or io.EOF after the last one. The record is valid until the next call.
// Any other error is that of the Scan, and Next may then be called again.
func (s *Sorter) Next() ([]byte, error) {
	for len(s.ends) > 0 {
		if s.current == nil {
			if err := s.scanRange(); err != nil {
				return nil, err
			}
			continue
		}
		record, err := s.current.next()
		switch {
		case err == nil:
			s.last = append(s.last[:0], record...)
			return record, nil
		case err == io.EOF:
			s.ends = s.ends[1:]
		default: // The scratch file is damaged, but the input still has the records.
			s.cfg.FS = nil
		}
		s.release()
	}
	return nil, io.EOF
}

// scanRange prepares the merge of the first range, or divides that range if it does not fit.
func (s *Sorter) scanRange() error {
	runs := &runWriter{cfg: s.cfg}
	var sample sampler
	err := s.scan(func(record []byte) {
		if bytes.Compare(record, s.last) > 0 && (s.ends[0] == nil || bytes.Compare(record, s.ends[0]) <= 0) {
			sample.add(record)
			runs.add(record)
		}
	})
	if err == nil && runs.fitted == 0 {
		s.current = runs.merge()
		return nil
	}
	runs.file.remove()
	if err != nil {
		return err
	}
	if runs.hasFailed {
		s.cfg.FS = nil
	}
	// A sample is inexact, so the ranges are smaller than what has fitted.
	ends := sample.divide(1 + 3*sample.count/(2*runs.fitted))
	if len(ends) == 0 {
		return errEqualRecords
	}
	s.ends = append(ends, s.ends...)
	return nil
}

func (s *Sorter) release() {
	if s.current != nil {
		s.current.file.remove()
		s.current = nil
	}
}

// Close removes the scratch file. Next then returns io.EOF.
func (s *Sorter) Close() {
	s.release()
	s.ends = nil
}

// maxSample is the size from which on a sampler keeps only every other record.
const maxSample = 512

// sampler keeps evenly spaced records of a scan.
type sampler struct {
	records [][]byte
	count   int
	// halvings is how often the sample was thinned out.
	halvings int
}

func (s *sampler) add(record []byte) {
	if s.count%(1<<s.halvings) == 0 {
		s.records = append(s.records, slices.Clone(record))
	}
	s.count++
	if len(s.records) == maxSample {
		for i := range maxSample / 2 {
			s.records[i] = s.records[2*i]
		}
		s.records = s.records[:maxSample/2]
		s.halvings++
	}
}

// divide returns the ends of about this many ranges of equal size, without the last one. Each range lacks a record of the sample.
func (s *sampler) divide(ranges int) (ends [][]byte) {
	slices.SortFunc(s.records, bytes.Compare)
	records := slices.CompactFunc(s.records, bytes.Equal)
	step := max(len(records)/ranges, 1)
	for i := step; i < len(records); i += step {
		ends = append(ends, records[i-1])
	}
	return ends
}

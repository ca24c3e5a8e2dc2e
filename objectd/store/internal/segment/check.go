package segment

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
)

// LostError describes a segment whose file was removed, replaced or truncated from outside.
type LostError struct {
	Path string
	Kind Kind
	// Truncated is set if the name still leads to the open file.
	Truncated bool
}

// Error implements error.
func (l *LostError) Error() string {
	if l.Truncated {
		return fmt.Sprintf("%s was truncated while it was in use", l.Path)
	}
	return fmt.Sprintf("%s was removed or replaced while it was in use", l.Path)
}

// Check returns the loss of the segment with this file number, or nil if there is none or stat fails.
func (d *Dir) Check(fileNum uint32) *LostError {
	g, kind := d.stable(fileNum)
	if g == nil {
		return nil
	}
	info, err := d.stat(g)
	open := g.ID()
	removed := errors.Is(err, fs.ErrNotExist) || err == nil && open != 0 && open != info.ID
	truncated := !removed && err == nil && info.Size < g.Length()
	if !removed && !truncated {
		return nil
	}
	if again, _ := d.stable(fileNum); again != g {
		return nil
	}
	return &LostError{Path: d.path(fileNum), Kind: kind, Truncated: truncated}
}

// stable returns the segment with this file number, or nil while it is being created, reused or removed.
func (d *Dir) stable(fileNum uint32) (*File, Kind) {
	d.mu.RLock()
	defer d.mu.RUnlock()
	if g := d.byFileNum[fileNum]; g != nil && g.isStable() {
		return g, g.Kind
	}
	return nil, 0
}

// FileNums returns the file numbers of all segments, sorted. Files with adjacent names tend to have adjacent inodes.
func (d *Dir) FileNums() []uint32 {
	d.mu.RLock()
	fileNums := slices.AppendSeq(make([]uint32, 0, len(d.byFileNum)), maps.Keys(d.byFileNum))
	d.mu.RUnlock()
	slices.Sort(fileNums)
	return fileNums
}

// TakeWritten returns the file numbers of the segments that were written since its last call, in no order.
func (d *Dir) TakeWritten() (fileNums []uint32) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, g := range d.written {
		g.written.Store(false)
		fileNums = append(fileNums, g.FileNum)
	}
	d.written = nil
	return fileNums
}

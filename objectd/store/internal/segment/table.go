package segment

import (
	"cmp"
	"slices"
)

// table indexes the segments. A disk has hundreds of thousands, so no frequent operation may visit them all.
type table struct {
	// byFileNum holds all segments. Invariant: a segment's kind and use number change only after
	// the new header is durable, and only while nobody reads the segment.
	byFileNum map[uint32]*File
	// byKind holds them in the order of compareUses. A file has kind 0 until its first header is durable.
	byKind [Chunk + 1][]*File
	// bytes is the total length of the files, and allocated their disk space by kind.
	bytes     int64
	allocated [Chunk + 1]int64

	// avoided holds the file numbers that new files must not use.
	avoided map[uint32]bool
	// searched is the file number up to which new files may use only those in vacant, which is sorted. They use none up to lastAvoided.
	searched, lastAvoided uint32
	vacant                []uint32
}

func compareUses(a, b *File) int {
	return cmp.Or(cmp.Compare(a.UseNum, b.UseNum), cmp.Compare(a.FileNum, b.FileNum))
}

// link adds a segment.
func (t *table) link(g *File) {
	i, _ := slices.BinarySearchFunc(t.byKind[g.Kind], g, compareUses)
	t.byKind[g.Kind] = slices.Insert(t.byKind[g.Kind], i, g)
	t.byFileNum[g.FileNum] = g
	t.bytes += g.Length()
	t.allocated[g.Kind] += int64(g.allocated)
}

// unlink undoes link. It must precede a change of the kind, the use number or the length.
func (t *table) unlink(g *File) {
	i, _ := slices.BinarySearchFunc(t.byKind[g.Kind], g, compareUses)
	t.byKind[g.Kind] = slices.Delete(t.byKind[g.Kind], i, i+1)
	delete(t.byFileNum, g.FileNum)
	t.bytes -= g.Length()
	t.allocated[g.Kind] -= int64(g.allocated)
}

// vacate removes a segment whose file is gone, and offers its number to new files.
func (t *table) vacate(g *File) {
	t.unlink(g)
	if t.lastAvoided < g.FileNum && g.FileNum <= t.searched && !t.avoided[g.FileNum] {
		i, _ := slices.BinarySearch(t.vacant, g.FileNum)
		t.vacant = slices.Insert(t.vacant, i, g.FileNum)
	}
}

// takeFileNum returns the lowest file number that a new file may use.
func (t *table) takeFileNum() (fileNum uint32) {
	if len(t.vacant) > 0 {
		fileNum, t.vacant = t.vacant[0], t.vacant[1:]
		return fileNum
	}
	t.searched = max(t.searched, t.lastAvoided) + 1
	for t.byFileNum[t.searched] != nil || t.avoided[t.searched] {
		t.searched++
	}
	return t.searched
}

// reusable returns up to limit free segments that can be taken, oldest first.
func (t *table) reusable(size int64, limit int) (found []*File) {
	for _, g := range t.byKind[Free] {
		if len(found) == limit {
			break
		}
		if g.isStable() && g.Length() == size {
			found = append(found, g)
		}
	}
	return found
}

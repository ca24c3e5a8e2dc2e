package torture

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
)

// The kinds of harm.
const (
	bitFlip    = "flip"
	zeroBlock  = "zeros"
	swapBlocks = "swap"
	truncation = "truncation"
	oldCopy    = "old-copy"
)

var (
	blockHarms = []string{bitFlip, zeroBlock, swapBlocks}
	allHarms   = []string{bitFlip, zeroBlock, swapBlocks, truncation, oldCopy}
)

// damage is a harm to a region.
type damage struct {
	region
	harm string
	// left is the content of the region afterwards, and header the first block of its file.
	left, header []byte
}

func (d *damage) String() string {
	return fmt.Sprintf("%s in %s (%s, %d to %d)", d.harm, d.kind, d.file, d.from, d.to)
}

// remainsIn reports whether the damaged bytes are still in use. Those of a body may stay as garbage, so they do not count.
// A segment that was freed has another header.
func (d *damage) remainsIn(img image) bool {
	b, ok := img[d.file]
	isFreed := d.kind == inRecord && !bytes.Equal(padded(b, 0, block), d.header)
	return ok && !d.isBody() && !isFreed && bytes.Equal(padded(b, d.from, d.to), d.left)
}

// inflict damages the file, and reports whether that has changed the region. old is an earlier content of the file, or nil.
func (d *damage) inflict(rng *rand.Rand, dir string, old []byte) (changed bool, err error) {
	file, err := os.OpenFile(filepath.Join(dir, d.file), os.O_RDWR, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil // the running server has removed it
	} else if err != nil {
		return false, err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil || info.Size() < int64(d.to) {
		return false, err
	}
	f := &victim{File: file, size: int(info.Size())}
	before := f.read(d.from, d.to)
	d.apply(rng, f, old)
	d.left, d.header = f.read(d.from, d.to), f.read(0, block)
	return !bytes.Equal(before, d.left), errors.Join(f.err, f.Sync())
}

func (d *damage) apply(rng *rand.Rand, f *victim, old []byte) {
	at := d.from + rng.IntN(d.to-d.from)
	first, second := d.pickBlocks(rng, at)
	switch d.harm {
	case bitFlip:
		f.write(at, []byte{f.read(at, at+1)[0] ^ 1<<rng.IntN(5)}) // bit 5 may only change the case of a hex digit
	case zeroBlock:
		f.write(first, make([]byte, block))
	case swapBlocks:
		if f.size > block {
			a, b := f.read(first, first+block), f.read(second, second+block)
			f.write(first, b)
			f.write(second, a)
		}
	case truncation:
		f.truncate(at)
	case oldCopy:
		if old != nil && !bytes.Equal(padded(old, d.from, d.to), f.read(d.from, d.to)) {
			f.replace(old, d.kind == inRaftLog || wholeFiles[d.kind] == "")
		}
	}
}

// innerBlocks returns the number of the first block that lies inside the region, and how many do.
func (r region) innerBlocks() (first, n int) {
	first = (r.from + block - 1) / block
	return first, r.to/block - first
}

// pickBlocks returns the offsets of two blocks inside the region if it has them. Otherwise the first one contains at.
func (r region) pickBlocks(rng *rand.Rand, at int) (a, b int) {
	if first, n := r.innerBlocks(); n >= 2 {
		order := rng.Perm(n)
		return (first + order[0]) * block, (first + order[1]) * block
	}
	return at / block * block, rng.IntN(r.to/block+3) * block
}

// victim is a file that is being damaged. It collects errors, and writes do not extend it.
type victim struct {
	*os.File
	size int
	err  error
}

// read returns a range, in which zeros follow the end of the file.
func (f *victim) read(from, to int) []byte {
	b := make([]byte, to-from)
	_, err := f.ReadAt(b[:max(min(to, f.size)-from, 0)], int64(from))
	f.err = errors.Join(f.err, err)
	return b
}

func (f *victim) write(at int, b []byte) {
	_, err := f.WriteAt(b[:max(min(len(b), f.size-at), 0)], int64(at))
	f.err = errors.Join(f.err, err)
}

func (f *victim) truncate(size int) {
	f.size, f.err = size, errors.Join(f.err, f.Truncate(int64(size)))
}

// replace sets the content. A preallocated file keeps its size.
func (f *victim) replace(b []byte, isPreallocated bool) {
	size := len(b)
	if isPreallocated {
		size = f.size
	}
	f.truncate(len(b))
	f.truncate(size)
	f.write(0, b)
}

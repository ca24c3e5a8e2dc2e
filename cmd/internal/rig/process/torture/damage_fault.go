package torture

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
)

// faultKind is a way to corrupt bytes.
type faultKind string

const (
	bitFlip    faultKind = "flip"
	zeroBlock  faultKind = "zeros"
	swapBlocks faultKind = "swap"
	truncation faultKind = "truncation"
	oldCopy    faultKind = "old-copy"
)

var (
	blockFaults = []faultKind{bitFlip, zeroBlock, swapBlocks}
	allFaults   = []faultKind{bitFlip, zeroBlock, swapBlocks, truncation, oldCopy}
)

// fault is a corruption injected into a region.
type fault struct {
	region
	dir string
	// faultKind is one of candidates.
	faultKind  faultKind
	candidates []faultKind
	// after is the content of the region afterwards, and header the first block of its file.
	after, header []byte
}

func (d *fault) String() string {
	return fmt.Sprintf("%s in %s (%s, %d to %d)", d.faultKind, d.kind, d.file, d.from, d.to)
}

// isCut reports whether the fault hits a whole segment.
func (d *fault) isCut() bool { return d.isBody() && !slices.Contains(blockFaults, d.faultKind) }

// remainsIn reports whether the damaged bytes are still in use. Damaged body bytes may stay as garbage, so they do not count.
// A segment that was freed has a different header.
func (d *fault) remainsIn(img image) bool {
	b, ok := img[d.file]
	isFreed := d.kind == regionRecord && !bytes.Equal(padded(b, 0, blockSize), d.header)
	return ok && !d.isBody() && !isFreed && bytes.Equal(padded(b, d.from, d.to), d.after)
}

// inject damages the file, and reports whether that has changed the region. old is an earlier version of the file, or nil.
func (d *fault) inject(rng *rand.Rand, old []byte) (changed bool, err error) {
	file, err := os.OpenFile(filepath.Join(d.dir, d.file), os.O_RDWR, 0)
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
	f := &targetFile{File: file, size: int(info.Size())}
	before := f.read(d.from, d.to)
	d.apply(rng, f, old)
	d.after, d.header = f.read(d.from, d.to), f.read(0, blockSize)
	return !bytes.Equal(before, d.after), f.err
}

func (d *fault) apply(rng *rand.Rand, f *targetFile, old []byte) {
	at := d.from + rng.IntN(d.to-d.from)
	first, second := d.pickBlocks(rng, at)
	switch d.faultKind {
	case bitFlip:
		f.write(at, []byte{f.read(at, at+1)[0] ^ 1<<rng.IntN(5)}) // bit 5 may only change the case of a hex digit
	case zeroBlock:
		f.write(first, make([]byte, blockSize))
	case swapBlocks:
		if f.size > blockSize {
			a, b := f.read(first, first+blockSize), f.read(second, second+blockSize)
			f.write(first, b)
			f.write(second, a)
		}
	case truncation:
		f.truncate(at)
	case oldCopy:
		if old != nil && !bytes.Equal(padded(old, d.from, d.to), f.read(d.from, d.to)) {
			f.replace(old, d.kind == regionRaftLog || wholeFiles[d.kind] == "")
		}
	}
}

// innerBlocks returns the number of the first block that lies inside the region, and how many do.
func (r region) innerBlocks() (first, n int) {
	first = (r.from + blockSize - 1) / blockSize
	return first, r.to/blockSize - first
}

// pickBlocks returns the offsets of two blocks inside the region. If fewer than two fit, a is the block containing offset at.
func (r region) pickBlocks(rng *rand.Rand, at int) (a, b int) {
	if first, n := r.innerBlocks(); n >= 2 {
		order := rng.Perm(n)
		return (first + order[0]) * blockSize, (first + order[1]) * blockSize
	}
	other := rng.IntN(r.to/blockSize + 3)
	if wholeFiles[r.kind] == "" {
		other = max(other, 2) // only a fault in a header may hit one
	}
	return at / blockSize * blockSize, other * blockSize
}

// targetFile is a file that is being damaged. It collects errors, and writes do not extend it.
type targetFile struct {
	*os.File
	size int
	err  error
}

// read returns a range, zero-padded past the end of the file.
func (f *targetFile) read(from, to int) []byte {
	b := make([]byte, to-from)
	_, err := f.ReadAt(b[:max(min(to, f.size)-from, 0)], int64(from))
	f.err = errors.Join(f.err, err)
	return b
}

func (f *targetFile) write(at int, b []byte) {
	_, err := f.WriteAt(b[:max(min(len(b), f.size-at), 0)], int64(at))
	f.err = errors.Join(f.err, err)
}

func (f *targetFile) truncate(size int) {
	f.size, f.err = size, errors.Join(f.err, f.Truncate(int64(size)))
}

// replace sets the content. A preallocated file keeps its size.
func (f *targetFile) replace(b []byte, isPreallocated bool) {
	size := len(b)
	if isPreallocated {
		size = f.size
	}
	f.truncate(len(b))
	f.truncate(size)
	f.write(0, b)
}

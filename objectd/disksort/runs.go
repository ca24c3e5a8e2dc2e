package disksort

import (
	"bufio"
	"bytes"
	"container/heap"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"slices"

	"catena/objectd/vfs"
)

// A run is a sequence of sorted records. In the scratch file, each has its length and its CRC32C before it.

const (
	headerBytes = 8
	// minRead is the least that one read takes from a run, however many runs share the memory.
	minRead = 64 << 10
	// writeBytes is the size of the writes to the scratch file.
	writeBytes = 1 << 20
)

var (
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
	errDamaged = errors.New("disksort: the scratch file is damaged")
)

// scratchFile has runs, one after the other. It is never synced, because it is worthless after a crash.
type scratchFile struct {
	vfs.File
	fs   vfs.FS
	name string
}

func createScratch(cfg Config) (*scratchFile, error) {
	if err := cfg.FS.MkdirAll(cfg.Dir); err != nil {
		return nil, err
	}
	name := vfs.Join(cfg.Dir, "sort-"+rand.Text())
	f, err := cfg.FS.Create(name)
	if err != nil {
		return nil, err
	}
	return &scratchFile{File: f, fs: cfg.FS, name: name}, nil
}

// remove does nothing if f is nil. It ignores errors, because the owner of the directory also removes what a crash has left.
func (f *scratchFile) remove() {
	if f != nil {
		_ = f.Close()
		_ = f.fs.Remove(f.name)
	}
}

// runWriter collects the records of one range.
type runWriter struct {
	cfg Config
	// content has the records of the newest run, in the order of their arrival, and spans says where.
	content []byte
	spans   []span
	count   int

	file *scratchFile
	// ends has the offset after each run in the file.
	ends []int64
	// fitted is zero while all records fit. Otherwise it is the number of those that did.
	fitted int
	// hasFailed is set if the file could not be written, although there seemed to be room.
	hasFailed bool
}

type span struct{ from, to uint32 }

func (w *runWriter) add(record []byte) {
	if w.fitted == 0 && len(w.content)+headerBytes*len(w.spans) >= w.cfg.Memory && !w.spill() {
		w.fitted = w.count
	}
	if w.fitted > 0 {
		return
	}
	from := len(w.content)
	w.content = append(w.content, record...)
	w.spans = append(w.spans, span{uint32(from), uint32(len(w.content))})
	w.count++
}

func (w *runWriter) record(s span) []byte { return w.content[s.from:s.to:s.to] }

func (w *runWriter) sort() {
	slices.SortFunc(w.spans, func(a, b span) int { return bytes.Compare(w.record(a), w.record(b)) })
}

// spill moves the newest run to the file, and reports whether it could.
func (w *runWriter) spill() bool {
	size := int64(len(w.content) + headerBytes*len(w.spans))
	if w.cfg.FS == nil || w.cfg.HasRoom != nil && !w.cfg.HasRoom(size) {
		return false
	}
	if err := w.write(size); err != nil {
		w.hasFailed = true
		return false
	}
	w.content, w.spans = w.content[:0], w.spans[:0]
	return true
}

func (w *runWriter) write(size int64) (err error) {
	var start int64
	if w.file != nil {
		start = w.ends[len(w.ends)-1]
	} else if w.file, err = createScratch(w.cfg); err != nil {
		return err
	}
	w.sort()
	out := bufio.NewWriterSize(io.NewOffsetWriter(w.file, start), int(min(size, writeBytes)))
	var header [headerBytes]byte
	for _, s := range w.spans {
		record := w.record(s)
		binary.LittleEndian.PutUint32(header[:], uint32(len(record)))
		binary.LittleEndian.PutUint32(header[4:], crc32.Checksum(record, castagnoli))
		_, _ = out.Write(header[:]) // Flush repeats the error
		_, _ = out.Write(record)
	}
	if err := out.Flush(); err != nil {
		return err
	}
	w.file.WriteBack(start, size)
	w.ends = append(w.ends, start+size)
	return nil
}

// merge returns a merger of all runs. If there are several, the newest one leaves its memory to their buffers, unless it cannot be written.
func (w *runWriter) merge() *merger {
	if w.file != nil && w.spill() {
		w.content, w.spans = nil, nil
	}
	w.sort()
	m := &merger{file: w.file, behind: []*run{{read: w.takeFirst}}}
	var start int64
	for _, end := range w.ends {
		buffer := min(max(w.cfg.Memory/len(w.ends), minRead), int(end-start))
		r := &runReader{in: bufio.NewReaderSize(io.NewSectionReader(w.file, start, end-start), buffer), left: end - start}
		m.behind = append(m.behind, &run{read: r.read})
		start = end
	}
	return m
}

func (w *runWriter) takeFirst() ([]byte, error) {
	if len(w.spans) == 0 {
		return nil, io.EOF
	}
	first := w.spans[0]
	w.spans = w.spans[1:]
	return w.record(first), nil
}

// runReader reads one run of the file.
type runReader struct {
	in     *bufio.Reader
	left   int64
	header [headerBytes]byte
	record []byte
}

func (r *runReader) read() ([]byte, error) {
	if r.left == 0 {
		return nil, io.EOF
	}
	_, err := io.ReadFull(r.in, r.header[:])
	size := int64(binary.LittleEndian.Uint32(r.header[:]))
	r.left -= headerBytes + size
	if err != nil || size == 0 || r.left < 0 {
		return nil, errDamaged
	}
	r.record = slices.Grow(r.record[:0], int(size))[:size]
	_, err = io.ReadFull(r.in, r.record)
	if err != nil || crc32.Checksum(r.record, castagnoli) != binary.LittleEndian.Uint32(r.header[4:]) {
		return nil, errDamaged
	}
	return r.record, nil
}

// run is a run during a merge, with its smallest record that was not yet returned.
type run struct {
	read  func() ([]byte, error)
	first []byte
}

// merger merges runs.
type merger struct {
	file  *scratchFile
	ready runHeap
	// behind has the runs whose first record is still to be read. That waits until the caller is done with the previous one.
	behind []*run
}

func (m *merger) next() (record []byte, err error) {
	for _, r := range m.behind {
		r.first, err = r.read()
		if err == nil {
			heap.Push(&m.ready, r)
		} else if err != io.EOF {
			return nil, err
		}
	}
	if len(m.ready) == 0 {
		return nil, io.EOF
	}
	smallest := heap.Pop(&m.ready).(*run)
	m.behind = append(m.behind[:0], smallest)
	return smallest.first, nil
}

// runHeap implements heap.Interface.
type runHeap []*run

func (h runHeap) Len() int           { return len(h) }
func (h runHeap) Less(i, j int) bool { return bytes.Compare(h[i].first, h[j].first) < 0 }
func (h runHeap) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *runHeap) Push(r any)        { *h = append(*h, r.(*run)) }

func (h *runHeap) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return last
}

package bench

import (
	"context"
	"crypto/md5"
	"errors"
	"fmt"
	"hash"
	"hash/crc32"
	"io"
	"net"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/minio/crc64nvme"
	"golang.org/x/sys/unix"

	"catena/s3api/body/md5x8"
)

// calibrationFile is the size of the part of a file that calibration overwrites. It is written first, so that no
// overwrite allocates blocks.
const calibrationFile = 64 << 20

// probe is one basic operation of a storage server. A request cannot cost less than the
// probes that it consists of.
type probe struct {
	name string
	size int64
	// run performs the operation on buf, which has size bytes. n counts the operations.
	run func(buf []byte, n int64) error
	// peer, if set, does the other end's work. It runs before each operation and is not measured. run must
	// not block then, because its duration counts as its CPU time.
	peer func(buf []byte) error
}

const (
	// socketPiece fits into the buffers of a socket.
	socketPiece = 64 << 10
	// directWriters is the number of concurrent writes that keep a disk busy.
	directWriters = 8
)

// Calibrate measures basic operations of this machine for a time d each, one after the other. Files are temporary and in
// dir. The data is in the processor's cache if it can be, so the results are lower bounds.
func Calibrate(ctx context.Context, dir string, d time.Duration) (out []Result, err error) {
	near, far, err := loopback()
	if err != nil {
		return nil, fmt.Errorf("bench: calibration: %w", err)
	}
	defer func() { err = errors.Join(err, near.Close(), far.Close()) }()
	file, direct, err := calibrationFiles(dir)
	if err != nil {
		return nil, fmt.Errorf("bench: calibration: %w", err)
	}
	defer func() { err = errors.Join(err, file.Close(), os.Remove(file.Name())) }()

	if direct != nil {
		defer func() { err = errors.Join(err, direct.Close()) }()
	}
	probes := slices.Concat(hashProbes(), socketProbes(near, far), fileProbes(file, direct))
	for _, p := range probes {
		r, err := p.measure(ctx, d)
		if err != nil {
			return out, fmt.Errorf("bench: calibration: %s: %w", p.name, err)
		}
		out = append(out, r)
	}
	return out, nil
}

func hashProbes() []probe {
	var md5s [md5x8.Lanes]hash.Hash
	for i := range md5s {
		md5s[i] = md5.New()
	}
	hashProbe := func(name string, h hash.Hash) probe {
		return probe{name: name, size: 256 << 10, run: func(b []byte, _ int64) error { _, err := h.Write(b); return err }}
	}
	return []probe{
		hashProbe("md5", md5.New()),
		{name: "md5 of 8 streams", size: 256 << 10, run: func(b []byte, _ int64) error {
			md5x8.Write(md5s[:], slices.Collect(slices.Chunk(b, len(b)/len(md5s))))
			return nil
		}},
		hashProbe("crc32c", crc32.New(crc32.MakeTable(crc32.Castagnoli))),
		hashProbe("crc64nvme", crc64nvme.New()),
	}
}

// socketProbes returns the probes of a loopback connection. "send" and "receive" measure only the server's side.
// "copy" and "round trip" include both ends. A round trip answers a small request with 4 KiB.
func socketProbes(client, server net.Conn) []probe {
	unread := 0
	return []probe{
		{name: "copy", size: 256 << 10, run: func(b []byte, _ int64) error { return transfer(client, server, b) }},
		{name: "round trip", size: 4 << 10, run: func(b []byte, _ int64) error { return roundTrip(client, server, b) }},
		{
			name: "receive", size: socketPiece,
			peer: func(b []byte) error { _, err := client.Write(b); return err },
			run:  func(b []byte, _ int64) error { _, err := io.ReadFull(server, b); return err },
		},
		{ // the last one, because it leaves bytes in the connection
			name: "send", size: socketPiece,
			peer: func(b []byte) error { _, err := io.ReadFull(client, b[:unread]); return err },
			run:  func(b []byte, _ int64) (err error) { unread, err = server.Write(b); return err },
		},
	}
}

// fileProbes returns the probes of a file. "read" and "write" copy cached pages. "sync" writes 4 KiB durably, as a log
// does for a group of requests. The appends write new blocks and sync them. direct may be nil.
func fileProbes(file, direct *os.File) []probe {
	probes := []probe{
		{name: "read", size: 1 << 20, run: func(b []byte, n int64) error { _, err := file.ReadAt(b, nthOffset(b, n)); return err }},
		{name: "write", size: 1 << 20, run: func(b []byte, n int64) error { return overwrite(file, b, n) }},
		{name: "sync", size: 4 << 10, run: func(b []byte, n int64) error { return errors.Join(overwrite(file, b, n), syncData(file)) }},
		{name: "buffered append", size: 2 << 20, run: func(b []byte, _ int64) error { return appendSynced(file, b, 1) }},
	}
	if direct == nil {
		return probes
	}
	return append(probes,
		probe{name: "direct append", size: 2 << 20, run: func(b []byte, _ int64) error { return appendSynced(direct, b, 1) }},
		probe{name: "8 direct appends", size: 32 << 20, run: func(b []byte, _ int64) error { return appendSynced(direct, b, directWriters) }},
	)
}

// measure repeats the operation until d is over.
func (p probe) measure(ctx context.Context, d time.Duration) (Result, error) {
	buf, err := unix.Mmap(-1, 0, int(p.size), unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE) // direct writes need aligned memory
	if err != nil {
		return Result{}, err
	}
	defer func() { _ = unix.Munmap(buf) }()
	preferHugePages(buf)
	fill(buf, 1, 0)
	if _, err := p.once(buf, 0); err != nil { // not measured: it warms up caches
		return Result{}, err
	}
	t, began, cpu := newTally(), time.Now(), clientCPU()
	var busy time.Duration
	for ctx.Err() == nil && (t.ops == 0 || time.Since(began) < d) {
		took, err := p.once(buf, t.ops)
		if err != nil {
			return Result{}, err
		}
		t.addSuccess(took, p.size, 0)
		busy += took
	}
	if cpu = clientCPU() - cpu; p.peer != nil {
		cpu = busy
	}
	r := newResult("this machine", p.name, p.size, 1, t, busy)
	r.Server = newCost(cpu, 0, t.ops, t.bytes)
	return r, ctx.Err()
}

// once performs the n-th operation and returns its duration.
func (p probe) once(buf []byte, n int64) (time.Duration, error) {
	if p.peer != nil {
		if err := p.peer(buf); err != nil {
			return 0, err
		}
	}
	start := time.Now()
	err := p.run(buf, n)
	return time.Since(start), err
}

// calibrationFiles creates and fills a temporary file. direct writes to it without the page cache; it is
// nil if the file system does not support that.
func calibrationFiles(dir string) (file, direct *os.File, err error) {
	if file, err = os.CreateTemp(dir, ".catena-bench-*"); err != nil {
		return nil, nil, err
	}
	chunk := make([]byte, 1<<20)
	fill(chunk, 2, 0)
	for n := int64(0); n < calibrationFile>>20 && err == nil; n++ {
		err = overwrite(file, chunk, n)
	}
	if err = errors.Join(err, file.Sync()); err != nil {
		return nil, nil, errors.Join(err, file.Close(), os.Remove(file.Name()))
	}
	return file, openDirect(file.Name()), nil
}

// nthOffset returns the n-th multiple of the size of b, modulo the file size.
func nthOffset(b []byte, n int64) int64 { return n * int64(len(b)) % calibrationFile }

func overwrite(f *os.File, b []byte, n int64) error {
	_, err := f.WriteAt(b, nthOffset(b, n))
	return err
}

// appendSynced appends b durably, using n concurrent writes. It sets the length first, because file systems
// serialize writes that extend a file.
func appendSynced(f *os.File, b []byte, n int) error {
	end, err := f.Seek(0, io.SeekEnd)
	if err == nil {
		err = f.Truncate(end + int64(len(b)))
	}
	if err != nil {
		return err
	}
	errs, size := make([]error, n), len(b)/n
	var all sync.WaitGroup
	for i := range n {
		all.Go(func() { _, errs[i] = f.WriteAt(b[i*size:][:size], end+int64(i*size)) })
	}
	all.Wait()
	return errors.Join(append(errs, syncData(f))...)
}

// roundTrip sends a part of b as a request, and b as its response. Both fit into the sockets' buffers.
func roundTrip(client, server net.Conn, b []byte) error {
	send := func(from, to net.Conn, b []byte) error {
		_, err := from.Write(b)
		if err == nil {
			_, err = io.ReadFull(to, b)
		}
		return err
	}
	return errors.Join(send(client, server, b[:512]), send(server, client, b))
}

// loopback returns both ends of a TCP connection.
func loopback() (near, far net.Conn, err error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, nil, err
	}
	defer l.Close()
	if near, err = net.Dial("tcp", l.Addr().String()); err != nil {
		return nil, nil, err
	}
	if far, err = l.Accept(); err != nil {
		return nil, nil, errors.Join(err, near.Close())
	}
	return near, far, nil
}

// transfer sends b from one end to the other.
func transfer(from, to net.Conn, b []byte) error {
	sent := make(chan error, 1)
	go func() {
		_, err := from.Write(b)
		sent <- err
	}()
	_, err := io.CopyN(io.Discard, to, int64(len(b)))
	return errors.Join(err, <-sent)
}

package bench

import (
	"context"
	"crypto/md5"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"net"
	"os"
	"time"

	"golang.org/x/sys/unix"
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
}

// Calibrate measures basic operations of this machine for a time d each, one after the other and
// without concurrency. Writes go to a temporary file in dir. "copy" sends data over a
// loopback connection, and "round trip" answers a small request with 4 KiB. Their CPU time includes both ends.
// "write" overwrites cached pages. "sync" writes 4 KiB durably, as a log does for a group of requests. "buffered append" and
// "direct append" write new blocks and sync them, with and without the page cache.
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

	md, table := md5.New(), crc32.MakeTable(crc32.Castagnoli)
	probes := []probe{
		{"md5", 1 << 20, func(b []byte, _ int64) error { _, _ = md.Write(b); return nil }},
		{"crc32c", 1 << 20, func(b []byte, _ int64) error { crc32.Checksum(b, table); return nil }},
		{"copy", 256 << 10, func(b []byte, _ int64) error { return transfer(near, far, b) }},
		{"round trip", 4 << 10, func(b []byte, _ int64) error { return roundTrip(near, far, b) }},
		{"write", 1 << 20, func(b []byte, n int64) error { return overwrite(file, b, n) }},
		{"sync", 4 << 10, func(b []byte, n int64) error { return errors.Join(overwrite(file, b, n), syncData(file)) }},
		{"buffered append", 2 << 20, func(b []byte, _ int64) error { return appendSynced(file, b) }},
	}
	if direct != nil {
		defer func() { err = errors.Join(err, direct.Close()) }()
		probes = append(probes, probe{"direct append", 2 << 20, func(b []byte, _ int64) error { return appendSynced(direct, b) }})
	}
	for _, p := range probes {
		r, err := p.measure(ctx, d)
		if err != nil {
			return out, fmt.Errorf("bench: calibration: %s: %w", p.name, err)
		}
		out = append(out, r)
	}
	return out, nil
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
	if err := p.run(buf, 0); err != nil { // not measured: it warms up caches
		return Result{}, err
	}
	t, began, cpu := newTally(), time.Now(), clientCPU()
	for ctx.Err() == nil && (t.ops == 0 || time.Since(began) < d) {
		start := time.Now()
		if err := p.run(buf, t.ops); err != nil {
			return Result{}, err
		}
		t.addSuccess(time.Since(start), p.size, 0)
	}
	r := newResult("this machine", p.name, p.size, 1, t, time.Since(began))
	r.Server = newCost(clientCPU()-cpu, 0, t.ops, t.bytes)
	return r, ctx.Err()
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

// overwrite writes b at the n-th multiple of its size, modulo the file size.
func overwrite(f *os.File, b []byte, n int64) error {
	_, err := f.WriteAt(b, n*int64(len(b))%calibrationFile)
	return err
}

// appendSynced appends b durably.
func appendSynced(f *os.File, b []byte) error {
	end, err := f.Seek(0, io.SeekEnd)
	if err == nil {
		_, err = f.WriteAt(b, end)
	}
	return errors.Join(err, syncData(f))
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

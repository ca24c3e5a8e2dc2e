package cluster

import (
	"context"
	"io"
	"math"

	"catena/chain"
	"catena/chain/tablet"
	"catena/s3api/cluster/internal/crypt"
	"catena/s3api/objects"
)

// store reads a body to its end, encrypts it if the request has keys, and stores it inline or in chunks. size is -1 if it is unknown.
// After an error, nothing remains that a row could refer to.
func (r *request) store(ctx context.Context, bucket chain.BucketID, body io.Reader, size int64) (*blob, error) {
	if r.keys == nil {
		return r.storeAsIs(ctx, bucket, body, size, plaintext)
	}
	if b, ok := body.(objects.Retainer); ok && (size < 0 || size > int64(r.c.cfg.Inline)) {
		if ring := (&retainedReader{c: r.c, from: body}); ring.grow(SmallFrame) {
			ring.release, body = b.Retain(), ring
			defer ring.close()
		}
	}
	if size > 0 {
		size = tablet.EncryptedSize(size)
	}
	// sio holds a package even if the budget is exhausted. Other requests then hold that much less.
	r.c.hold.takeAbove(tablet.PackageSize, math.MinInt64)
	defer r.c.hold.give(tablet.PackageSize)
	key := crypt.NewKey()
	stream := key.Encrypt(body)
	b, err := r.storeAsIs(ctx, bucket, stream, size, ciphertext)
	if err != nil || b.size == 0 {
		return b, err
	}
	size = crypt.PlainSize(b.size)
	b.describe(size, &tablet.Ciphertext{Size: b.size, CRC: stream.CRC(), Key: r.keys.key.SealDataKey(key, r.part, size)})
	return b, nil
}

// describe sets the size of a blob's plaintext, and the description of its stored bytes, which may be nil.
func (b *blob) describe(size int64, c *tablet.Ciphertext) {
	b.size, b.written, b.ciphertext = size, min(b.written, size), c
}

// storedForm is the form of stored bytes. Limits and quotas count plaintext in either.
type storedForm bool

const plaintext, ciphertext storedForm = false, true

func formOf(c *tablet.Ciphertext) storedForm { return c != nil }

func (f storedForm) storedSize(plain int64) int64 {
	if f == ciphertext {
		return tablet.EncryptedSize(plain)
	}
	return plain
}

func (f storedForm) plainSize(stored int64) int64 {
	if f == ciphertext {
		return crypt.PlainSize(stored)
	}
	return stored
}

// maxRetained is the number of blocks in a retainedReader.
const maxRetained = 5

// retainedReader reads a body through a ring of blocks. The body can then defer its MD5 and share it with others, although sio
// overwrites the plaintext at once. The ring grows as bytes arrive, while half of Config.HoldBudget stays free.
type retainedReader struct {
	c       *Cluster
	from    io.Reader
	release func(end int64) // see objects.Retainer
	// blocks has the oldest one first. All but the last are full. size is their total size, which is charged to the budget.
	blocks []buffer
	size   int64
	// unread and free are parts of the last block. offset is that of free in the body.
	unread, free []byte
	offset       int64
	err          error
}

// grow adds a block of n bytes, and reports whether there was room for it.
func (x *retainedReader) grow(n int) bool {
	if len(x.blocks) == maxRetained || !x.c.hold.takeAbove(int64(n), x.c.cfg.HoldBudget/2) {
		return false
	}
	block := buffer{from: &x.c.buffers}
	x.free = block.take(n)
	x.blocks, x.size = append(x.blocks, block), x.size+int64(n)
	return true
}

// reuseOldest makes the oldest block the last one.
func (x *retainedReader) reuseOldest() {
	oldest := x.blocks[0]
	x.blocks[copy(x.blocks, x.blocks[1:])], x.free = oldest, *oldest.bytes
	x.release(x.offset - x.size + int64(len(x.free)))
}

// Read implements io.Reader.
func (x *retainedReader) Read(p []byte) (int, error) {
	if len(x.unread) == 0 {
		if x.err != nil {
			return 0, x.err
		}
		if len(x.free) == 0 && !x.grow(chain.MaxFrame) {
			x.reuseOldest()
		}
		n, err := x.from.Read(x.free)
		x.unread, x.free, x.offset, x.err = x.free[:n], x.free[n:], x.offset+int64(n), err
	}
	n := copy(p, x.unread)
	x.unread = x.unread[n:]
	return n, nil
}

func (x *retainedReader) close() {
	x.release(math.MaxInt64)
	for i := range x.blocks {
		x.blocks[i].release()
	}
	x.c.hold.give(x.size)
}

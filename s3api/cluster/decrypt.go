package cluster

import (
	"context"
	"errors"
	"slices"

	"catena/chain/tablet"
	"catena/s3api/cluster/internal/crypt"
)

// streamsOf returns the streams of an encrypted blob in order. parts are those of its object.
func streamsOf(b *tablet.Part, parts tablet.PartList) []tablet.PartSize {
	if key := b.Layout.Ciphertext.Key; len(key) > 0 {
		return []tablet.PartSize{{Number: b.Number, Size: b.Size, Key: key}}
	}
	return slices.DeleteFunc(slices.Collect(parts.All()), func(p tablet.PartSize) bool { return p.Size == 0 })
}

// dataKey returns the key of a stream of the version that r reads.
func (r *request) dataKey(s tablet.PartSize) (*crypt.Key, error) {
	if err := r.keys.usable(); err != nil {
		return nil, err
	}
	key, err := r.keys.key.OpenDataKey(s.Key, s.Number, s.Size)
	return key, r.keyError(err)
}

// inlineBytes returns the plaintext that came with an object's row. It returns nil if a content has to read the object.
func (o *object) inlineBytes() ([]byte, error) {
	row := &o.row.Object
	c := row.Layout.Ciphertext
	switch {
	case len(o.row.Bytes) == 0 || row.Meta.IsEncrypted() != (c != nil):
		return nil, nil
	case c == nil:
		return o.row.Bytes, nil
	}
	key, err := o.req.dataKey(tablet.PartSize{Size: row.Size, Key: c.Key})
	if err != nil {
		return nil, err
	}
	b, err := key.DecryptAll(o.row.Bytes, row.Size)
	return b, o.req.keyError(err)
}

// decryptedContent reads an encrypted blob. It returns no byte of a package before that is authenticated, and holds no
// ciphertext between reads.
type decryptedContent struct {
	r    *request
	blob *tablet.PartResult
	// streams has the remaining ones. start is the offset of the first in the stored bytes, and pos that of the next byte in its plaintext.
	streams    []tablet.PartSize
	start, pos int64
}

// skipStreams removes the streams before the next byte. It returns false if none is left.
func (d *decryptedContent) skipStreams() bool {
	for ; len(d.streams) > 0 && d.pos >= d.streams[0].Size; d.streams = d.streams[1:] {
		d.start += tablet.EncryptedSize(d.streams[0].Size)
		d.pos -= d.streams[0].Size
	}
	return len(d.streams) > 0
}

// span ends with the package that crosses the end of a chunk or shard. So a read waits for one disk, and the next read has another.
func (d *decryptedContent) span(max int64) int64 {
	if !d.skipStreams() {
		return max // the read fails
	}
	from, to := packagesAt(d.pos, max, d.streams[0].Size)
	stored := d.storedFrom(from).span(tablet.EncryptedSize(to - from))
	to = min(to, from+roundUp(crypt.PlainSize(stored-1)+1, tablet.PackageSize))
	return min(max, to-d.pos)
}

// storedFrom returns the ciphertext from a package of the current stream on.
func (d *decryptedContent) storedFrom(off int64) content {
	return d.r.c.storedContent(d.blob, d.start+tablet.EncryptedSize(off))
}

func (d *decryptedContent) read(ctx context.Context, max int64, mem *buffer) ([]byte, error) {
	if !d.skipStreams() {
		return nil, d.r.keyError(crypt.ErrNotAuthentic)
	}
	key, err := d.r.dataKey(d.streams[0])
	if err != nil {
		return nil, err
	}
	from, to := packagesAt(d.pos, d.pos%tablet.PackageSize+max, d.streams[0].Size)
	plain, err := d.decrypt(ctx, key, from, to-from, mem)
	if errors.Is(err, crypt.ErrNotAuthentic) {
		return nil, d.r.keyError(err)
	} else if err != nil {
		return nil, err
	}
	plain = plain[d.pos-from : min(d.pos+max, to)-from]
	d.pos += int64(len(plain))
	return plain, nil
}

// decrypt returns n bytes of whole packages, from an offset in the current stream.
func (d *decryptedContent) decrypt(ctx context.Context, key *crypt.Key, from, n int64, mem *buffer) ([]byte, error) {
	stored, scratch := d.storedFrom(from), buffer{from: mem.from}
	defer scratch.release()
	first, err := stored.read(ctx, tablet.EncryptedSize(n), &scratch)
	if err != nil {
		return nil, err
	}
	// Decrypting in place keeps the bytes in the CPU's cache. A small piece is not charged, so it must not keep the larger scratch.
	var plain []byte
	if n > smallPiece && scratch.size() > 0 && int64(len(first)) == tablet.EncryptedSize(n) {
		plain, *mem, scratch = first[:n], scratch, *mem
	} else {
		plain = mem.take(int(n))
	}
	return plain, key.Decrypt(plain, from, func(max int64) (b []byte, err error) {
		if b, first = first, nil; b == nil {
			return stored.read(ctx, max, &scratch)
		}
		return b, nil
	})
}

// packagesAt returns the range of whole packages to decrypt for up to n bytes at pos, in a stream of the given size. The range is no
// longer than n, rounded up to a package. So it fits the charged memory, and the next read begins with a package.
func packagesAt(pos, n, size int64) (from, to int64) {
	from = pos - pos%tablet.PackageSize
	return from, min(from+roundUp(n, tablet.PackageSize), size)
}

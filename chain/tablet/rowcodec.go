package tablet

import (
	"encoding/hex"
	"strconv"
	"strings"

	"catena/chain/codec"
)

// Limits of the strings and lists in a row.
const (
	maxName  = 1024
	maxText  = 64 << 10
	maxPairs = 1024
	maxSums  = 8
	maxBlob  = 64 << 10 // for reserved fields

	maxPlainSum = 64
	maxSum      = maxPlainSum + 40 // if it is sealed
)

func (e *enc) pairs(n codec.Number, ps []Pair) {
	for _, p := range ps {
		e.msg(n, func(e *enc) { e.String(1, p.Name); e.String(2, p.Value) })
	}
}

func decPair(p *Pair, f codec.Field) error {
	switch f.Num {
	case 1:
		return f.String(&p.Name, maxName)
	case 2:
		return f.String(&p.Value, maxText)
	}
	return nil
}

func (e *enc) meta(m *Meta) {
	e.String(1, m.Owner)
	e.String(2, m.StorageClass)
	e.pairs(3, m.Headers)
	e.pairs(4, m.User)
	e.pairs(5, m.Tags)
	e.Bytes(7, m.Encryption)
	e.lock(8, &m.Lock)
	e.String(9, m.ACL)
	e.code(10, m.Code)
	e.envelope(11, m.Envelope)
	e.bound(12, m.MinCoded)
}

func decMeta(m *Meta, f codec.Field) error {
	switch f.Num {
	case 1:
		return f.String(&m.Owner, maxName)
	case 2:
		return f.String(&m.StorageClass, maxName)
	case 3:
		return codec.Add(&m.Headers, maxPairs, f, decPair)
	case 4:
		return codec.Add(&m.User, maxPairs, f, decPair)
	case 5:
		return codec.Add(&m.Tags, maxPairs, f, decPair)
	case 7:
		return f.Bytes(&m.Encryption, maxBlob)
	case 8:
		return f.Fields(m.Lock.field)
	case 9:
		return f.String(&m.ACL, maxBlob)
	case 10:
		return decCode(&m.Code, f)
	case 11:
		m.Envelope = &Envelope{}
		return f.Fields(m.Envelope.field)
	case 12:
		return decBound(&m.MinCoded, f)
	}
	return nil
}

func (e *enc) checksum(n codec.Number, c *Checksum) {
	if c.Algorithm == 0 {
		return
	}
	e.msg(n, func(e *enc) {
		e.Uint(1, uint64(c.Algorithm))
		e.Uint(2, uint64(c.Type))
		e.sum(3, c.Sum)
		e.Uint(4, uint64(c.Parts))
	})
}

func decChecksum(c *Checksum, f codec.Field) error {
	switch f.Num {
	case 1:
		return f.Uint8(&c.Algorithm)
	case 2:
		return f.Uint8(&c.Type)
	case 3:
		return f.Bytes(&c.Sum, maxSum)
	case 4:
		return f.Uint32(&c.Parts)
	}
	return nil
}

// extents omits a blob id that is the same as in the previous extent.
func (e *enc) extents(n codec.Number, es []Extent) {
	for i := range es {
		x := &es[i]
		e.msg(n, func(e *enc) {
			e.Uint(1, uint64(x.Chain))
			if i == 0 || es[i-1].Chunk.Blob != x.Chunk.Blob {
				e.Bytes(2, x.Chunk.Blob[:])
			}
			e.Uint(3, uint64(x.Chunk.Ordinal))
			e.Uint(4, uint64(x.Offset))
			e.Uint(5, uint64(x.Length))
			e.requireCodedIf(!x.Code.IsZero())
			e.Uint(6, uint64(x.Code.K))
			e.Uint(7, uint64(x.Code.M))
			e.Uint(8, uint64(x.ShardSize))
			e.Uint(9, x.Generation)
		})
	}
}

func decExtent(list *[]Extent, max int, f codec.Field) error {
	return codec.Add(list, max, f, func(x *Extent, f codec.Field) error {
		if n := len(*list); n > 1 && x.Chunk.Blob.IsZero() {
			x.Chunk.Blob = (*list)[n-2].Chunk.Blob
		}
		switch f.Num {
		case 1:
			return f.Uint((*uint64)(&x.Chain))
		case 2:
			return f.ID(&x.Chunk.Blob)
		case 3:
			return f.Uint32(&x.Chunk.Ordinal)
		case 4:
			return f.Uint32(&x.Offset)
		case 5:
			return f.Uint32(&x.Length)
		case 6:
			return f.Uint8(&x.Code.K)
		case 7:
			return f.Uint8(&x.Code.M)
		case 8:
			return f.Uint32(&x.ShardSize)
		case 9:
			return f.Uint(&x.Generation)
		}
		return nil
	})
}

func (e *enc) layout(n codec.Number, l *Layout) {
	if l.Kind == LayoutEmpty {
		return
	}
	e.msg(n, func(e *enc) {
		e.Uint(1, uint64(l.Kind))
		e.ID(2, l.Blob)
		e.ID(3, l.Upload)
		e.extents(4, l.Extents)
		e.ciphertext(5, l.Ciphertext)
	})
}

func decLayout(l *Layout, f codec.Field) error {
	err := f.Fields(func(f codec.Field) error {
		switch f.Num {
		case 1:
			return f.Uint8((*uint8)(&l.Kind))
		case 2:
			return f.ID(&l.Blob)
		case 3:
			return f.ID(&l.Upload)
		case 4:
			return decExtent(&l.Extents, MaxRowExtents, f)
		case 5:
			l.Ciphertext = &Ciphertext{}
			return f.Fields(l.Ciphertext.field)
		}
		return nil
	})
	// No release writes an empty layout, so one without a kind is damaged, and may locate chunks.
	if err == nil && (l.Kind == LayoutEmpty || l.Kind > LayoutUpload) {
		return f.Errorf("unknown layout")
	}
	return err
}

func (e *enc) partSizes(n codec.Number, ps []PartSize) {
	for _, p := range ps {
		if len(p.Key) > 0 {
			e.require(flagEncrypted)
		}
		e.msg(n, func(e *enc) { e.Uint(1, uint64(p.Number)); e.Sint(2, p.Size); e.sum(3, p.Sum); e.Bytes(4, p.Key) })
	}
}

func decPartSize(p *PartSize, f codec.Field) error {
	switch f.Num {
	case 1:
		return f.Uint32(&p.Number)
	case 2:
		return f.Size(&p.Size)
	case 3:
		return f.Bytes(&p.Sum, maxSum)
	case 4:
		return f.Bytes(&p.Key, maxSealedKey)
	}
	return nil
}

// etag encodes hex MD5 and "hex MD5-N" as bytes, and anything else as text.
func (e *enc) etag(n codec.Number, etag string) {
	sum, parts, dash := strings.Cut(etag, "-")
	var count uint64
	if dash {
		count, _ = strconv.ParseUint(parts, 10, 32) // checked below
	}
	raw, err := hex.AppendDecode(make([]byte, 0, 16), []byte(sum))
	if dash && (count == 0 || strconv.FormatUint(count, 10) != parts) || err != nil || len(raw) != 16 || strings.ToLower(sum) != sum {
		e.msg(n, func(e *enc) { e.String(3, etag) })
		return
	}
	e.msg(n, func(e *enc) { e.Bytes(1, raw); e.Uint(2, count) })
}

// hexETagSize is the length of an ETag that is an MD5. maxBinaryETag includes the longest number of parts.
const (
	hexETagSize   = 32
	maxBinaryETag = hexETagSize + len("-18446744073709551615")
)

func decETag(dst *string, f codec.Field) error {
	etag, err := appendETag(make([]byte, 0, maxBinaryETag), f) // on the stack
	*dst = string(etag)
	return err
}

// appendETag appends the text of an encoded ETag.
func appendETag(b []byte, f codec.Field) ([]byte, error) {
	var raw, text []byte
	var count uint64
	err := f.Fields(func(f codec.Field) error {
		switch f.Num {
		case 1:
			return f.Raw(&raw, 16)
		case 2:
			return f.Uint(&count)
		case 3:
			return f.Raw(&text, maxName)
		}
		return nil
	})
	if err != nil || len(text) > 0 {
		return append(b, text...), err
	}
	b = hex.AppendEncode(b, raw)
	if count > 0 {
		b = strconv.AppendUint(append(b, '-'), count, 10)
	}
	return b, nil
}

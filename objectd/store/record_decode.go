package store

import (
	"encoding/binary"

	"catena/chain"
	"catena/chain/codec"
	"catena/chain/data"
	"catena/chain/index"
	"catena/objectd/store/internal/format"
	"catena/objectd/store/internal/wal"
)

// decodeRecord decodes a record of the log. The result aliases it.
func decodeRecord(from wal.Record) (Record, error) {
	r, err := decodeFields(from.Fields, from.Payload)
	r.no, r.at, r.damaged = from.No, from.At, from.Damaged
	return r, err
}

// decodeFields decodes the fields of a record. The checksum is valid, so unknown content means
// that a newer version wrote it.
func decodeFields(fields, payload []byte) (r Record, err error) {
	var kind recordKind
	if err := format.Fields(fields, func(f codec.Field) error {
		switch f.Num {
		case 1:
			kind = recordKind(f.Value)
		case 2:
			return &Error{Kind: ErrTooNew, Op: "read record"}
		case 3:
			r.key.Chain = chain.ChainID(f.Value)
		case 4:
			r.key.Incarnation = f.Value
		case 5:
			r.origin = f.Value
		}
		return nil
	}); err != nil {
		return r, err
	}
	r.content, err = decodeContent(kind, fields, payload)
	return r, err
}

// decodeContent decodes the fields that depend on the record's kind.
func decodeContent(kind recordKind, fields, payload []byte) (content, error) {
	switch kind {
	case recCreate:
		of, _, err := decodeState(fields)
		return &createRecord{of}, err
	case recDrop:
		of, _, err := decodeState(fields)
		return &dropRecord{of}, err
	case recState:
		of, state, err := decodeState(fields)
		return &stateRecord{of, state}, err
	case recEntry:
		return decodeEntry(fields, payload)
	case recTruncate:
		return decodeTruncate(fields)
	case recPage:
		return decodePage(fields, payload)
	case recEndInstall:
		applied, err := decodeApplied(fields)
		return &endInstallRecord{applied}, err
	case recSeal, recClone:
		return decodeChunkRecord(fields)
	case recRemove:
		ids, _, err := decodeIDs(fields)
		return &removeRecord{ids}, err
	case recDropQuarantine:
		ids, no, err := decodeIDs(fields)
		return &dropQuarantineRecord{ids: ids, no: no}, err
	case recQuarantine:
		q, err := decodeQuarantineField(fields)
		return &quarantineRecord{copy: q}, err
	case recShorten:
		return decodeShorten(fields)
	case recImage:
		return decodeImage(fields)
	}
	return nil, &Error{Kind: ErrTooNew, Op: "read record"}
}

// decodeState decodes the fields of a state record. Those that create or drop a replica have no
// state.
func decodeState(b []byte) (of chain.Kind, state []byte, err error) {
	err = format.Fields(b, func(f codec.Field) error {
		switch f.Num {
		case 10:
			of = chain.Kind(f.Value)
		case 11:
			state = f.Data
		}
		return nil
	})
	return of, state, err
}

func decodeTruncate(b []byte) (*truncateRecord, error) {
	c := &truncateRecord{}
	err := format.Fields(b, func(f codec.Field) error {
		switch f.Num {
		case 10:
			c.seq = f.Value
		case 11:
			c.rev = f.Value
		}
		return nil
	})
	return c, err
}

func decodeChunkRecord(b []byte) (*chunkRecord, error) {
	chunk, err := decodeChunk(b)
	if err != nil {
		return nil, err
	}
	q, err := decodeQuarantineField(b)
	return &chunkRecord{chunk: chunk, replaced: q}, err
}

func decodeEntry(fields, payload []byte) (*entryRecord, error) {
	e := &entryRecord{}
	err := format.Fields(fields, func(f codec.Field) error {
		switch f.Num {
		case 10:
			e.Epoch.Recovery = uint32(f.Value)
		case 11:
			e.Epoch.N = f.Value
		case 12:
			e.Seq = f.Value
		case 13:
			e.PrevEpoch.Recovery = uint32(f.Value)
		case 14:
			e.PrevEpoch.N = f.Value
		case 15:
			e.PrevSeq = f.Value
		case 16:
			e.Digest = f.Value
		case 17:
			e.Rev = f.Value
		case 18:
			e.Time = int64(f.Value)
		case 19:
			return f.Fill(e.OpID[:])
		case 20:
			e.Body = f.Data
		case 21:
			e.Payload = payload
		}
		return nil
	})
	return e, err
}

func decodePage(fields, payload []byte) (*pageRecord, error) {
	p := &pageRecord{}
	err := format.Fields(fields, func(f codec.Field) error {
		if f.Num != 10 {
			return nil
		}
		var r pageRow
		var n uint64
		if err := format.Fields(f.Data, func(f codec.Field) error {
			switch f.Num {
			case 1:
				r.key = f.Data
			case 2:
				r.value = f.Data
			case 3:
				r.hasPayload, n = f.Value > 0, f.Value-1
			case 4:
				r.crc = uint32(f.Value)
			case 5:
				r.rev = f.Value
			case 6:
				r.origin = f.Value
			}
			return nil
		}); err != nil {
			return err
		}
		if r.hasPayload {
			if n > uint64(len(payload)) {
				return format.ErrFields
			}
			r.payload, payload = payload[:n:n], payload[n:]
		}
		p.rows = append(p.rows, r)
		return nil
	})
	return p, err
}

func decodeApplied(b []byte) (a index.Applied, err error) {
	err = format.Fields(b, func(f codec.Field) error {
		switch f.Num {
		case 10:
			a.Epoch.Recovery = uint32(f.Value)
		case 11:
			a.Epoch.N = f.Value
		case 12:
			a.Seq = f.Value
		case 16:
			a.Digest = f.Value
		case 17:
			a.Rev = f.Value
		case 18:
			a.Time = int64(f.Value)
		}
		return nil
	})
	return a, err
}

func decodeChunk(b []byte) (*sealedChunk, error) {
	c := &sealedChunk{}
	h := &c.header
	err := format.Fields(b, func(f codec.Field) (err error) {
		switch f.Num {
		case 10:
			h.ID, err = parseChunkKey(f.Data)
		case 11:
			return f.Fill(h.Bucket[:])
		case 12:
			h.Key = string(f.Data)
		case 13:
			h.Stamp = int64(f.Value)
		case 14:
			h.Size = uint32(f.Value)
		case 15:
			c.extent.FileNum = uint32(f.Value)
		case 16:
			c.extent.UseNum = f.Value
		case 17:
			c.extent.Off = int64(f.Value)
		case 18:
			c.extent.N = uint32(f.Value)
		case 19:
			if len(f.Data)%4 != 0 {
				return format.ErrFields
			}
			c.sums = make(data.Sums, len(f.Data)/4)
			for i := range c.sums {
				c.sums[i] = binary.LittleEndian.Uint32(f.Data[4*i:])
			}
		case 20:
			c.offset = uint32(f.Value)
		case 21:
			c.clone = true
		}
		return err
	})
	if err == nil && (len(c.sums) != int(c.extent.N+format.SumBlock-1)/format.SumBlock || uint64(c.offset)+uint64(h.Size) > uint64(c.extent.N)) {
		err = format.ErrFields
	}
	return c, err
}

func decodeIDs(b []byte) (ids []chain.ChunkID, no uint64, err error) {
	err = format.Fields(b, func(f codec.Field) error {
		switch f.Num {
		case 10:
			id, err := parseChunkKey(f.Data)
			ids = append(ids, id)
			return err
		case 11:
			no = f.Value
		}
		return nil
	})
	return ids, no, err
}

func decodeImage(b []byte) (*imageRecord, error) {
	m := &imageRecord{}
	err := format.Fields(b, func(f codec.Field) (err error) {
		switch f.Num {
		case 10:
			m.of = chain.Kind(f.Value)
		case 11:
			m.state = f.Data
		case 12:
			m.applied, err = decodeApplied(f.Data)
		case 13:
			m.share, err = decodeShare(f.Data)
		}
		return err
	})
	return m, err
}

func decodeQuarantine(b []byte) (*quarantinedCopy, error) {
	q := &quarantinedCopy{}
	err := format.Fields(b, func(f codec.Field) error {
		switch f.Num {
		case 23:
			q.why = string(f.Data)
		case 24:
			q.since = int64(f.Value)
		}
		return nil
	})
	if err == nil {
		q.chunk, err = decodeChunk(b)
	}
	return q, err
}

// decodeQuarantineField decodes field 22 of a record.
func decodeQuarantineField(fields []byte) (q *quarantinedCopy, err error) {
	err = format.Fields(fields, func(f codec.Field) (err error) {
		if f.Num == 22 {
			q, err = decodeQuarantine(f.Data)
		}
		return err
	})
	return q, err
}

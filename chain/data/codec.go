package data

import (
	"encoding/binary"

	"catena/chain"
	"catena/chain/codec"
)

// The encoding of a state is the version, a byte of incompatible flags, and fields.
const (
	version    = 1
	knownFlags = 0
)

var configFormat = codec.ConfigFormat{
	PutEpoch: putEpoch, DecodeEpoch: decodeEpoch, PutReplica: putReplica, DecodeReplica: decodeReplica,
}

// MarshalState encodes a replica's state.
func MarshalState(s *State) []byte {
	e := codec.Encoder{B: []byte{version, 0}}
	if !s.Config.Epoch.IsZero() {
		e.Raw(1, configFormat.Marshal(&s.Config))
	}
	e.Uint(2, s.Boot)
	if !s.CommitPath.IsZero() {
		putReplica(&e, 3, s.CommitPath)
	}
	if s.Feed != (FeedID{}) {
		var stream codec.Encoder
		putReplica(&stream, 1, s.Feed.Source)
		stream.Uint(2, s.Feed.Boot)
		stream.Uint(3, s.Feed.N)
		e.Raw(4, stream.B)
	}
	if s.SyncedTo != (chain.ChunkID{}) {
		putChunkID(&e, 5, s.SyncedTo)
	}
	e.Bool(6, s.SyncDone)
	for i := range s.Lost {
		e.Raw(8, marshalHeader(&s.Lost[i]))
	}
	e.Uint(9, s.PassedTo)
	return e.B
}

func marshalHeader(h *Header) []byte {
	var e codec.Encoder
	putChunkID(&e, 1, h.ID)
	e.ID(2, h.Bucket)
	e.String(3, h.Key)
	e.Sint(4, h.Stamp)
	e.Uint(5, uint64(h.Size))
	return e.B
}

func putChunkID(e *codec.Encoder, n codec.Number, id chain.ChunkID) {
	e.Raw(n, binary.BigEndian.AppendUint32(id.Blob[:len(id.Blob):len(id.Blob)], id.Ordinal))
}

// UnmarshalState decodes a replica's state and validates its configuration.
func UnmarshalState(b []byte) (s State, err error) {
	if len(b) < 2 || b[0] != version || b[1]&^knownFlags != 0 {
		return s, codec.Errorf("state", "damaged, or written by a newer release: %x", b[:min(len(b), 2)])
	}
	err = codec.Fields("state", b[2:], func(f codec.Field) error {
		switch f.Num {
		case 1:
			if err := configFormat.Decode(&s.Config, f); err != nil {
				return err
			}
			return s.Config.Validate()
		case 2:
			return f.Uint(&s.Boot)
		case 3:
			return decodeReplica(&s.CommitPath, f)
		case 4:
			return f.Fields(func(f codec.Field) error { return decodeStreamID(&s.Feed, f) })
		case 5:
			return decodeChunkID(&s.SyncedTo, f)
		case 6:
			return f.Bool(&s.SyncDone)
		case 8:
			var h Header
			err := f.Fields(func(f codec.Field) error { return decodeHeader(&h, f) })
			s.Lost = append(s.Lost, h)
			return err
		case 9:
			return f.Uint(&s.PassedTo)
		}
		return nil
	})
	if err == nil && s.Boot == 0 {
		err = codec.Errorf("state", "no boot number")
	}
	return s, err
}

func decodeHeader(h *Header, f codec.Field) error {
	switch f.Num {
	case 1:
		return decodeChunkID(&h.ID, f)
	case 2:
		return f.ID(&h.Bucket)
	case 3:
		return f.String(&h.Key, MaxKey)
	case 4:
		return f.Sint(&h.Stamp)
	case 5:
		return f.Uint32(&h.Size)
	}
	return nil
}

func decodeStreamID(id *FeedID, f codec.Field) error {
	switch f.Num {
	case 1:
		return decodeReplica(&id.Source, f)
	case 2:
		return f.Uint(&id.Boot)
	case 3:
		return f.Uint(&id.N)
	}
	return nil
}

func decodeChunkID(id *chain.ChunkID, f codec.Field) error {
	var b [20]byte
	err := f.Fill(b[:])
	copy(id.Blob[:], b[:])
	id.Ordinal = binary.BigEndian.Uint32(b[16:])
	return err
}

func putReplica(e *codec.Encoder, n codec.Number, r chain.ReplicaID) {
	e.Raw(n, binary.BigEndian.AppendUint64(r.Store[:len(r.Store):len(r.Store)], r.Incarnation))
}

func decodeReplica(r *chain.ReplicaID, f codec.Field) error {
	var b [24]byte
	err := f.Fill(b[:])
	copy(r.Store[:], b[:])
	r.Incarnation = binary.BigEndian.Uint64(b[16:])
	return err
}

func putEpoch(e *codec.Encoder, n codec.Number, v chain.Epoch) {
	var fields codec.Encoder
	fields.Uint(1, uint64(v.Recovery))
	fields.Uint(2, v.N)
	e.Raw(n, fields.B)
}

func decodeEpoch(e *chain.Epoch, f codec.Field) error {
	return f.Fields(func(f codec.Field) error {
		switch f.Num {
		case 1:
			return f.Uint32(&e.Recovery)
		case 2:
			return f.Uint(&e.N)
		}
		return nil
	})
}

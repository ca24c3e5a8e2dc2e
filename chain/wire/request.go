package wire

import (
	"catena/chain"
	"catena/chain/codec"
	"catena/chain/data"
	"catena/chain/tablet"
)

// Request is a call to one replica.
type Request struct {
	Chain   chain.ChainID
	Replica chain.ReplicaID
	Call    Call
}

// Call is one of the types below, or of those in peers.go and order.go.
type Call interface{ isCall() }

// Each call has the name and the arguments of a method of remote.Router.
type (
	// Propose sends a command to the head. The reply has an Answer.
	Propose struct{ Command *tablet.Command }
	// Query reads rows at the tail. The reply has a Result.
	Query struct{ Query tablet.Query }
	// OpenChunk opens a chunk at the head.
	OpenChunk struct {
		Epoch  chain.Epoch
		Header data.Header
	}
	// WriteChunk writes the next bytes of an open chunk.
	WriteChunk struct {
		Chunk  chain.ChunkID
		Offset uint32
		Bytes  []byte
	}
	// SealChunk completes a chunk.
	SealChunk struct {
		Chunk chain.ChunkID
		Sums  data.Sums
	}
	// PutChunk is OpenChunk, one WriteChunk and SealChunk. It needs chain.FeatureCapacity.
	PutChunk struct {
		Epoch  chain.Epoch
		Header data.Header
		Bytes  []byte
		Sums   data.Sums
	}
	// AbortChunk discards an open chunk. It has no reply.
	AbortChunk struct{ Chunk chain.ChunkID }
	// CloneChunk creates a chunk that shares bytes with Old.
	CloneChunk struct {
		Epoch  chain.Epoch
		Header data.Header
		Old    chain.ChunkID
		Offset uint32
	}
	// RemoveChunks removes chunks.
	RemoveChunks struct{ Chunks []chain.ChunkID }
	// ProbeChain asks the head to confirm its epoch.
	ProbeChain struct{ Epoch chain.Epoch }
	// ReadChunk reads part of a sealed chunk. The reply has Bytes.
	ReadChunk struct {
		Chunk          chain.ChunkID
		Offset, Length uint32
	}
	// ListChunks lists sealed chunks. The reply has Headers and More.
	ListChunks struct {
		After chain.ChunkID
		Max   int
	}
	// LostChunks is like ListChunks, for the chunks that no member could read.
	LostChunks struct {
		After chain.ChunkID
		Max   int
	}
)

func (Propose) isCall()      {}
func (Query) isCall()        {}
func (OpenChunk) isCall()    {}
func (WriteChunk) isCall()   {}
func (SealChunk) isCall()    {}
func (PutChunk) isCall()     {}
func (AbortChunk) isCall()   {}
func (CloneChunk) isCall()   {}
func (RemoveChunks) isCall() {}
func (ProbeChain) isCall()   {}
func (ReadChunk) isCall()    {}
func (ListChunks) isCall()   {}
func (LostChunks) isCall()   {}

// EncodeRequest encodes a request. The payload is the command of a Propose, or the uncopied bytes
// of a WriteChunk or PutChunk.
func EncodeRequest(r Request) (head, payload []byte) {
	switch c := r.Call.(type) {
	case Propose:
		payload = tablet.EncodeCommand(c.Command)
	case WriteChunk:
		payload = c.Bytes
	case PutChunk:
		payload = c.Bytes
	}
	return encode(&r, request, 0), payload
}

// DecodeRequest decodes a request. The result shares memory with head and payload.
func DecodeRequest(head, payload []byte) (r Request, err error) {
	if err := decode("request", head, &r, request); err != nil {
		return Request{}, err
	}
	switch c := r.Call.(type) {
	case nil:
		err = codec.Errorf("request", "unknown call")
	case Propose:
		c.Command, err = tablet.DecodeCommand(payload)
		r.Call = c
	case WriteChunk:
		c.Bytes = payload
		r.Call = c
	case PutChunk:
		c.Bytes = payload
		r.Call = c
	}
	return r, err
}

func request(v *codec.Visitor, r *Request) {
	codec.Uint(v, 1, &r.Chain)
	codec.Nested(v, 2, &r.Replica, replicaID)
	codec.Case(v, 16, &r.Call, codec.NoFields[Propose])
	codec.Case(v, 17, &r.Call, query)
	codec.Case(v, 18, &r.Call, openChunk)
	codec.Case(v, 19, &r.Call, writeChunk)
	codec.Case(v, 20, &r.Call, sealChunk)
	codec.Case(v, 21, &r.Call, abortChunk)
	codec.Case(v, 22, &r.Call, cloneChunk)
	codec.Case(v, 23, &r.Call, removeChunks)
	codec.Case(v, 24, &r.Call, probeChain)
	codec.Case(v, 25, &r.Call, readChunk)
	codec.Case(v, 26, &r.Call, listChunks)
	codec.Case(v, 27, &r.Call, lostChunks)
	codec.Case(v, 28, &r.Call, memberRequest)
	codec.Case(v, 29, &r.Call, copyRequest)
	codec.Case(v, 30, &r.Call, codec.NoFields[CheckDisks])
	codec.Case(v, 31, &r.Call, putChunk)
	codec.Case(v, 32, &r.Call, orderRequest)
}

func query(v *codec.Visitor, c *Query) { codec.Nested(v, 1, &c.Query, tablet.QuerySchema) }

func openChunk(v *codec.Visitor, c *OpenChunk) {
	codec.Nested(v, 1, &c.Epoch, epoch)
	codec.Nested(v, 2, &c.Header, header)
}

func writeChunk(v *codec.Visitor, c *WriteChunk) {
	codec.Nested(v, 1, &c.Chunk, codec.ChunkID)
	codec.Uint(v, 2, &c.Offset)
}

func sealChunk(v *codec.Visitor, c *SealChunk) {
	codec.Nested(v, 1, &c.Chunk, codec.ChunkID)
	codec.Uint32s(v, 2, &c.Sums)
}

func putChunk(v *codec.Visitor, c *PutChunk) {
	codec.Nested(v, 1, &c.Epoch, epoch)
	codec.Nested(v, 2, &c.Header, header)
	codec.Uint32s(v, 3, &c.Sums)
}

func abortChunk(v *codec.Visitor, c *AbortChunk) { codec.Nested(v, 1, &c.Chunk, codec.ChunkID) }

func cloneChunk(v *codec.Visitor, c *CloneChunk) {
	codec.Nested(v, 1, &c.Epoch, epoch)
	codec.Nested(v, 2, &c.Header, header)
	codec.Nested(v, 3, &c.Old, codec.ChunkID)
	codec.Uint(v, 4, &c.Offset)
}

func removeChunks(v *codec.Visitor, c *RemoveChunks) { codec.List(v, 1, &c.Chunks, codec.ChunkID) }

func probeChain(v *codec.Visitor, c *ProbeChain) { codec.Nested(v, 1, &c.Epoch, epoch) }

func readChunk(v *codec.Visitor, c *ReadChunk) {
	codec.Nested(v, 1, &c.Chunk, codec.ChunkID)
	codec.Uint(v, 2, &c.Offset)
	codec.Uint(v, 3, &c.Length)
}

func listChunks(v *codec.Visitor, c *ListChunks) {
	codec.Nested(v, 1, &c.After, codec.ChunkID)
	codec.Int(v, 2, &c.Max)
}

func lostChunks(v *codec.Visitor, c *LostChunks) {
	codec.Nested(v, 1, &c.After, codec.ChunkID)
	codec.Int(v, 2, &c.Max)
}

package wire

import (
	"catena/chain"
	"catena/chain/codec"
	"catena/chain/data"
)

// OrderRequest asks a store about the chunks of some replicas, in the order of its disk. Only the store of the request's replica
// matters. The reply has an Order, and Bytes after a read. Release 0.4 refuses the call, and the caller then works by id.
//
// A request without Max, Read and Close only asks for OrderReply.Total.
type OrderRequest struct {
	// List is chosen by the caller. The store sorts once for all requests that have it.
	List     uint64
	Replicas []OrderedReplica
	// Max asks for the chunks that follow After, which is empty or the Next of a reply.
	Max   int
	After []byte
	// Read asks for the bytes of these chunks, in a turn of this Urgency. The store reads them in the order of its disk.
	Read    []OrderedChunk
	Urgency uint8
	// Close ends the list.
	Close bool
}

// OrderedReplica names a replica of the store.
type OrderedReplica struct {
	Chain       chain.ChainID
	Incarnation uint64
}

// OrderedChunk is a chunk that a replica had when its store sorted the list.
type OrderedChunk struct {
	Chain  chain.ChainID
	Header data.Header
	// IsClone is set if it has the same bytes on disk as the chunk before it.
	IsClone bool
}

// OrderReply is the reply to an OrderRequest.
type OrderReply struct {
	// Total is the number of chunks that each of the replicas has now.
	Total []int64
	// Chunks is empty while the store sorts. Done is set if no chunk follows.
	Chunks []OrderedChunk
	Next   []byte
	Done   bool
	// Failed has the indexes of the chunks that could not be read. Their places in the bytes have no meaning.
	Failed []int
}

func (OrderRequest) isCall() {}

func orderRequest(v *codec.Visitor, q *OrderRequest) {
	codec.Uint(v, 1, &q.List)
	codec.List(v, 2, &q.Replicas, orderedReplica)
	codec.Int(v, 3, &q.Max)
	v.Bytes(4, &q.After)
	codec.List(v, 5, &q.Read, orderedChunk)
	codec.Uint(v, 6, &q.Urgency)
	v.Bool(7, &q.Close)
}

func orderedReplica(v *codec.Visitor, r *OrderedReplica) {
	codec.Uint(v, 1, &r.Chain)
	codec.Uint(v, 2, &r.Incarnation)
}

func orderedChunk(v *codec.Visitor, c *OrderedChunk) {
	codec.Uint(v, 1, &c.Chain)
	codec.Nested(v, 2, &c.Header, header)
	v.Bool(3, &c.IsClone)
}

func orderReply(v *codec.Visitor, r *OrderReply) {
	codec.List(v, 1, &r.Total, func(v *codec.Visitor, n *int64) { codec.Int(v, 1, n) })
	codec.List(v, 2, &r.Chunks, orderedChunk)
	v.Bytes(3, &r.Next)
	v.Bool(4, &r.Done)
	codec.List(v, 5, &r.Failed, func(v *codec.Visitor, i *int) { codec.Int(v, 1, i) })
}

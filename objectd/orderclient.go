package objectd

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"time"

	"catena/chain"
	"catena/chain/wire"
)

// OrderAsker calls Node.AskOrder on the node of a store. If Peers do not implement it, repairs from other nodes go by id.
type OrderAsker interface {
	AskOrder(ctx context.Context, at chain.StoreID, q wire.OrderRequest) (wire.OrderReply, []byte, error)
}

// diskOrder lists the chunks of some replicas of one store, on any node, in the order of its disk. orderserver.go has the other side.
// Every call fails if the store runs release 0.4. Only read may be called concurrently.
type diskOrder struct {
	members  *memberClient
	at       chain.StoreID
	replicas []wire.OrderedReplica
	list     uint64
	after    []byte
}

var errBadOrderReply = errors.New("the reply does not match the request")

// inDiskOrder returns a list of replicas of a store. The store sorts at the first call of next, and the caller must then close the list.
func (mc *memberClient) inDiskOrder(at chain.StoreID, replicas []wire.OrderedReplica) *diskOrder {
	return &diskOrder{members: mc, at: at, replicas: replicas, list: rand.Uint64()}
}

// count returns the number of chunks of each replica. It does not use the disk.
func (o *diskOrder) count(ctx context.Context) ([]int64, error) {
	reply, _, err := o.ask(ctx, peerTimeout, wire.OrderRequest{})
	if err == nil && len(reply.Total) != len(o.replicas) {
		err = errBadOrderReply
	}
	return reply.Total, err
}

// next returns the next page, or io.EOF. While the store sorts, it returns an empty page about once a second. It may be called
// again after an error.
func (o *diskOrder) next(ctx context.Context) ([]wire.OrderedChunk, error) {
	reply, _, err := o.ask(ctx, peerTimeout, wire.OrderRequest{Max: orderPage, After: o.after})
	switch {
	case err != nil:
		return nil, err
	case reply.Done:
		return nil, io.EOF
	case len(reply.Chunks) > 0:
		o.after = reply.Next
	}
	return reply.Chunks, nil
}

// read returns the bytes of each chunk, or nil if the store cannot read it. The store may return a chunk that was removed since
// the sort. The chunks may have sched.MaxBatch bytes, and one chunk more.
func (o *diskOrder) read(ctx context.Context, chunks []wire.OrderedChunk, urgency uint8) (contents [][]byte, err error) {
	for len(chunks) > 0 {
		n := len(chunks)
		for !o.members.IsLocal(o.at) && n > 1 && totalSize(chunks[:n]) > chain.MaxChunk { // a message has no room for more
			n /= 2
		}
		reply, b, err := o.ask(ctx, rebuildTimeout, wire.OrderRequest{Read: chunks[:n], Urgency: urgency})
		if err != nil {
			return nil, err
		}
		if len(b) != totalSize(chunks[:n]) {
			return nil, errBadOrderReply
		}
		for i, c := range chunks[:n] {
			content := b[:c.Header.Size]
			if b = b[c.Header.Size:]; len(reply.Failed) > 0 && reply.Failed[0] == i {
				content, reply.Failed = nil, reply.Failed[1:]
			}
			contents = append(contents, content)
		}
		chunks = chunks[n:]
	}
	return contents, nil
}

// close frees the memory and the scratch file of the sort.
func (o *diskOrder) close() {
	_, _, _ = o.ask(o.members.background, broadcastTimeout, wire.OrderRequest{Close: true}) // otherwise the list expires
}

func (o *diskOrder) ask(ctx context.Context, timeout time.Duration, q wire.OrderRequest) (wire.OrderReply, []byte, error) {
	q.List, q.Replicas = o.list, o.replicas
	if o.members.IsLocal(o.at) {
		return o.members.local.AskOrder(ctx, o.at, q)
	}
	var b []byte
	reply, err := callPeer(ctx, o.members.nodeView, timeout, func(ctx context.Context, p Peers) (reply wire.OrderReply, err error) {
		asker, ok := p.(OrderAsker)
		if !ok {
			return reply, errors.ErrUnsupported
		}
		reply, b, err = asker.AskOrder(ctx, o.at, q)
		return reply, err
	})
	return reply, b, err
}

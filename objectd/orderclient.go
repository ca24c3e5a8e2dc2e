package objectd

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"slices"
	"time"

	"catena/chain"
	"catena/chain/transport/retry"
	"catena/chain/wire"

	"golang.org/x/sync/errgroup"
)

// OrderAsker calls Node.AskOrder on the node of a store. If Peers do not implement it, repairs from other nodes go by id.
type OrderAsker interface {
	AskOrder(ctx context.Context, at chain.StoreID, q wire.OrderRequest) (wire.OrderReply, []byte, error)
}

// diskOrder lists the chunks of some replicas of one store, on any node, in the order of its disk. orderserver.go has the other side.
// Every call fails if the store runs release 0.4. Only read and keepAlive may be called concurrently.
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

// keepAlive keeps the store from dropping the list until ctx ends. A caller with several lists needs that while it waits for the
// sort of one. Otherwise each could expire during the next sort of another, after only one page.
func (o *diskOrder) keepAlive(ctx context.Context) {
	for retry.Pause(ctx, orderLife/4) {
		_, _ = o.count(ctx) // next notices a failed store
	}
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
func (o *diskOrder) read(ctx context.Context, chunks []wire.OrderedChunk, urgency uint8) ([][]byte, error) {
	contents := make([][]byte, len(chunks))
	calls, ctx := errgroup.WithContext(ctx)
	calls.SetLimit(2) // The disk reads one part while the link carries the previous one.
	for from, to := 0, 0; from < len(chunks); from = to {
		to = from + o.countForCall(chunks[from:])
		part, into := chunks[from:to], contents[from:to]
		calls.Go(func() error { return o.readPart(ctx, part, urgency, into) })
	}
	return contents, calls.Wait()
}

// countForCall returns how many of the first chunks one call can read. A message between nodes has room for chain.MaxChunk.
func (o *diskOrder) countForCall(chunks []wire.OrderedChunk) int {
	bytes := 0
	for n, c := range chunks {
		if bytes += int(c.Header.Size); n > 0 && bytes > chain.MaxChunk && !o.members.IsLocal(o.at) {
			return n
		}
	}
	return len(chunks)
}

func (o *diskOrder) readPart(ctx context.Context, chunks []wire.OrderedChunk, urgency uint8, into [][]byte) error {
	reply, b, err := o.ask(ctx, rebuildTimeout, wire.OrderRequest{Read: chunks, Urgency: urgency})
	if err != nil {
		return err
	}
	if len(b) != totalSize(chunks) {
		return errBadOrderReply
	}
	for i, c := range chunks {
		if !slices.Contains(reply.Failed, i) {
			into[i] = b[:c.Header.Size]
		}
		b = b[c.Header.Size:]
	}
	return nil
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

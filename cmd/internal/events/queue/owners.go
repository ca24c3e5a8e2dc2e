package queue

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/cespare/xxhash/v2"

	"catena/chain"
	"catena/chain/transport"
	"catena/chain/transport/retry"
)

const (
	serviceName = "queue"
	// maxOrder is enough for a batch of the longest keys, escaped.
	maxOrder = 128 << 10
	// storeTimeout limits the work of an owner for one order, besides the order's wait.
	storeTimeout = 5 * time.Second
	// replyMargin is the additional time for the network. Only an owner that hangs or is cut off exceeds it.
	replyMargin   = 2 * time.Second
	probeInterval = 250 * time.Millisecond
)

// owners sends each order to the gateway that owns its queue. All gateways rank the candidates alike, by a hash of the queue's name.
// The owner is the first that answers. Two gateways that cannot reach each other may both serve a queue, which only repeats messages.
type owners struct {
	cfg   *Config
	self  chain.NodeID    // zero without a network
	ctx   context.Context // ends the probes
	local func(context.Context, order) (reply, error)

	mu sync.Mutex
	// silent has the gateways that have failed an order, until they answer a probe.
	silent map[chain.NodeID]bool
}

// find returns the owner of a queue.
func (o *owners) find(queue string) chain.NodeID {
	owner := o.self
	if o.cfg.Endpoint == nil {
		return owner
	}
	rank := func(id chain.NodeID) uint64 { return xxhash.Sum64(append(id[:], queue...)) }
	nodes := o.cfg.Map().Nodes
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, n := range nodes {
		if n.Roles.HasAny(chain.RoleGateway) && !o.silent[n.ID] && rank(n.ID) > rank(owner) {
			owner = n.ID
		}
	}
	return owner
}

// ask has the owner of a queue carry out an order. It is safe to repeat an order whose outcome is unknown at the next owner.
func (o *owners) ask(ctx context.Context, in order) (rep reply, err error) {
	for {
		owner := o.find(in.Queue.Name)
		if owner == o.self {
			rep, err = o.local(ctx, in)
			break
		}
		rep, err = o.call(ctx, owner, in, in.Wait+storeTimeout+replyMargin)
		if err == nil || ctx.Err() != nil {
			break
		}
		o.avoid(owner, err)
	}
	if rep.Failure != "" {
		return reply{}, errors.New(rep.Failure)
	}
	return rep, err
}

// call sends an order.
func (o *owners) call(ctx context.Context, to chain.NodeID, in order, timeout time.Duration) (reply, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return transport.CallJSONOn[reply](ctx, o.cfg.Endpoint, transport.LaneIndex, to, chain.RoleGateway, serviceName, in)
}

// avoid passes a gateway's queues on to the next candidates until it answers again.
func (o *owners) avoid(id chain.NodeID, cause error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.silent[id] {
		return
	}
	o.silent[id] = true
	o.cfg.Logger.Warn("owner of queues does not answer; messages in flight may be delivered again", "node", id, "err", cause)
	go o.probe(id)
}

// probe waits until a gateway answers or has left the cluster. It runs without consumers too. Otherwise the next one would
// reach a second owner.
func (o *owners) probe(id chain.NodeID) {
	for o.cfg.Map().Node(id) != nil {
		if !retry.Pause(o.ctx, probeInterval) {
			return
		}
		if _, err := o.call(o.ctx, id, order{}, replyMargin); err == nil {
			break
		}
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.silent, id)
}

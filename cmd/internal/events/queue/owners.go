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
	// maxRequestBytes is enough for a batch of the longest keys, escaped.
	maxRequestBytes = 128 << 10
	// storeTimeout limits the work of an owner for one request, besides the request's wait.
	storeTimeout = 5 * time.Second
	// replyMargin is the additional time for the network. Only an owner that hangs or is cut off exceeds it.
	replyMargin   = 2 * time.Second
	probeInterval = 250 * time.Millisecond
)

// owners sends each request to the gateway that owns its queue. All gateways rank each other in the same way, by a hash of the node's
// id and the queue's name. The owner is the highest that answers. Two gateways that cannot reach each other may both serve a queue,
// which only repeats messages.
type owners struct {
	cfg   *Config
	self  chain.NodeID    // zero without a network
	ctx   context.Context // ends the probes
	local func(context.Context, ownerRequest) (ownerReply, error)

	mu sync.Mutex
	// unreachable has the gateways that have failed to answer a request, until they answer a probe.
	unreachable map[chain.NodeID]bool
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
		if n.Roles.HasAny(chain.RoleGateway) && !o.unreachable[n.ID] && rank(n.ID) > rank(owner) {
			owner = n.ID
		}
	}
	return owner
}

// ask sends a request to the owner of its queue. If that does not answer, it asks the next gateway, since all requests are safe to
// repeat.
func (o *owners) ask(ctx context.Context, in ownerRequest) (rep ownerReply, err error) {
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
		o.markUnreachable(owner, err)
	}
	if rep.Failure != "" {
		return ownerReply{}, errors.New(rep.Failure)
	}
	return rep, err
}

// call sends a request.
func (o *owners) call(ctx context.Context, to chain.NodeID, in ownerRequest, timeout time.Duration) (ownerReply, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return transport.CallJSONOn[ownerReply](ctx, o.cfg.Endpoint, transport.LaneIndex, to, chain.RoleGateway, serviceName, in)
}

// markUnreachable passes a gateway's queues on to the next gateways in their ranking, until it answers again.
func (o *owners) markUnreachable(id chain.NodeID, cause error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.unreachable[id] {
		return
	}
	o.unreachable[id] = true
	o.cfg.Logger.Warn("owner of queues does not answer; messages in flight may be delivered again", "node", id, "err", cause)
	go o.probe(id)
}

// probe waits until a gateway answers or has left the cluster. It also runs while no consumer calls. Otherwise this gateway would send
// the next call to the substitute, while the others use the real owner.
func (o *owners) probe(id chain.NodeID) {
	for o.cfg.Map().Node(id) != nil {
		if !retry.Pause(o.ctx, probeInterval) {
			return
		}
		if _, err := o.call(o.ctx, id, ownerRequest{}, replyMargin); err == nil {
			break
		}
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.unreachable, id)
}

package raftlog

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// ErrCut is returned when the transport of either voter was cut, or the target does not exist.
var ErrCut = errors.New("raftlog: voter is unreachable")

// snapshotTimeouts is the time for sending a snapshot, as a multiple of Hub.Timeout.
const snapshotTimeouts = 10

// Hub connects the voters of one process. The library has an in-memory transport too, but it
// keeps stale state when a peer restarts, and delivers responses of a disconnected voter.
type Hub struct {
	// Timeout is the timeout of a call; default 2 s. Sending a snapshot may take ten times
	// as long. A call to a voter that was cut fails at once.
	Timeout time.Duration
	// Forward passes a request to Serve of the hub that has the target, and returns the response. It is
	// called for targets that are not attached here. If it is nil, they are unreachable.
	Forward func(ctx context.Context, target raft.ServerAddress, request []byte) ([]byte, error)
	// Admit returns an error if Serve must refuse a request with this term. Optional.
	Admit func(term uint64) error

	mu sync.Mutex
	// voters has the transports by the names of their voters: see Address.
	voters map[raft.ServerAddress]*Transport
}

// Attach returns the transport of a voter that is starting. It cuts the one that was attached
// under the same name before.
func (h *Hub) Attach(addr raft.ServerAddress, floor Floor) *Transport {
	t := &Transport{hub: h, floor: floor, addr: addr, consumer: make(chan raft.RPC)}
	t.ctx, t.cancel = context.WithCancel(context.Background())
	h.mu.Lock()
	if h.voters == nil {
		h.voters = map[raft.ServerAddress]*Transport{}
	}
	old := h.voters[addr]
	h.voters[addr] = t
	h.mu.Unlock()
	if old != nil {
		old.Cut()
	}
	return t
}

func (h *Hub) find(addr raft.ServerAddress) *Transport {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.voters[nameOf(addr)]
}

func (h *Hub) timeout() time.Duration {
	if h.Timeout > 0 {
		return h.Timeout
	}
	return 2 * time.Second
}

// StartElection makes a voter start an election at once, as a leadership transfer would. It is used
// when the leader is known to be dead.
func (h *Hub) StartElection(addr raft.ServerAddress) error {
	t := h.find(addr)
	if t == nil {
		return ErrCut
	}
	_, err := t.deliver(nil, &raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}}, nil, h.timeout())
	return err
}

// StepDown makes a candidate a follower in a newer term. The library has no call for that, and
// StartElection does not restart a candidate. So the candidate gets a vote request that it must
// refuse, because the log named in it is empty. A candidate that has won meanwhile ignores it.
func (h *Hub) StepDown(addr raft.ServerAddress, term uint64) error {
	t := h.find(addr)
	if t == nil {
		return ErrCut
	}
	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}
	_, err := t.deliver(nil, &raft.RequestVoteRequest{RPCHeader: header, Term: term}, nil, h.timeout())
	return err
}

// deposed is a term above all real ones.
const deposed = 1 << 62

// Depose makes a dead voter a follower, so that the library completes its commands. The voter
// must be dead: it then neither stores nor sends the term that Depose uses. Depose blocks while
// the voter's disk hangs.
func (t *Transport) Depose() {
	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}
	answer := make(chan raft.RPCResponse, 1)
	t.consumer <- raft.RPC{Command: &raft.AppendEntriesRequest{RPCHeader: header, Term: deposed}, RespChan: answer}
	<-answer
}

// Transport connects one voter to the Hub. It implements raft.Transport.
type Transport struct {
	hub      *Hub
	addr     raft.ServerAddress
	floor    Floor
	consumer chan raft.RPC
	incoming assembly
	// ctx ends when the transport is cut.
	ctx    context.Context
	cancel context.CancelFunc
	// onHeartbeat is the library's handler for heartbeats, and follows says when it may be used.
	onHeartbeat atomic.Pointer[func(raft.RPC)]
	follows     atomic.Pointer[func(term uint64) bool]
}

var (
	_ raft.Transport   = (*Transport)(nil)
	_ raft.WithPreVote = (*Transport)(nil)
	_ raft.WithClose   = (*Transport)(nil)
)

// Cut disconnects the voter permanently. Requests and responses that are on their way, in either
// direction, are dropped too.
func (t *Transport) Cut() { t.cancel() }

func (t *Transport) isCut() bool { return t.ctx.Err() != nil }

// Close implements raft.WithClose.
func (t *Transport) Close() error {
	t.Cut()
	t.hub.mu.Lock()
	defer t.hub.mu.Unlock()
	if t.hub.voters[t.addr] == t {
		delete(t.hub.voters, t.addr)
	}
	return nil
}

// call sends a request to another voter and returns its response.
func (t *Transport) call(target raft.ServerAddress, args any, data io.Reader, timeout time.Duration) (resp any, err error) {
	if t.isCut() {
		return nil, ErrCut
	}
	switch peer := t.hub.find(target); {
	case peer != nil:
		resp, err = peer.deliver(t.ctx.Done(), args, data, timeout)
	case t.hub.Forward != nil:
		resp, err = t.forward(target, args, data, timeout)
	default:
		return nil, fmt.Errorf("%w: %s", ErrCut, target)
	}
	if err == nil && t.isCut() {
		return nil, ErrCut
	}
	return resp, err
}

// deliver passes a request to this voter. from is closed when the sender is cut.
func (t *Transport) deliver(from <-chan struct{}, args any, data io.Reader, timeout time.Duration) (any, error) {
	if t.isCut() {
		return nil, ErrCut
	}
	if t.floor.refuses(args) {
		return nil, errBelowFloor
	}
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	answer := make(chan raft.RPCResponse, 1)
	rpc := raft.RPC{Command: args, Reader: data, RespChan: answer}
	if !t.handleHeartbeat(rpc) {
		select {
		case t.consumer <- rpc:
		case <-timer.C:
			return nil, fmt.Errorf("raftlog: %s does not take calls", t.addr)
		case <-t.ctx.Done():
			return nil, ErrCut
		case <-from:
			return nil, ErrCut
		}
	}
	select {
	case r := <-answer:
		// If the voter died while it handled the request, it was cut before it responded.
		// What it claims to have stored is not on its disk.
		if t.isCut() {
			return nil, ErrCut
		}
		return r.Response, r.Error
	case <-timer.C:
		return nil, fmt.Errorf("raftlog: %s does not answer", t.addr)
	case <-t.ctx.Done():
		return nil, ErrCut
	case <-from:
		return nil, ErrCut
	}
}

// copyResponse copies a response of the expected type to out.
func copyResponse[T any](out *T, resp any, err error) error {
	if err != nil {
		return err
	}
	r, ok := resp.(*T)
	if !ok {
		return fmt.Errorf("raftlog: unexpected response of type %T", resp)
	}
	*out = *r
	return nil
}

// Consumer implements raft.Transport.
func (t *Transport) Consumer() <-chan raft.RPC { return t.consumer }

// LocalAddr implements raft.Transport.
func (t *Transport) LocalAddr() raft.ServerAddress { return t.addr }

// AppendEntriesPipeline implements raft.Transport. The masters write too few entries to need it.
func (t *Transport) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

// AppendEntries implements raft.Transport.
func (t *Transport) AppendEntries(_ raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	r, err := t.call(target, args, nil, t.hub.timeout())
	return copyResponse(resp, r, err)
}

// RequestVote implements raft.Transport.
func (t *Transport) RequestVote(_ raft.ServerID, target raft.ServerAddress, args *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	r, err := t.call(target, args, nil, t.hub.timeout())
	return copyResponse(resp, r, err)
}

// RequestPreVote implements raft.WithPreVote.
func (t *Transport) RequestPreVote(_ raft.ServerID, target raft.ServerAddress, args *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	r, err := t.call(target, args, nil, t.hub.timeout())
	return copyResponse(resp, r, err)
}

// InstallSnapshot implements raft.Transport.
func (t *Transport) InstallSnapshot(_ raft.ServerID, target raft.ServerAddress, args *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	r, err := t.call(target, args, data, snapshotTimeouts*t.hub.timeout())
	return copyResponse(resp, r, err)
}

// TimeoutNow implements raft.Transport.
func (t *Transport) TimeoutNow(_ raft.ServerID, target raft.ServerAddress, args *raft.TimeoutNowRequest, resp *raft.TimeoutNowResponse) error {
	r, err := t.call(target, args, nil, t.hub.timeout())
	return copyResponse(resp, r, err)
}

// EncodePeer implements raft.Transport.
func (t *Transport) EncodePeer(_ raft.ServerID, addr raft.ServerAddress) []byte { return []byte(addr) }

// DecodePeer implements raft.Transport.
func (t *Transport) DecodePeer(b []byte) raft.ServerAddress { return raft.ServerAddress(b) }

// SetHeartbeatHandler implements raft.Transport. The handler answers heartbeats outside the library's main
// loop. It is used only after SetFollows.
func (t *Transport) SetHeartbeatHandler(handler func(raft.RPC)) {
	if handler == nil {
		t.onHeartbeat.Store(nil)
		return
	}
	t.onHeartbeat.Store(&handler)
}

// SetFollows lets the voter answer heartbeats while its main loop waits for the disk. follows reports whether
// it is a follower in a term. Only then is the library's handler used, because it then writes nothing. Otherwise
// it could wait for the disk beside the main loop, and overwrite a newer term with that of an old leader. That remains
// possible if the voter becomes a candidate between the check and the handler, as with the library's own transport.
func (t *Transport) SetFollows(follows func(term uint64) bool) { t.follows.Store(&follows) }

// handleHeartbeat answers a heartbeat of the voter's leader. It reports whether the request was one.
func (t *Transport) handleHeartbeat(rpc raft.RPC) bool {
	r, ok := rpc.Command.(*raft.AppendEntriesRequest)
	if !ok || len(r.Entries) > 0 || r.PrevLogEntry != 0 || r.PrevLogTerm != 0 || r.LeaderCommitIndex != 0 {
		return false
	}
	handler, follows := t.onHeartbeat.Load(), t.follows.Load()
	if handler == nil || follows == nil || !(*follows)(r.Term) {
		return false
	}
	(*handler)(rpc)
	return true
}

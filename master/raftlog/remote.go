package raftlog

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/hashicorp/raft"
)

// This file carries calls between the hubs of different processes. Both voters are checked for a cut as in a
// call within one process: the receiver by deliver, the sender by call.

// Address returns the address of a voter on a node. It names no host or port, so Raft's configuration stays
// valid when they change. Without a node, the address is the voter's name.
func Address(name, node string) raft.ServerAddress {
	if node == "" {
		return raft.ServerAddress(name)
	}
	return raft.ServerAddress(name + "@" + node)
}

// NodeOf returns the node of an address; empty if it has none.
func NodeOf(addr raft.ServerAddress) string {
	_, node, _ := strings.Cut(string(addr), "@")
	return node
}

func nameOf(addr raft.ServerAddress) raft.ServerAddress {
	name, _, _ := strings.Cut(string(addr), "@")
	return raft.ServerAddress(name)
}

// request is a call on the wire, as JSON. Exactly one of the pointers is set.
type request struct {
	To       raft.ServerAddress           `json:"to"`
	Append   *raft.AppendEntriesRequest   `json:"append,omitempty"`
	Vote     *raft.RequestVoteRequest     `json:"vote,omitempty"`
	PreVote  *raft.RequestPreVoteRequest  `json:"pre_vote,omitempty"`
	Timeout  *raft.TimeoutNowRequest      `json:"timeout,omitempty"`
	Snapshot *raft.InstallSnapshotRequest `json:"snapshot,omitempty"`
	Piece    *piece                       `json:"piece,omitempty"`
	// Data is the content of the snapshot, or of its piece.
	Data []byte `json:"data,omitempty"`
}

// set stores the arguments of a call, and returns an empty response of the matching type.
func (r *request) set(args any) (response any) {
	switch a := args.(type) {
	case *raft.RequestVoteRequest:
		r.Vote, response = a, &raft.RequestVoteResponse{}
	case *raft.RequestPreVoteRequest:
		r.PreVote, response = a, &raft.RequestPreVoteResponse{}
	case *raft.TimeoutNowRequest:
		r.Timeout, response = a, &raft.TimeoutNowResponse{}
	case *raft.InstallSnapshotRequest:
		r.Snapshot, response = a, &raft.InstallSnapshotResponse{}
	}
	return response
}

// args returns the arguments of the call.
func (r *request) args() (any, error) {
	switch {
	case r.Append != nil:
		for _, entry := range r.Append.Entries {
			if entry == nil {
				return nil, errors.New("raftlog: request has an empty entry")
			}
		}
		return r.Append, nil
	case r.Vote != nil:
		return r.Vote, nil
	case r.PreVote != nil:
		return r.PreVote, nil
	case r.Timeout != nil:
		return r.Timeout, nil
	case r.Snapshot != nil:
		return r.Snapshot, nil
	}
	return nil, errors.New("raftlog: unknown request")
}

// term returns the sender's term, if the request has one.
func (r *request) term() (term uint64, ok bool) {
	switch {
	case r.Append != nil:
		return r.Append.Term, true
	case r.Vote != nil:
		return r.Vote.Term, true
	case r.PreVote != nil:
		return r.PreVote.Term, true
	case r.Snapshot != nil:
		return r.Snapshot.Term, true
	}
	return 0, false
}

// forward sends a request to a voter of another process.
func (t *Transport) forward(target raft.ServerAddress, args any, data io.Reader, timeout time.Duration) (_ any, err error) {
	ctx, cancel := context.WithTimeout(t.ctx, timeout)
	defer cancel()
	if batch, ok := args.(*raft.AppendEntriesRequest); ok {
		return t.forwardEntries(ctx, target, *batch)
	}
	req := request{To: target}
	response := req.set(args)
	if data != nil {
		if req.Data, err = io.ReadAll(data); err != nil {
			return nil, fmt.Errorf("raftlog: read snapshot: %w", err)
		}
	}
	if len(req.Data) > maxPiece {
		return response, t.forwardPieces(ctx, req, response)
	}
	return response, t.exchange(ctx, req, response)
}

// exchange sends one request, and decodes its response.
func (t *Transport) exchange(ctx context.Context, req request, response any) error {
	b, err := json.Marshal(req)
	if err != nil {
		return err
	}
	if b, err = t.hub.Forward(ctx, req.To, b); err != nil {
		return err
	}
	if err := json.Unmarshal(b, response); err != nil {
		return fmt.Errorf("raftlog: response of %s: %w", req.To, err)
	}
	return nil
}

// Serve answers a request that another hub has passed to its Forward.
func (h *Hub) Serve(ctx context.Context, b []byte) ([]byte, error) {
	var req request
	if err := json.Unmarshal(b, &req); err != nil {
		return nil, fmt.Errorf("raftlog: request: %w", err)
	}
	if req.Piece != nil {
		req = request{To: req.To, Snapshot: req.Piece.Of, Piece: req.Piece, Data: req.Data}
	}
	args, err := req.args()
	if err != nil {
		return nil, err
	}
	if term, ok := req.term(); ok && h.Admit != nil {
		if err := h.Admit(term); err != nil {
			return nil, err
		}
	}
	t := h.find(req.To)
	if t == nil {
		return nil, fmt.Errorf("%w: %s", ErrCut, req.To)
	}
	if req.Piece != nil {
		if req.Data, err = t.incoming.add(req.Piece, req.Data); err != nil {
			return nil, err
		}
		if req.Data == nil {
			return json.Marshal(raft.InstallSnapshotResponse{})
		}
	}
	response, err := t.deliver(ctx.Done(), args, bytes.NewReader(req.Data), snapshotTimeouts*h.timeout())
	if err != nil {
		return nil, err
	}
	return json.Marshal(response)
}

package master

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"catena/chain"
	"catena/chain/transport"
)

// orderRequest is an Order on the wire.
type orderRequest struct {
	Order
	// Gzip is set if the caller reads a compressed Outcome.
	Gzip bool `json:"gzip"`
}

// maxPlainOutcome is the size above which an Outcome is compressed. A status takes over 1 KB for each chain that lacks a copy.
const maxPlainOutcome = 256 << 10

func (s *Server) serveOrderRequest(ctx context.Context, from transport.Peer, r orderRequest) (json.RawMessage, error) {
	out, err := s.serveOrder(ctx, from, r.Order)
	if err != nil {
		return nil, err
	}
	return r.encode(out)
}

func (r *orderRequest) encode(out Outcome) ([]byte, error) {
	plain, err := json.Marshal(out)
	if err != nil || !r.Gzip || len(plain) <= maxPlainOutcome {
		return plain, err
	}
	var b bytes.Buffer
	z := gzip.NewWriter(&b)
	_, err = z.Write(plain)
	err = errors.Join(err, z.Close())
	return b.Bytes(), err
}

// maxOutcome bounds an Outcome after decompression.
const maxOutcome = 512 << 20

// SendOrder calls the OrderService of a node.
func SendOrder(ctx context.Context, e *transport.Endpoint, to chain.NodeID, o Order) (out Outcome, err error) {
	reply, err := transport.CallJSON[json.RawMessage](ctx, e, to, chain.RoleMaster, OrderService, orderRequest{o, true})
	if err != nil {
		return out, err
	}
	var r io.Reader = bytes.NewReader(reply)
	if !bytes.HasPrefix(reply, []byte("{")) {
		r, err = gzip.NewReader(r)
	}
	if err == nil {
		err = json.NewDecoder(io.LimitReader(r, maxOutcome)).Decode(&out)
	}
	if err != nil {
		return out, fmt.Errorf("%s: decode reply of node %s: %w", OrderService, to, err)
	}
	return out, nil
}

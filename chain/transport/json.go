package transport

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"

	"catena/chain"
)

// bytesPerValue relates the number of values in a JSON request to its limit in bytes. Bytes alone do not bound the
// memory, because the three bytes of an empty element decode to a whole struct.
const bytesPerValue = 32

// HandleJSON is like Handle for a service whose requests and replies are JSON. That suits rare and small calls.
// It refuses a request of more than limit bytes, or with more than one comma for every 32 bytes of the limit.
// HandleJSON and CallJSON pass a json.RawMessage reply through without validating it.
func HandleJSON[In, Out any](e *Endpoint, service string, from chain.Roles, limit int, f func(context.Context, Peer, In) (Out, error)) {
	e.Handle(service, from, func(ctx context.Context, p Peer, m Message) (Message, error) {
		if commas := bytes.Count(m.Head, []byte{','}); len(m.Head) > limit || commas > limit/bytesPerValue {
			return Message{}, fmt.Errorf("%s: %w: %d bytes with %d commas, limits %d and %d", service, errTooLarge, len(m.Head), commas, limit, limit/bytesPerValue)
		}
		var in In
		if err := json.Unmarshal(m.Head, &in); err != nil {
			return Message{}, fmt.Errorf("%s: decode request: %w", service, err)
		}
		out, err := f(ctx, p, in)
		if err != nil {
			return Message{}, err
		}
		if raw, ok := any(out).(json.RawMessage); ok {
			return Message{Head: raw}, nil
		}
		head, err := json.Marshal(out)
		return Message{Head: head}, err
	})
}

// CallJSON calls a service of HandleJSON on LaneControl. See Request.ReplyFrom for replyFrom.
func CallJSON[Out any](ctx context.Context, e *Endpoint, to chain.NodeID, replyFrom chain.Roles, service string, in any) (out Out, err error) {
	return CallJSONOn[Out](ctx, e, LaneControl, to, replyFrom, service, in)
}

// CallJSONOn is like CallJSON on any lane. A large reply would delay the heartbeats on LaneControl.
func CallJSONOn[Out any](ctx context.Context, e *Endpoint, lane Lane, to chain.NodeID, replyFrom chain.Roles, service string, in any) (out Out, err error) {
	head, err := json.Marshal(in)
	if err != nil {
		return out, fmt.Errorf("%s: encode request: %w", service, err)
	}
	reply, err := e.Call(ctx, Request{To: to, Lane: lane, Service: service, Message: Message{Head: head}, ReplyFrom: replyFrom})
	if err != nil {
		return out, err
	}
	if raw, ok := any(&out).(*json.RawMessage); ok {
		*raw = reply.Head
		return out, nil
	}
	if err := json.Unmarshal(reply.Head, &out); err != nil {
		return out, fmt.Errorf("%s: decode reply of node %s: %w", service, to, err)
	}
	return out, nil
}

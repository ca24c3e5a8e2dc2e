package wire

import (
	"fmt"

	"catena/chain"
	"catena/chain/codec"
	"catena/chain/data"
	"catena/chain/index"
)

// EncodeEnvelope encodes an envelope. The payload is the uncopied bytes of a data.MsgFrame or
// data.MsgPiece; other messages have none.
func EncodeEnvelope(env chain.Envelope) (head, payload []byte, err error) {
	head = encode(&env, envelope, contentSize(env.Msg))
	if kindOf(env.Msg) == 0 || !hasMessage(head) {
		return nil, nil, fmt.Errorf("encode envelope of chain %d: unknown or incomplete message %T", env.Chain, env.Msg)
	}
	switch b := bodyOf(env.Msg).(type) {
	case data.MsgFrame:
		payload = b.Bytes
	case data.MsgPiece:
		payload = b.Bytes
	}
	return head, payload, nil
}

// DecodeEnvelope decodes an envelope and returns the kind of chain that its message belongs to. The
// message shares memory with head and payload.
func DecodeEnvelope(head, payload []byte) (chain.Envelope, chain.Kind, error) {
	var env chain.Envelope
	if err := decode("envelope", head, &env, envelope); err != nil {
		return chain.Envelope{}, 0, err
	}
	kind := kindOf(env.Msg)
	if kind == 0 {
		return chain.Envelope{}, 0, codec.Errorf("envelope", "unknown message")
	}
	switch m := env.Msg.(type) {
	case data.Packet:
		m.Body = withBytes(m.Body, payload)
		env.Msg = m
	case data.Datagram:
		m.Body = withBytes(m.Body, payload)
		env.Msg = m
	}
	return env, kind, nil
}

// IsBulk reports whether an envelope belongs on the connection for chunk data, where it cannot delay
// entries and leases. All packets and datagrams of a data chain do, so that they stay in order. Its
// Hello and Ack do not: behind queued chunks, they would make a busy neighbour look silent.
func IsBulk(env chain.Envelope) bool {
	switch env.Msg.(type) {
	case *index.PageReply, data.Packet, data.Datagram:
		return true
	}
	return false
}

func envelope(v *codec.Visitor, env *chain.Envelope) {
	codec.Uint(v, 1, &env.Chain)
	codec.Nested(v, 2, &env.From, replicaID)
	codec.Nested(v, 3, &env.To, replicaID)
	v.Bool(4, &env.Busy)
	indexMessage(v, &env.Msg)
	dataMessage(v, &env.Msg)
}

// firstMessage is the lowest field number of a message in an envelope.
const firstMessage = 16

// hasMessage reports whether a case of the envelope's schema has matched its message.
func hasMessage(head []byte) (found bool) {
	_ = codec.Fields("envelope", head[1:], func(f codec.Field) error { // encode wrote it, so it is valid
		found = found || f.Num >= firstMessage
		return nil
	})
	return found
}

// kindOf returns the kind of chain that a message belongs to. It returns 0 if the message is unknown
// or lacks its body.
func kindOf(msg any) chain.Kind {
	switch msg.(type) {
	case index.Message:
		return chain.KindIndex
	case data.Hello, data.Ack:
		return chain.KindData
	}
	if bodyOf(msg) != nil {
		return chain.KindData
	}
	return 0
}

// bodyOf returns the body of a packet or datagram, and nil for other messages.
func bodyOf(msg any) data.Body {
	switch m := msg.(type) {
	case data.Packet:
		return m.Body
	case data.Datagram:
		return m.Body
	}
	return nil
}

// withBytes returns the body with the payload as its bytes, if it has any.
func withBytes(body data.Body, payload []byte) data.Body {
	switch b := body.(type) {
	case data.MsgFrame:
		b.Bytes = payload
		return b
	case data.MsgPiece:
		b.Bytes = payload
		return b
	}
	return body
}

// contentSize estimates the size of a message's entries or rows, so that its head is allocated once.
func contentSize(msg any) (size int) {
	var entries []*index.Entry
	switch m := msg.(type) {
	case *index.Append:
		entries = m.Entries
	case *index.FetchReply:
		entries = m.Entries
	case *index.PageReply:
		for i := range m.Page.Rows {
			size += m.Page.Rows[i].Size()
		}
	}
	for _, e := range entries {
		size += e.Size()
	}
	return size
}

package wire

import (
	"catena/chain"
	"catena/chain/codec"
	"catena/chain/data"
	"catena/chain/tablet"
)

// Reply is the response to a Request. If Refusal is nil, the call succeeded. The comment on each Call
// lists the fields that are then set.
type Reply struct {
	Refusal *chain.Refusal
	Answer  *tablet.Answer
	Result  *tablet.Result
	Headers []data.Header
	More    bool
	Bytes   []byte
	Member  *MemberReply
	Chunk   *data.Chunk
	Disks   []DiskState
	Order   *OrderReply
}

// EncodeReply encodes a reply. The payload is r.Bytes, uncopied.
func EncodeReply(r Reply) (head, payload []byte) {
	extra := 0
	if r.Result != nil && r.Result.Object != nil {
		extra = smallHead + len(r.Result.Object.Bytes)
	}
	return encode(&r, reply, extra), r.Bytes
}

// DecodeReply decodes a reply. The result shares memory with head and payload.
func DecodeReply(head, payload []byte) (Reply, error) {
	r := Reply{Bytes: payload}
	if err := decode("reply", head, &r, reply); err != nil {
		return Reply{}, err
	}
	if r.Answer != nil && r.Answer.Status == 0 {
		return Reply{}, codec.Errorf("reply", "its answer has no status")
	}
	return r, nil
}

func reply(v *codec.Visitor, r *Reply) {
	codec.Optional(v, 1, &r.Refusal, refusal)
	codec.Optional(v, 2, &r.Answer, answer)
	codec.Optional(v, 3, &r.Result, tablet.ResultSchema)
	codec.List(v, 4, &r.Headers, header)
	v.Bool(5, &r.More)
	codec.Optional(v, 6, &r.Member, memberReply)
	codec.Optional(v, 7, &r.Chunk, chunk)
	codec.List(v, 8, &r.Disks, diskState)
	codec.Optional(v, 9, &r.Order, orderReply)
}

func refusal(v *codec.Visitor, r *chain.Refusal) {
	codec.Uint(v, 1, &r.Kind)
	codec.Uint(v, 2, &r.Chain)
	visitConfig(v, 3, &r.Newest)
	v.String(4, &r.Detail)
	v.Bool(5, &r.Damaged)
}

// answer adds the timings to the encoding of op rows. Unused is not sent: the caller's client sets it.
func answer(v *codec.Visitor, a *tablet.Answer) {
	v.Custom(1, func(e *codec.Encoder) { e.Raw(1, tablet.EncodeAnswer(a)) }, func(f codec.Field) error {
		decoded, err := tablet.DecodeAnswer(f.Data)
		decoded.SyncNanos, decoded.HopsNanos = a.SyncNanos, a.HopsNanos
		*a = decoded
		return err
	})
	codec.Int(v, 2, &a.SyncNanos)
	codec.Int(v, 3, &a.HopsNanos)
}

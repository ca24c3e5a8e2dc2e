package wire

import (
	"catena/chain/codec"
	"catena/chain/index"
)

// indexMessage visits a message of an index chain. The machine expects pointers.
func indexMessage(v *codec.Visitor, msg *any) {
	codec.PointerCase(v, 16, msg, indexHello)
	codec.PointerCase(v, 17, msg, welcome)
	codec.PointerCase(v, 18, msg, appendEntries)
	codec.PointerCase(v, 19, msg, indexAck)
	codec.PointerCase(v, 20, msg, reset)
	codec.PointerCase(v, 21, msg, fetchRequest)
	codec.PointerCase(v, 22, msg, fetchReply)
	codec.PointerCase(v, 23, msg, resume)
	codec.PointerCase(v, 24, msg, offer)
	codec.PointerCase(v, 25, msg, pageRequest)
	codec.PointerCase(v, 26, msg, pageReply)
	codec.PointerCase(v, 27, msg, leaseRequest)
	codec.PointerCase(v, 28, msg, leaseGrant)
	codec.PointerCase(v, 29, msg, handBack)
	codec.PointerCase(v, 30, msg, digestQuery)
	codec.PointerCase(v, 31, msg, digestReply)
	codec.PointerCase(v, 32, msg, configRequest)
	codec.PointerCase(v, 33, msg, configUpdate)
}

func indexHello(v *codec.Visitor, m *index.Hello) {
	visitConfig(v, 1, &m.Config)
	codec.Uint(v, 2, &m.Stream)
}

func welcome(v *codec.Visitor, m *index.Welcome) {
	codec.Nested(v, 1, &m.Channel, channel)
	codec.List(v, 2, &m.Marks, mark)
	codec.Uint(v, 3, &m.Holding)
	codec.Int(v, 4, &m.Free)
}

func appendEntries(v *codec.Visitor, m *index.Append) {
	codec.Nested(v, 1, &m.Channel, channel)
	codec.PointerList(v, 2, &m.Entries, entry)
	codec.Uint(v, 3, &m.Durable)
	codec.Uint(v, 4, &m.Committed)
	codec.Uint(v, 5, &m.Probe)
	v.Bool(6, &m.Poll)
	codec.Uint(v, 7, &m.Sent)
}

func indexAck(v *codec.Visitor, m *index.Ack) {
	codec.Nested(v, 1, &m.Channel, channel)
	codec.Uint(v, 2, &m.Received)
	codec.Uint(v, 3, &m.Durable)
	codec.Uint(v, 4, &m.Committed)
	codec.Uint(v, 5, &m.Confirmed)
	codec.Int(v, 6, &m.Free)
	v.Bool(7, &m.Gap)
	v.Bool(8, &m.HasBase)
	v.Bool(9, &m.Complete)
	codec.Int(v, 10, &m.WallMs)
	v.Bool(11, &m.Installing)
	v.Bool(12, &m.Paused)
}

func reset(v *codec.Visitor, m *index.Reset) { codec.Nested(v, 1, &m.Channel, channel) }

func fetchRequest(v *codec.Visitor, m *index.FetchRequest) {
	codec.Nested(v, 1, &m.Channel, channel)
	codec.Uint(v, 2, &m.From)
}

func fetchReply(v *codec.Visitor, m *index.FetchReply) {
	codec.Nested(v, 1, &m.Channel, channel)
	codec.PointerList(v, 2, &m.Entries, entry)
}

func resume(v *codec.Visitor, m *index.Resume) {
	codec.Nested(v, 1, &m.Channel, channel)
	codec.Nested(v, 2, &m.At, mark)
}

func offer(v *codec.Visitor, m *index.Offer) { codec.Nested(v, 1, &m.Channel, channel) }

func pageRequest(v *codec.Visitor, m *index.PageRequest) {
	codec.Nested(v, 1, &m.Channel, channel)
	v.Bytes(2, &m.From)
	v.Bool(3, &m.First)
	codec.Uint(v, 4, &m.AtLeast)
	v.Bool(5, &m.Poll)
	v.Bool(6, &m.Round)
}

func pageReply(v *codec.Visitor, m *index.PageReply) {
	codec.Nested(v, 1, &m.Channel, channel)
	v.Bytes(2, &m.From)
	v.Bool(3, &m.First)
	codec.Nested(v, 4, &m.At, applied)
	codec.Uint(v, 5, &m.Upper)
	codec.Nested(v, 6, &m.Page, page)
	v.Bool(7, &m.Poll)
	v.Bool(8, &m.Round)
}

func leaseRequest(v *codec.Visitor, m *index.LeaseRequest) {
	codec.Nested(v, 1, &m.Epoch, epoch)
	codec.Uint(v, 2, &m.Boot)
	codec.Int(v, 3, &m.Sent)
	codec.Uint(v, 4, &m.TailBoot)
	codec.Int(v, 5, &m.WallMs)
}

func leaseGrant(v *codec.Visitor, m *index.LeaseGrant) {
	codec.Nested(v, 1, &m.Epoch, epoch)
	codec.Uint(v, 2, &m.Boot)
	codec.Int(v, 3, &m.Sent)
	codec.Int(v, 4, &m.Duration)
}

func handBack(v *codec.Visitor, m *index.HandBack) {
	codec.Nested(v, 1, &m.Epoch, epoch)
	codec.Uint(v, 2, &m.Boot)
}

func digestQuery(v *codec.Visitor, m *index.DigestQuery) {
	codec.Nested(v, 1, &m.Channel, channel)
	codec.Nested(v, 2, &m.At, mark)
}

func digestReply(v *codec.Visitor, m *index.DigestReply) {
	codec.Nested(v, 1, &m.Channel, channel)
	codec.Nested(v, 2, &m.At, mark)
	v.Bool(3, &m.Agrees)
}

func configRequest(v *codec.Visitor, m *index.ConfigRequest) { codec.Nested(v, 1, &m.Epoch, epoch) }

func configUpdate(v *codec.Visitor, m *index.ConfigUpdate) { visitConfig(v, 1, &m.Config) }

func channel(v *codec.Visitor, m *index.Channel) {
	codec.Nested(v, 1, &m.Epoch, epoch)
	codec.Uint(v, 2, &m.Stream)
	codec.Uint(v, 3, &m.Accept)
}

func mark(v *codec.Visitor, m *index.Mark) {
	codec.Nested(v, 1, &m.Epoch, epoch)
	codec.Uint(v, 2, &m.Seq)
	codec.Uint(v, 3, &m.Digest)
}

func applied(v *codec.Visitor, m *index.Applied) {
	codec.Nested(v, 1, &m.Epoch, epoch)
	codec.Uint(v, 2, &m.Seq)
	codec.Uint(v, 3, &m.Digest)
	codec.Uint(v, 4, &m.Rev)
	codec.Int(v, 5, &m.Time)
}

func entry(v *codec.Visitor, m *index.Entry) {
	codec.Nested(v, 1, &m.Epoch, epoch)
	codec.Uint(v, 2, &m.Seq)
	codec.Nested(v, 3, &m.PrevEpoch, epoch)
	codec.Uint(v, 4, &m.PrevSeq)
	codec.Uint(v, 5, &m.Digest)
	codec.Uint(v, 6, &m.Rev)
	codec.Int(v, 7, &m.Time)
	v.ID(8, &m.OpID)
	v.Bytes(9, &m.Body)
	v.Bytes(10, &m.Payload)
}

func page(v *codec.Visitor, m *index.Page) {
	codec.List(v, 1, &m.Rows, row)
	v.Bytes(2, &m.Next)
}

func row(v *codec.Visitor, m *index.Row) {
	v.Bytes(1, &m.Key)
	v.Bytes(2, &m.Value)
	v.Bytes(3, &m.Payload)
	visitError(v, 4, &m.Damage)
	codec.Uint(v, 5, &m.Flaw)
}

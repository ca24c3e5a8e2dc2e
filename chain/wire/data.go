package wire

import (
	"catena/chain/codec"
	"catena/chain/data"
)

// dataMessage visits a message of a data chain. The machine expects values.
func dataMessage(v *codec.Visitor, msg *any) {
	codec.Case(v, 64, msg, dataHello)
	codec.Case(v, 65, msg, packet)
	codec.Case(v, 66, msg, dataAck)
	codec.Case(v, 67, msg, datagram)
}

func dataHello(v *codec.Visitor, m *data.Hello) {
	codec.Nested(v, 1, &m.LinkHeader, linkHeader)
	visitConfig(v, 2, &m.Config)
}

func packet(v *codec.Visitor, m *data.Packet) {
	codec.Nested(v, 1, &m.LinkHeader, linkHeader)
	codec.Uint(v, 2, &m.Seq)
	codec.Nested(v, 3, &m.Body, body)
}

func dataAck(v *codec.Visitor, m *data.Ack) { codec.Nested(v, 1, &m.LinkHeader, linkHeader) }

func datagram(v *codec.Visitor, m *data.Datagram) {
	codec.Nested(v, 1, &m.LinkHeader, linkHeader)
	codec.Nested(v, 2, &m.Body, body)
}

// body visits everything but the bytes of MsgFrame and MsgPiece, which are the payload.
func body(v *codec.Visitor, b *data.Body) {
	codec.Case(v, 1, b, msgOpen)
	codec.Case(v, 2, b, msgFrame)
	codec.Case(v, 3, b, msgSeal)
	codec.Case(v, 4, b, msgAbort)
	codec.Case(v, 5, b, msgSkip)
	codec.Case(v, 6, b, msgClone)
	codec.Case(v, 7, b, msgRemove)
	codec.Case(v, 8, b, msgProbe)
	codec.Case(v, 9, b, msgFeed)
	codec.Case(v, 10, b, msgBacklog)
	codec.Case(v, 11, b, msgOpened)
	codec.Case(v, 12, b, msgDone)
	codec.Case(v, 13, b, msgFailed)
	codec.Case(v, 14, b, msgJoin)
	codec.Case(v, 15, b, msgScanned)
	codec.Case(v, 16, b, msgBacklogDone)
	codec.Case(v, 17, b, msgList)
	codec.Case(v, 18, b, msgPage)
	codec.Case(v, 19, b, msgFetch)
	codec.Case(v, 20, b, msgPiece)
	codec.Case(v, 21, b, msgPoll)
}

func msgOpen(v *codec.Visitor, m *data.MsgOpen) {
	codec.Uint(v, 1, &m.Op)
	codec.Nested(v, 2, &m.Header, header)
}

func msgFrame(v *codec.Visitor, m *data.MsgFrame) {
	codec.Uint(v, 1, &m.Op)
	codec.Uint(v, 2, &m.Offset)
}

func msgSeal(v *codec.Visitor, m *data.MsgSeal) {
	codec.Uint(v, 1, &m.Op)
	codec.Uint32s(v, 2, &m.Sums)
}

func msgAbort(v *codec.Visitor, m *data.MsgAbort) { codec.Uint(v, 1, &m.Op) }

func msgSkip(v *codec.Visitor, m *data.MsgSkip) { codec.Uint(v, 1, &m.Bytes) }

func msgClone(v *codec.Visitor, m *data.MsgClone) {
	codec.Uint(v, 1, &m.Op)
	codec.Nested(v, 2, &m.Header, header)
	codec.Nested(v, 3, &m.Old, codec.ChunkID)
	codec.Uint(v, 4, &m.Offset)
}

func msgRemove(v *codec.Visitor, m *data.MsgRemove) {
	codec.Uint(v, 1, &m.Op)
	codec.List(v, 2, &m.Chunks, codec.ChunkID)
}

func msgProbe(v *codec.Visitor, m *data.MsgProbe) { codec.Uint(v, 1, &m.Op) }

func msgFeed(v *codec.Visitor, m *data.MsgFeed) {
	codec.Nested(v, 1, &m.Feed, feedID)
	v.Bool(2, &m.Resume)
}

func msgBacklog(v *codec.Visitor, m *data.MsgBacklog) {
	codec.List(v, 1, &m.Copy, chunk)
	codec.List(v, 2, &m.Removed, codec.ChunkID)
}

func msgOpened(v *codec.Visitor, m *data.MsgOpened) { codec.Uint(v, 1, &m.Op) }

func msgDone(v *codec.Visitor, m *data.MsgDone) { codec.Uint(v, 1, &m.Op) }

func msgFailed(v *codec.Visitor, m *data.MsgFailed) {
	codec.Uint(v, 1, &m.Op)
	codec.Uint(v, 2, &m.Kind)
	v.String(3, &m.Detail)
}

func msgJoin(v *codec.Visitor, m *data.MsgJoin) { codec.Nested(v, 1, &m.Feed, feedID) }

func msgScanned(v *codec.Visitor, m *data.MsgScanned) { codec.Nested(v, 1, &m.Feed, feedID) }

func msgBacklogDone(v *codec.Visitor, m *data.MsgBacklogDone) {
	codec.List(v, 1, &m.Copied, codec.ChunkID)
	codec.List(v, 2, &m.Removed, codec.ChunkID)
}

func msgPoll(*codec.Visitor, *data.MsgPoll) {}

func msgList(v *codec.Visitor, m *data.MsgList) {
	codec.Uint(v, 1, &m.Req)
	codec.Nested(v, 2, &m.After, codec.ChunkID)
	codec.Int(v, 3, &m.Max)
	v.Bool(4, &m.InDiskOrder)
	codec.Uint(v, 5, &m.From)
	v.Bool(6, &m.Digests)
}

func msgPage(v *codec.Visitor, m *data.MsgPage) {
	codec.Uint(v, 1, &m.Req)
	codec.List(v, 2, &m.Chunks, chunk)
	v.Bool(3, &m.More)
	codec.List(v, 4, &m.Pending, codec.ChunkID)
	codec.List(v, 5, &m.Lost, header)
	v.Bool(6, &m.InDiskOrder)
	codec.Uint(v, 7, &m.Reached)
	codec.Optional(v, 8, &m.Digests, digests)
}

func digests(v *codec.Visitor, d *data.Digests) { codec.List(v, 1, &d.Ranges, digest) }

func digest(v *codec.Visitor, d *data.Digest) {
	codec.Uint(v, 1, &d.Range)
	codec.Uint(v, 2, &d.Chunks)
	codec.Uint(v, 3, &d.Clones)
	codec.Uint(v, 4, &d.Headers)
	codec.Uint(v, 5, &d.Contents)
}

func msgFetch(v *codec.Visitor, m *data.MsgFetch) {
	codec.Uint(v, 1, &m.Req)
	codec.Nested(v, 2, &m.Chunk, codec.ChunkID)
	codec.Uint(v, 3, &m.From)
	v.Bool(4, &m.NoBytes)
	codec.Uint(v, 5, &m.Until)
	v.Bool(6, &m.Paced)
}

func msgPiece(v *codec.Visitor, m *data.MsgPiece) {
	codec.Uint(v, 1, &m.Req)
	codec.Nested(v, 2, &m.Info, chunk)
	codec.Uint(v, 3, &m.Offset)
	codec.Uint(v, 4, &m.Kind)
	v.Bool(5, &m.Lost)
}

func linkHeader(v *codec.Visitor, m *data.LinkHeader) {
	codec.Nested(v, 1, &m.Epoch, epoch)
	codec.Uint(v, 2, &m.From)
	codec.Uint(v, 3, &m.To)
	codec.Uint(v, 4, &m.Ack)
	codec.Uint(v, 5, &m.Released)
	codec.Int(v, 6, &m.Free)
	codec.Uint(v, 7, &m.Mark)
	codec.Uint(v, 8, &m.Echo)
}

func header(v *codec.Visitor, m *data.Header) {
	codec.Nested(v, 1, &m.ID, codec.ChunkID)
	v.ID(2, &m.Bucket)
	v.String(3, &m.Key)
	codec.Int(v, 4, &m.Stamp)
	codec.Uint(v, 5, &m.Size)
}

func feedID(v *codec.Visitor, m *data.FeedID) {
	codec.Nested(v, 1, &m.Source, replicaID)
	codec.Uint(v, 2, &m.Boot)
	codec.Uint(v, 3, &m.N)
}

func chunk(v *codec.Visitor, m *data.Chunk) {
	codec.Nested(v, 1, &m.Header, header)
	codec.Uint32s(v, 2, &m.Sums)
	codec.Nested(v, 3, &m.Content, contentID)
	codec.Uint(v, 4, &m.Offset)
}

func contentID(v *codec.Visitor, m *data.ContentID) {
	codec.Uint(v, 1, &m.Extent[0])
	codec.Uint(v, 2, &m.Extent[1])
	codec.Uint(v, 3, &m.Extent[2])
	codec.Nested(v, 4, &m.Source, replicaID)
	codec.Uint(v, 5, &m.Boot)
}

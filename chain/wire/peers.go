package wire

import (
	"catena/chain"
	"catena/chain/codec"
	"catena/chain/data"
)

// This file has the calls that only stores send to each other: see objectd.Peers.

// MaxLost limits Review.Lost in a reply.
const MaxLost = codec.MaxList

// MemberRequest is a call to a Serving replica of a data chain. The reply has a Member.
type MemberRequest struct {
	Epoch chain.Epoch
	// Review asks for MemberReply.Review.
	Review bool
	// Chunks asks for MemberReply.Copies. If Restore is set, the member starts to copy those that it lacks.
	Chunks  []chain.ChunkID
	Restore bool
	// MarkLost has chunks that could not be restored. The member records those that it lacks as lost.
	MarkLost []data.Header
	// Digests asks for MemberReply.Digests.
	Digests bool
	// Removing has chunks whose removal will follow. The member reads their rows into its cache.
	Removing []chain.ChunkID
	// Check asks for MemberReply.Checked instead of all of the above. Members of index chains answer it too.
	Check *CopyCheck
}

// MemberReply is the reply to a MemberRequest.
type MemberReply struct {
	Review Review
	// Copies has an element for each of MemberRequest.Chunks.
	Copies  []CopyState
	Checked CheckedCopy
	// Digests is nil in the reply of a release that does not know the request.
	Digests *data.Digests
}

// CopyCheck asks for the state of a member's copy of a chunk or, if Row is set, of a row.
type CopyCheck struct {
	Chunk chain.ChunkID
	Row   []byte
	// Verify makes the member read the copy from its disk.
	Verify bool
}

// CheckedCopy is the result of a CopyCheck. It is zero in the reply of a release that does not know the request.
type CheckedCopy struct {
	State CopyState
	// VerifiedMs is when the copy was last known to be intact on disk, in milliseconds since 1970, or 0.
	VerifiedMs int64
}

// CopyState is the state of a member's copy of a chunk. Higher values are worse.
type CopyState uint8

// The states of a copy. CopyPresent does not rule out damage that no read has found.
const (
	CopyPresent CopyState = iota + 1
	CopyDamaged
	CopyAbsent
)

// Review describes what a member knows about its chunks in an epoch. In the combined review of a chain, Done and
// Complete must hold for every member, and the other fields for any.
type Review struct {
	// Done is set if the member has compared its chunks with a neighbour's. Stalled is set if it may be waiting for
	// disk space to do so.
	Done, Stalled bool
	// Complete is set if the member reports to the masters that it has all chunks.
	Complete bool
	// AuditFailed is set if the audit on the member's node has found that chunks are or may be missing.
	AuditFailed bool
	// Lost has the chunks that the member has recorded as lost, at most MaxLost.
	Lost []chain.ChunkID
}

// CopyRequest asks a node for any copy of a chunk or, if Row is set, of the payload of a row. Only the store of
// the request's replica matters. The reply has a Chunk and Bytes.
type CopyRequest struct {
	Chunk chain.ChunkID
	Row   []byte
	// NoBytes only asks whether the node has a copy. A chunk's copy may then turn out to be damaged.
	NoBytes bool
	// Offset and Length select a range of a chunk, unless Length is 0. The rest of the copy may be damaged. Below
	// chain.FeatureCoding, the range is at most one block.
	Offset, Length uint32
	// Urgency is set by a rebuild, whose reads take turns. It is the number of further failures that would lose the group.
	Urgency uint8
}

// CheckDisks asks the node of a store which of its disks work. The reply has Disks.
type CheckDisks struct{}

// DiskState describes a disk that has not failed.
type DiskState struct {
	Store      chain.StoreID
	Hangs      bool
	NearlyFull bool
	// WaitNanos is the average time that the store waits for the disk, or 0 if it is unknown.
	WaitNanos int64
	// Free is the space for new objects, and Headroom the part that conversions leave to clients. Headroom is 0 if both are unknown.
	Free, Headroom int64
}

func (MemberRequest) isCall() {}
func (CopyRequest) isCall()   {}
func (CheckDisks) isCall()    {}

func memberRequest(v *codec.Visitor, q *MemberRequest) {
	codec.Nested(v, 1, &q.Epoch, epoch)
	v.Bool(2, &q.Review)
	codec.List(v, 3, &q.Chunks, codec.ChunkID)
	v.Bool(4, &q.Restore)
	codec.List(v, 5, &q.MarkLost, header)
	codec.Optional(v, 6, &q.Check, copyCheck)
	v.Bool(7, &q.Digests)
	codec.List(v, 8, &q.Removing, codec.ChunkID)
}

func copyCheck(v *codec.Visitor, q *CopyCheck) {
	codec.Nested(v, 1, &q.Chunk, codec.ChunkID)
	v.Bytes(2, &q.Row)
	v.Bool(3, &q.Verify)
}

func checkedCopy(v *codec.Visitor, c *CheckedCopy) {
	codec.Uint(v, 1, &c.State)
	codec.Int(v, 2, &c.VerifiedMs)
}

func memberReply(v *codec.Visitor, r *MemberReply) {
	codec.Nested(v, 1, &r.Review, review)
	codec.List(v, 2, &r.Copies, func(v *codec.Visitor, s *CopyState) { codec.Uint(v, 1, s) })
	codec.Nested(v, 3, &r.Checked, checkedCopy)
	codec.Optional(v, 4, &r.Digests, digests)
}

func review(v *codec.Visitor, r *Review) {
	v.Bool(1, &r.Done)
	v.Bool(2, &r.Stalled)
	v.Bool(3, &r.Complete)
	v.Bool(4, &r.AuditFailed)
	codec.List(v, 5, &r.Lost, codec.ChunkID)
}

func copyRequest(v *codec.Visitor, q *CopyRequest) {
	codec.Nested(v, 1, &q.Chunk, codec.ChunkID)
	v.Bytes(2, &q.Row)
	v.Bool(3, &q.NoBytes)
	codec.Uint(v, 4, &q.Offset)
	codec.Uint(v, 5, &q.Length)
	codec.Uint(v, 6, &q.Urgency)
}

func diskState(v *codec.Visitor, d *DiskState) {
	v.ID(1, &d.Store)
	v.Bool(2, &d.Hangs)
	v.Bool(3, &d.NearlyFull)
	codec.Int(v, 4, &d.WaitNanos)
	codec.Int(v, 5, &d.Free)
	codec.Int(v, 6, &d.Headroom)
}

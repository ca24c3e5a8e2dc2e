package fsck

import (
	"context"

	"catena/chain"
	"catena/chain/tablet"
	"catena/objectd/store"
)

// Cluster reaches all stores. objectd.Node implements it for one process, and remote.Router for several.
type Cluster interface {
	Map() *chain.Map
	Examine(context.Context, Request) (Reply, error)
}

// Request is an operation on a replica or a store. All but OpEvict and OpVerdict only read.
// Between nodes it is JSON, so the names of all fields below it are part of the protocol.
type Request struct {
	// A replica answers only if it serves in Epoch. An index replica must also have the generation of Tablet, and a tail its lease.
	Chain   chain.ChainID
	Replica chain.ReplicaID
	Epoch   chain.Epoch
	Tablet  chain.Tablet

	Op Op
	// Rows bounds the row keys. An empty To means no upper bound.
	Rows tablet.Span
	// After is the chunk before the first one to list.
	After  chain.ChunkID
	Chunks []Chunk
	// Limit is the size of a page.
	Limit int
	// Verify makes OpDigest read the payloads, and OpCopies the chunks.
	Verify bool
	// Shards makes OpCopies set BadBlocks, and with Verify also Signature.
	Shards bool `json:",omitempty"`
	// Verdict, if set, makes OpVerdict replace that of the replica. Only its own node may set it.
	Verdict *Verdict `json:",omitempty"`
	// Sweep is required for OpSweep.
	Sweep *Sweep `json:",omitempty"`
}

// Sweep reads the bytes of some replicas of a store by their position.
type Sweep struct {
	// ID is the same in all requests of a sweep. After is SweptPage.Next of the previous one.
	ID       uint64
	After    []byte
	Replicas []SweptReplica
}

// SweptReplica is a replica in a Sweep. IsCoded asks for the signatures of its shards.
type SweptReplica struct {
	Key     store.Key
	IsCoded bool
}

// SweptPage is a part of a Sweep. Bytes is what was read, and Next is nil at the end.
type SweptPage struct {
	Items []SweptItem
	Bytes int64
	Next  []byte
}

// SweptItem is an intact shard, with its erasure.Shorten signature. Without one, it is a damaged chunk, or a row with a damaged payload.
type SweptItem struct {
	Chain          chain.ChainID
	Chunk          chain.ChunkID
	Row, Signature []byte `json:",omitempty"`
}

// Op selects what a Request does.
type Op string

// The operations, with the fields of their replies.
const (
	OpDigest  Op = "digest"  // Page without Rows
	OpRows    Op = "rows"    // Page
	OpAudit   Op = "audit"   // Audit
	OpClaims  Op = "claims"  // Claims, one for each of Chunks
	OpList    Op = "list"    // Copies, More
	OpCopies  Op = "copies"  // Copies, one for each of Chunks
	OpRecount Op = "recount" // Miscounts of the store of Replica
	OpSweep   Op = "sweep"   // Swept, from the store of Replica
	OpVerdict Op = "verdict" // Verdict, or nothing if the index replica has none
	OpEvict   Op = "evict"   // nothing; the index replica stops and reports itself as diverged
)

// maxLimit is the largest page. With the longest keys, it has about 1.5 MB.
const maxLimit = 1000

// Reply answers a Request.
type Reply struct {
	Page      RowPage
	Audit     tablet.AuditPage
	Claims    []tablet.Claim
	Copies    []Copy
	More      bool
	Miscounts []string
	Verdict   *Verdict
	Swept     SweptPage `json:",omitzero"`
	// Busy is set if clients are using the node.
	Busy bool
}

// RowPage describes consecutive rows of one snapshot.
type RowPage struct {
	// Seq is the applied position of the snapshot.
	Seq    uint64
	Digest uint64
	Rows   []store.RowSum
	// Count is the number of rows, and Bytes what was read for them.
	Count, Bytes int64
	// Damaged has the rows whose payloads failed verification.
	Damaged [][]byte
	// Next is the first row within the bounds that did not fit, or nil.
	Next []byte
}

// Chunk names a chunk and its owner key.
type Chunk struct {
	ID    chain.ChunkID
	Owner []byte
}

// Copy is a chunk on one replica. It is zero if the replica lacks the chunk. A damaged one may have no other field.
type Copy struct {
	Chunk
	Size  uint32
	Stamp int64
	// Sum covers the header and the recorded checksums of the content.
	Sum     uint64
	Damaged bool
	// BadBlocks has the numbers of the blocks of a damaged shard that cannot be read.
	BadBlocks []int `json:",omitempty"`
	// Signature is the erasure.Signature of an intact shard.
	Signature []byte `json:",omitempty"`
}

func (c Copy) exists() bool { return c.Size > 0 || c.Damaged }

package cluster

import (
	"context"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/tablet"
)

// Index sends commands and queries to tablets. It is safe for concurrent use.
type Index interface {
	// Do sends a command to the head of the tablet that owns the key, and returns its answer. It
	// sets cmd.Tablet and cmd.Generation from its map. It retries with backoff until ctx ends, if
	// a replica refuses the command without executing it (not the head, another epoch, busy, not
	// ready) or if the tablet's range has changed (tablet.RefusedTablet).
	//
	// cmd.Repeat applies to the first try. Once a try was sent and not refused (lost, timed out,
	// RefusedUnknown), Do marks all later ones as Repeat. tablet.Attempts implements this.
	//
	// The answer can have any tablet.Status except RefusedTablet. Do returns a refusal
	// (Status.Refused) as an Answer only if no try of cmd can still take effect. If a repeated
	// try is refused because of its observed time or stamp, the error is a *chain.Refusal of kind
	// RefusedUnknown. All other errors are *chain.Refusal too. The kind is RefusedUnknown if ctx
	// ended after a try was sent. Any other kind guarantees that the command was not executed and
	// never will be. Do sets Answer.Unused, also if the kind is RefusedUnknown.
	//
	// If a chain has not served for some time, all methods of Index and Chunks may end before ctx does. The kind is then
	// RefusedDown, or RefusedUnknown as above.
	Do(ctx context.Context, owner []byte, cmd tablet.Command) (tablet.Answer, error)
	// Query queries the tail of the tablet that owns the key. It retries until ctx ends. It sets
	// q.Tablet and q.Generation. The status is never RefusedTablet.
	Query(ctx context.Context, owner []byte, q tablet.Query) (tablet.Result, error)
}

// Chunks reads and writes chunks on data chains. It is safe for concurrent use.
type Chunks interface {
	// Create opens a chunk. It chooses the data chain, and avoids those in avoid if there are
	// others. h.Size must be exact. If a chain refuses the chunk, Create tries another one, with
	// backoff until ctx ends. After an error, h.ID must not be used again. Errors are
	// *chain.Refusal. If all chains are full, the refusal names none.
	Create(ctx context.Context, h data.Header, avoid []chain.ChainID) (ChunkWriter, error)
	// Read reads len(p) bytes at offset off of the extent, and verifies them. The result is p, or
	// other memory if a replica did not respond in time. Then, and after an error, p must not be used
	// again. If a replica fails, Read tries another one. It returns a *chain.Refusal of kind
	// RefusedGone only if a serving replica in the newest epoch has reported that the chunk is gone.
	Read(ctx context.Context, e tablet.Extent, p []byte, off uint32) ([]byte, error)
	// Clone creates a chunk h.ID that shares the bytes of e, on the same chain. h.Size must be
	// e.Length. Clone returns when the chunk is durable on every replica. If the chain refuses,
	// Clone retries with backoff until ctx ends. It returns RefusedGone like Read, and
	// RefusedDamaged if e is known to have no intact copy. After an error, h.ID must not be used again.
	// A coded extent gets one attempt, and Clone discards its shards if that fails.
	Clone(ctx context.Context, e tablet.Extent, h data.Header) (tablet.Extent, error)
	// Discard removes chunks to which no row refers or ever will. It does not wait for durability, and
	// may leave some. The scan for orphans finds those.
	Discard(ctx context.Context, es []tablet.Extent)
}

// ChunkWriter writes a chunk. It is not safe for concurrent use.
type ChunkWriter interface {
	// Chain returns the chain on which the chunk is written.
	Chain() chain.ChainID
	// Write writes the next bytes, at most chain.MaxFrame, and returns when they have been
	// accepted. p is shared from then on. It may be changed only after Seal has succeeded.
	Write(ctx context.Context, p []byte) error
	// Seal completes the chunk and waits until it is durable on every replica. After an error the
	// state of the chunk is unknown, and its id must not be used again.
	Seal(ctx context.Context) (tablet.Extent, error)
	// Abort frees the chunk if it is not sealed. It may be called after Seal.
	Abort()
}

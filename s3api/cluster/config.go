package cluster

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"time"

	"catena/chain"
	"catena/chain/tablet"
	"catena/s3api/kms"
)

// Config configures a Cluster. Zero fields get the defaults.
type Config struct {
	Index  Index
	Chunks Chunks
	// Coder is required if objects are coded.
	Coder Coder
	// Coding returns the cluster's settings for erasure coding. It must not block. The default returns none.
	Coding func() chain.Coding
	// StoresOf returns the stores of a chain's members. The one with the least free space comes first, because it is
	// the one that refuses requests when the chain is full. The default returns none. Then uploads end to make room
	// only if all data chains are full.
	StoresOf func(chain.ChainID) []chain.StoreID
	// MakeRoom is called after a full disk has refused a write. It reports whether space is about to be freed. The write
	// then waits for it. The default returns false.
	MakeRoom func(context.Context) bool
	// Repaired is called after a damaged blob has been replaced. Stores report the damage until its chunks are removed. It must not block.
	// The default does nothing.
	Repaired func()
	// NearlyFull reports whether a disk is nearly full. The rate of writes to each key is then limited. It must not block. The
	// default returns false.
	NearlyFull func() bool
	// AdmitRewrite returns ErrNoRoom if a conversion should not store size more bytes in a code. It is called first with the size of a
	// blob, and then with that of each piece. The default admits all.
	AdmitRewrite func(code chain.Code, size int64, isFirst bool) error
	// AdmitFrame waits until an upload may send a frame, or until ctx ends. The upload calls release when the chain has
	// accepted the frame. The default does not wait.
	AdmitFrame func(ctx context.Context) (release func())
	// VersionsAllowed reports whether the cluster's feature level allows versions, object lock, settings and usage rows. It must
	// not block. The default returns true.
	VersionsAllowed func() bool
	// AccountsAllowed is the same for accounts, users and policies.
	AccountsAllowed func() bool
	// Feature returns the cluster's feature level. It must not block. The default returns chain.NewestFeature.
	Feature func() uint32
	// Losses returns the chains that were given up. It must not block. The default returns none.
	Losses func() chain.Losses
	// FirstAccount returns the canonical id of the account that gets the restored buckets whose owner is lost. The default returns "".
	FirstAccount func() string
	// Keys returns the named keys, which may keep their records in this Cluster. The default returns nil, so only SSE-C works.
	Keys func() *kms.Keyring
	// InUse tracks what requests may still use, so that the removal of chunks can wait for them.
	InUse *InUse
	// HoldEvery is the interval at which a long read holds its content at the tablet's tail. If it is 0, reads send no holds.
	HoldEvery time.Duration
	Logger    *slog.Logger
	// Now is the clock, time.Now by default. It is used for the age of learned times, the ids of uploads and blobs, and default retentions.
	Now func() time.Time
	// Random is the source of ids; default crypto/rand.Reader.
	Random io.Reader
	// Inline is the maximum size of a body that is stored in the row; default and maximum 64 KiB.
	Inline int
	// ChunkSize is the size of all chunks of a body except the last; default and maximum 8 MiB.
	ChunkSize int
	// Inflight is the number of chunks of a body that are written concurrently; default 3.
	Inflight int
	// HoldBudget is the maximum number of bytes of bodies held in memory, over all requests;
	// default 256 MiB. They are held so that a failed chunk can be written again, and to learn
	// the size of a chunk if the body's size is unknown. If there is no room, a chunk is streamed
	// one frame at a time, and the request fails if the chunk fails.
	HoldBudget int64
	// WriteTimeout is the timeout for opening a chunk and for sealing it, and how long a failed one is retried on other
	// chains; default 30 s.
	WriteTimeout time.Duration
	// CommandTimeout is the timeout for a command or query, including retries; default 30 s.
	CommandTimeout time.Duration
	// ReadPiece is the number of bytes read at once for a fast client, while reads are quick; default 1 MiB.
	ReadPiece int
	// ReadBudget is the maximum number of bytes in such pieces, over all requests; default 128
	// MiB. If there is no room, a client is served in pieces of 64 KiB.
	ReadBudget int64
	// CopyParallel is the number of concurrent clones in a copy; default 8.
	CopyParallel int
}

// withDefaults returns the configuration with defaults for its zero fields.
func (c Config) withDefaults() Config {
	c.Inline = cmp.Or(c.Inline, tablet.MaxInline)
	c.ChunkSize = cmp.Or(c.ChunkSize, chain.MaxChunk)
	c.Inflight = cmp.Or(c.Inflight, 3)
	c.HoldBudget = cmp.Or(c.HoldBudget, 256<<20)
	c.WriteTimeout = cmp.Or(c.WriteTimeout, 30*time.Second)
	c.CommandTimeout = cmp.Or(c.CommandTimeout, 30*time.Second)
	c.ReadPiece = cmp.Or(c.ReadPiece, 1<<20)
	c.ReadBudget = cmp.Or(c.ReadBudget, 128<<20)
	c.CopyParallel = cmp.Or(c.CopyParallel, 8)
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if c.Coding == nil {
		c.Coding = func() chain.Coding { return chain.Coding{} }
	}
	if c.StoresOf == nil {
		c.StoresOf = func(chain.ChainID) []chain.StoreID { return nil }
	}
	if c.MakeRoom == nil {
		c.MakeRoom = func(context.Context) bool { return false }
	}
	if c.Repaired == nil {
		c.Repaired = func() {}
	}
	if c.AdmitRewrite == nil {
		c.AdmitRewrite = func(chain.Code, int64, bool) error { return nil }
	}
	if c.NearlyFull == nil {
		c.NearlyFull = func() bool { return false }
	}
	if c.Feature == nil {
		c.Feature = func() uint32 { return chain.NewestFeature }
	}
	if c.Losses == nil {
		c.Losses = func() chain.Losses { return nil }
	}
	if c.FirstAccount == nil {
		c.FirstAccount = func() string { return "" }
	}
	if c.AccountsAllowed == nil {
		c.AccountsAllowed = func() bool { return true }
	}
	if c.VersionsAllowed == nil {
		c.VersionsAllowed = func() bool { return true }
	}
	if c.AdmitFrame == nil {
		c.AdmitFrame = func(context.Context) func() { return func() {} }
	}
	if c.Keys == nil {
		c.Keys = func() *kms.Keyring { return nil }
	}
	if c.InUse == nil {
		c.InUse = &InUse{}
	}
	if c.Now == nil {
		c.Now = time.Now
	}
	if c.Random == nil {
		c.Random = rand.Reader
	}
	return c
}

// Validate returns all errors in a configuration, joined.
func (c Config) Validate() error {
	c = c.withDefaults()
	var errs []error
	must := func(ok bool, format string, args ...any) {
		if !ok {
			errs = append(errs, fmt.Errorf("cluster: "+format, args...))
		}
	}
	must(c.Index != nil, "no Index")
	must(c.Chunks != nil, "no Chunks")
	must(c.Inline > 0 && c.Inline <= tablet.MaxInline, "inline limit %d is not in 1..%d", c.Inline, tablet.MaxInline)
	must(c.ChunkSize > 0 && c.ChunkSize <= chain.MaxChunk, "chunk size %d is not in 1..%d", c.ChunkSize, chain.MaxChunk)
	must(c.Inflight > 0 && c.CopyParallel > 0, "inflight %d and copy parallelism %d must be positive", c.Inflight, c.CopyParallel)
	must(c.HoldBudget > 0 && c.ReadBudget > 0, "hold budget %d and read budget %d must be positive", c.HoldBudget, c.ReadBudget)
	must(c.WriteTimeout > 0 && c.CommandTimeout > 0, "timeouts must be positive")
	must(c.HoldEvery >= 0, "hold interval %s is negative", c.HoldEvery)
	must(c.ReadPiece > 0 && c.ReadPiece <= chain.MaxChunk, "read piece %d is not in 1..%d", c.ReadPiece, chain.MaxChunk)
	return errors.Join(errs...)
}

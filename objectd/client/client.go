package client

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/tablet"
	"catena/chain/transport/retry"
	"catena/chain/transport/workers"
)

// Node sends requests to replicas. objectd.Node implements it for the replicas of this process, and
// remote.Router for those of a cluster. It sends each request at most once.
type Node interface {
	// Map returns the newest map, or nil before the first one.
	Map() *chain.Map
	// IsLocal reports whether a store is in this process.
	IsLocal(id chain.StoreID) bool

	Propose(ctx context.Context, c chain.ChainID, r chain.ReplicaID, cmd *tablet.Command) (tablet.Answer, error)
	Query(ctx context.Context, c chain.ChainID, r chain.ReplicaID, q *tablet.Query) (tablet.Result, error)

	OpenChunk(ctx context.Context, c chain.ChainID, r chain.ReplicaID, e chain.Epoch, h data.Header) error
	WriteChunk(ctx context.Context, c chain.ChainID, r chain.ReplicaID, id chain.ChunkID, off uint32, b []byte) error
	SealChunk(ctx context.Context, c chain.ChainID, r chain.ReplicaID, id chain.ChunkID, sums data.Sums) error
	// AbortChunk does not wait, and takes effect even if ctx has ended.
	AbortChunk(ctx context.Context, c chain.ChainID, r chain.ReplicaID, id chain.ChunkID)
	CloneChunk(ctx context.Context, c chain.ChainID, r chain.ReplicaID, e chain.Epoch, h data.Header, old chain.ChunkID, off uint32) error
	RemoveChunks(ctx context.Context, c chain.ChainID, r chain.ReplicaID, ids []chain.ChunkID) error
	ProbeChain(ctx context.Context, c chain.ChainID, r chain.ReplicaID, e chain.Epoch) error
	// ReadChunk does not write to p after it has returned. So a disk that hangs can delay it beyond the end of ctx.
	ReadChunk(ctx context.Context, c chain.ChainID, r chain.ReplicaID, id chain.ChunkID, p []byte, off uint32) error
}

// Config configures a Client.
type Config struct {
	Node Node
	// TryFor is the timeout of one attempt. The default is 3 s.
	TryFor time.Duration
	// RetryFor limits the total time of a call if its context has no deadline. The default is
	// 15 s.
	RetryFor time.Duration
	// ConfirmReads makes each query wait for a round trip along its chain. Queries then do not depend on any clock: see
	// chain/DESIGN.md, rule 32.
	ConfirmReads bool
	// Admit waits until a command with the given weight may be sent to a tablet, whose commands together have a weight
	// of at most WriteWindow. The command calls end afterwards. Optional.
	Admit func(ctx context.Context, tablet uint64, weight int64) (end func(), err error)
	// Network lets calls end early if this node is cut off from their chain. It is nil in a single process.
	Network Network
}

// Validate returns an error if a required field is missing.
func (c *Config) Validate() error {
	if c.Node == nil {
		return errors.New("client config: no Node")
	}
	return nil
}

// Client accesses tablets and data chains. It is safe for concurrent use.
type Client struct {
	node     Node
	tryFor   time.Duration
	retryFor time.Duration
	// putter is nil unless Config.Node implements it.
	putter chunkPutter
	// confirmReads is Config.ConfirmReads.
	confirmReads bool
	// admission is Config.Admit.
	admission func(context.Context, uint64, int64) (func(), error)
	cuts      cuts
	// background is the context of the removals that Discard starts. Close cancels it.
	background context.Context
	end        context.CancelFunc
	discards   discards
	// late counts the late reads in progress. Stores that have some are asked last, so a disk that hangs holds up few reads.
	late storeCounts
	// running counts all reads in progress, and work sums those that have ended: see busyWork.
	running, work storeCounts
	// choosing is held from the choice of stores for a long read until it counts as running. So simultaneous reads get different disks.
	choosing sync.Mutex
	whole    wholeReads
	outages  outages
	// fullGroups has the coding groups that lacked room. In outages, the removal of the refused shards would clear that.
	fullGroups outages
	absences   absences
	splitWaits splitWaits
	probes     probes
	unreadable atomic.Pointer[unreadableGroups]
	// writeTargets is the cache of targets.
	writeTargets atomic.Pointer[writeTargets]
	locality     locality
	codedFlow    *codedFlow
	shardTurns   shardTurns
	// usualWrite is the moving average of the nanoseconds that successful changes of data chains take.
	usualWrite atomic.Int64
	// readers runs the reads from replicas.
	readers *workers.Pool
}

// New returns a client.
func New(cfg Config) (*Client, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	c := &Client{node: cfg.Node, tryFor: cfg.TryFor, retryFor: cfg.RetryFor, confirmReads: cfg.ConfirmReads, admission: cfg.Admit}
	c.putter, _ = cfg.Node.(chunkPutter)
	if cfg.Network != nil {
		c.cuts = cuts{network: cfg.Network, node: cfg.Node}
		c.node = watchedNode{Node: cfg.Node, cuts: &c.cuts}
	}
	if c.tryFor == 0 {
		c.tryFor = 3 * time.Second
	}
	if c.retryFor == 0 {
		c.retryFor = 15 * time.Second
	}
	c.locality.surplus, c.codedFlow = map[chain.StoreID]int{}, newCodedFlow()
	c.whole.flow = newCodedFlow()
	c.background, c.end = context.WithCancel(context.Background())
	c.readers = workers.New(c.background.Done())
	return c, nil
}

// Close cancels the background work and waits for it to end. It does not affect calls in progress,
// which end with their contexts.
func (c *Client) Close() {
	c.end()
	c.discards.close()
}

// withDeadline adds a deadline to the context if it has none.
func (c *Client) withDeadline(ctx context.Context) (context.Context, context.CancelFunc) {
	if _, ok := ctx.Deadline(); ok {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, c.retryFor)
}

// retries decides whether a call is retried.
type retries struct {
	outages    *outages
	splitWaits *splitWaits
	cuts       *cuts
	writes     bool
	began      time.Time
	wait       backoff
	// down is set if there was no retry because the chain is down or cut off, or its split has stalled.
	down bool
	// unreadable is the number of attempts in which no member could read the data.
	unreadable int
}

func (c *Client) retries(writes bool) retries {
	return retries{outages: &c.outages, splitWaits: &c.splitWaits, cuts: &c.cuts, writes: writes, began: time.Now()}
}

// next waits before the next attempt on a chain. It returns false if there is to be none.
func (r *retries) next(ctx context.Context, c chain.ChainID) bool {
	r.down = r.down || r.outages.failed(service{c, r.writes}, time.Now()) || r.isCutOff(c)
	return !r.down && r.wait.wait(ctx)
}

// isCutOff reports whether the call has had its time on a chain that this node cannot reach.
func (r *retries) isCutOff(c chain.ChainID) bool {
	return time.Since(r.began) >= cutOffTry && r.cuts.isCutOff(service{c, r.writes})
}

// maxUnreadable is the number of attempts to read data that no member can read. They take about 100 ms.
const maxUnreadable = 8

// retryUnreadable backs off and reports whether to retry a read that failed on every member. No failover can help,
// but an I/O error may be transient.
func (r *retries) retryUnreadable(ctx context.Context) bool {
	r.unreadable++
	return r.unreadable < maxUnreadable && r.wait.wait(ctx)
}

// served records that a chain has served the call.
func (r *retries) served(c chain.ChainID) { r.outages.served(service{c, r.writes}) }

// keyRefused records that a tablet in the given generation does not own the key. This does not count as a chain failure.
func (r *retries) keyRefused(t *chain.Tablet, generation uint64) {
	r.served(t.Chain)
	r.down = r.splitWaits.recordRefusal(t, generation)
}

// notDone returns the error for a call that ended without any effect, after next has returned false.
func (r *retries) notDone(c chain.ChainID, last error) error {
	if r.down {
		return &chain.Refusal{Kind: chain.RefusedDown, Chain: c, Detail: fmt.Sprint(last)}
	}
	return errNotDone(c, last)
}

// backoff is an exponential backoff from 1 ms to 100 ms, with jitter.
type backoff struct{ d time.Duration }

// wait waits before the next attempt. It returns false if the context ends first.
func (b *backoff) wait(ctx context.Context) bool {
	b.d = retry.Backoff(b.d, time.Millisecond, 100*time.Millisecond)
	return retry.Pause(ctx, b.d/2+rand.N(b.d))
}

// configOf returns the newest known configuration of a chain.
func (c *Client) configOf(id chain.ChainID) (chain.Config, error) {
	m := c.node.Map()
	c.absences.observe(m)
	if m == nil {
		return chain.Config{}, errNoMap()
	}
	cfg, ok := m.Config(id)
	if !ok {
		return cfg, &chain.Refusal{Kind: chain.RefusedNotReady, Chain: id, Detail: "no such chain in the map"}
	}
	return cfg, nil
}

// isNewest reports whether no newer configuration of a chain is known.
func (c *Client) isNewest(cfg *chain.Config) bool {
	newest, err := c.configOf(cfg.Chain)
	return err == nil && newest.Epoch == cfg.Epoch
}

// tabletOf returns the tablet that owns a key, and the configuration of its chain.
func (c *Client) tabletOf(owner []byte) (*chain.Tablet, chain.Config, error) {
	m := c.node.Map()
	c.absences.observe(m)
	if m == nil {
		return nil, chain.Config{}, errNoMap()
	}
	t := m.Find(owner)
	if t == nil {
		return nil, chain.Config{}, &chain.Refusal{Kind: chain.RefusedNotReady, Detail: "no tablet owns the key"}
	}
	cfg, ok := m.Config(t.Chain)
	if !ok {
		return nil, chain.Config{}, &chain.Refusal{Kind: chain.RefusedNotReady, Chain: t.Chain, Detail: "chain of the tablet is not in the map"}
	}
	return t, cfg, nil
}

func errNoMap() error {
	return &chain.Refusal{Kind: chain.RefusedNotReady, Detail: "no map received yet"}
}

// errRangeChanged returns the error for a request that a tablet refused because the map was
// outdated.
func errRangeChanged(cfg chain.Config) error {
	return &chain.Refusal{Kind: chain.RefusedNotReady, Chain: cfg.Chain, Newest: cfg, Detail: "the tablet is splitting, or the map lacks its last split"}
}

// isFinal reports whether an error is a refusal that a retry cannot change.
func isFinal(err error) bool {
	return chain.IsRefusal(err, chain.RefusedFull) || chain.IsRefusal(err, chain.RefusedInvalid) || chain.IsRefusal(err, chain.RefusedGone)
}

// errUnknown returns the error for a call that ended although an attempt may still take effect.
func errUnknown(c chain.ChainID, cause any) error {
	return &chain.Refusal{Kind: chain.RefusedUnknown, Chain: c, Detail: fmt.Sprint(cause)}
}

// errNotDone returns the error for a call that had no effect.
func errNotDone(c chain.ChainID, last error) error {
	var r *chain.Refusal
	if errors.As(last, &r) && r.Kind != chain.RefusedUnknown {
		return r
	}
	return &chain.Refusal{Kind: chain.RefusedNotReady, Chain: c, Detail: fmt.Sprint(last)}
}

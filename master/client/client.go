package client

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"catena/chain"
	"catena/chain/transport"
	"catena/master"
)

// Config configures a Client.
type Config struct {
	Endpoint *transport.Endpoint
	Cluster  chain.ClusterID
	// Self describes this node.
	Self chain.Node
	// Masters are those of this process; nil if the node lacks that role.
	Masters *master.Server
	// Map is the newest map from before this start. Only the founder of a cluster can start without one.
	Map *chain.Map
	// Save stores a map for the next start. It may block. Optional.
	Save func(*chain.Map) error
	// Recovery is the argument of the last Fence before this start, or 0.
	Recovery uint32
	// OnGone is called each time a master refuses this node with ErrGone. Optional.
	OnGone func()
	// Every is the interval between heartbeats; default 250 ms.
	Every time.Duration
	// Logger is optional.
	Logger *slog.Logger
}

// Validate returns all errors in the configuration, joined.
func (c *Config) Validate() error {
	var errs []error
	must := func(ok bool, text string) {
		if !ok {
			errs = append(errs, errors.New("master client: "+text))
		}
	}
	must(c.Endpoint != nil, "no Endpoint")
	must(!c.Cluster.IsZero() && !c.Self.ID.IsZero(), "no cluster id or node id")
	must(c.Map != nil || c.Masters != nil, "no map, and no masters in this process")
	must(c.Every >= 0, "negative interval")
	if c.Map != nil {
		errs = append(errs, checkMap(c.Map, c.Cluster))
	}
	return errors.Join(errs...)
}

// Client is a node's connection to the masters. It is safe for concurrent use.
type Client struct {
	cfg Config
	// ctx ends with Close, which waits for tasks.
	ctx    context.Context
	cancel context.CancelFunc
	tasks  sync.WaitGroup

	// current has the map in use, and received the newest one, which may not be saved yet.
	current, received mapCell
	// saved has the newest map for which Config.Save has returned.
	saved mapCell
	// savesDone is closed when saveMaps has returned.
	savesDone chan struct{}
	// journal encodes the maps that this node sends.
	journal journal
	// Every voter sends each change. decoding lets this node decode only the first, and the semaphore fetchingWhole lets it
	// fetch a whole map only once.
	decoding      sync.Mutex
	fetchingWhole chan struct{}
	// start and seq are the Start and the last Seq of the heartbeats.
	start uint64
	seq   atomic.Uint64
	// leader is the last reply of a leader.
	leader atomic.Pointer[leaderReply]
	// removalWithheld is never cleared, because a removal is final.
	removalWithheld atomic.Bool

	// mu guards stores, watchers, links, and what each link has yet to send.
	mu     sync.Mutex
	stores []*versionedReport
	links  map[chain.NodeID]*link
	// watchers has the nodes that have watched the map of this process, with the version that each had when it last asked.
	watchers map[chain.NodeID]uint64
}

// leaderReply is a leader's reply with the time of its arrival.
type leaderReply struct {
	*master.LeaderAck
	node chain.NodeID
	at   time.Time
}

// Start starts a client.
func Start(cfg Config) (*Client, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	cfg.Every = cmp.Or(cfg.Every, 250*time.Millisecond)
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	if cfg.Save == nil {
		cfg.Save = func(*chain.Map) error { return nil }
	}
	c := &Client{cfg: cfg, start: rand.Uint64(), links: map[chain.NodeID]*link{}, watchers: map[chain.NodeID]uint64{}, savesDone: make(chan struct{})}
	c.fetchingWhole = make(chan struct{}, 1)
	c.ctx, c.cancel = context.WithCancel(context.Background())
	if cfg.Map != nil {
		c.saved.offer(cfg.Map)
		c.received.offer(cfg.Map)
	}
	c.Fence(cfg.Recovery)
	if cfg.Map != nil {
		c.use(cfg.Map)
	}
	if cfg.Masters != nil {
		context.AfterFunc(c.ctx, cfg.Masters.Subscribe(c.received.offer))
		c.tasks.Go(c.announce)
		c.tasks.Go(c.reportDeadVoters)
	}
	transport.HandleJSON(cfg.Endpoint, MapService, chain.AllRoles, maxMapRequest, c.serveMap)
	transport.HandleJSON(cfg.Endpoint, announceService, chain.RoleMaster, maxMapRequest, c.serveAnnounce)
	go c.saveMaps()
	c.tasks.Go(func() { c.received.each(c.ctx, c.useOnceSaved) })
	c.tasks.Go(c.askOthers)
	return c, nil
}

// Close stops the client. It waits for the last save, unless the disks hang.
func (c *Client) Close() {
	c.cancel()
	c.tasks.Wait()
	select {
	case <-c.savesDone:
	case <-time.After(saveWait):
	}
}

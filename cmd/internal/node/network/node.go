package network

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"catena/chain"
	"catena/chain/transport"
	"catena/chain/transport/retry"
	"catena/cmd/internal/node/config"
	"catena/cmd/internal/node/datadir"
	"catena/cmd/internal/node/wiring"
	"catena/cmd/internal/secrets/keys"
	"catena/cmd/internal/secrets/pki"
	"catena/master/member"
)

const (
	// maxUnauthenticated bounds the connections of joiners and strangers.
	maxUnauthenticated = 64
	// PeerFiles is the number of descriptors for another node: three lanes in each direction, and gossip.
	PeerFiles = 8
	// BaseFiles is the number of descriptors that do not depend on the other nodes.
	BaseFiles = maxUnauthenticated + 8

	// lookupTimeout bounds the DNS lookup of a peer's address at the start.
	lookupTimeout = time.Second
	// greetEvery is the time between two attempts to reach a seed.
	greetEvery = time.Second
	// quietGreetings is the number of failed attempts without a warning. Peers that start together need that time to join.
	quietGreetings = 10
)

// Config configures Open. All fields are required.
type Config struct {
	Settings config.Config
	// Identity must be formed.
	Identity *datadir.Set
	// Keys returns zero on a node without the root keys.
	Keys    func() keys.Keys
	Log     *slog.Logger
	Metrics prometheus.Registerer
	// Fail is called if the listener fails, or the masters refuse this node.
	Fail func(error)
	// OnRemoved is called if a master reports that this node was removed, and may delete its files.
	OnRemoved func()
}

// Node is the network of a daemon.
type Node struct {
	// Network is for wiring.Config.
	wiring.Network

	cfg   Config
	creds *pki.Credentials // nil with --insecure-dev
	maps  *mapFiles
	// packets is the socket for gossip.
	packets   net.PacketConn
	gossipKey [gossipKeySize]byte
	// following serializes FollowDirs.
	following sync.Mutex
}

// Open loads the credentials and the map, and serves the cluster's port.
func Open(ctx context.Context, cfg Config) (*Node, error) {
	n := &Node{cfg: cfg, maps: newMapFiles(cfg.Identity.FS(), cfg.Identity.Dirs(), cfg.Log)}
	if err := n.load(ctx); err != nil {
		return nil, err
	}
	ln, err := net.Listen("tcp", cfg.Settings.ListenAddress())
	if err != nil {
		return nil, fmt.Errorf("cluster listener: %w", err)
	}
	if n.packets, err = net.ListenPacket("udp", ln.Addr().String()); err != nil {
		return nil, errors.Join(fmt.Errorf("cluster listener: %w", err), ln.Close())
	}
	if err := n.newEndpoint(ln.Addr()); err != nil {
		return nil, errors.Join(err, ln.Close(), n.packets.Close())
	}
	n.exclude(n.Map)
	go func() {
		if err := n.Endpoint.Serve(ln); err != nil {
			cfg.Fail(fmt.Errorf("cluster listener %s: %w", ln.Addr(), err))
		}
	}()
	n.registerMetrics()
	cfg.Log.Info("cluster listener started", "address", ln.Addr().String(), "advertised", n.Self.Address, "host", n.Self.Host, "tls", n.creds != nil)
	return n, nil
}

// load reads the credentials, the map and the gossip key from the directories.
func (n *Node) load(ctx context.Context) (err error) {
	set, c := n.cfg.Identity, n.cfg.Settings
	rec := set.Record()
	// A founder with other nodes must not bootstrap Raft again, even if it has lost its logs and its map.
	n.Shared, n.SaveMap, n.OnGone = rec.Shared, n.maps.save, sync.OnceFunc(n.stopAsGone)
	n.Self = chain.Node{ID: rec.Node, Host: HostName(c), Roles: rec.NodeRoles()}
	if n.creds, err = n.cfg.loadCredentials(ctx); err != nil {
		return err
	}
	if n.Map, err = n.maps.load(rec.Cluster); err != nil {
		return err
	}
	if n.creds != nil {
		n.HasCAKey = n.creds.CanIssue
		n.creds.Follow(n.Map)
	}
	if HasKeys(n.Self.Roles) {
		n.gossipKey = n.cfg.Keys().GossipKey()
		return nil
	}
	n.gossipKey, err = loadGossipKey(set.FS(), set.Dirs())
	return err
}

// HostName returns the name of this machine's failure domain.
func HostName(c config.Config) string {
	name, _ := os.Hostname() // empty after an error
	return cmp.Or(c.Host, name, "localhost")
}

func (n *Node) newEndpoint(listener net.Addr) (err error) {
	c := n.cfg.Settings
	_, port, _ := net.SplitHostPort(listener.String())
	if n.Self.Address, err = advertised(c, port, peerAddresses(c, n.Map, n.Self.ID)); err != nil {
		return err
	}
	cfg := transport.Config{
		Self: transport.Peer{Node: n.Self.ID, Roles: n.Self.Roles}, Cluster: n.cfg.Identity.Record().Cluster, Address: n.Self.Address,
		Insecure: n.creds == nil, MaxUnauthenticated: maxUnauthenticated, Logger: n.cfg.Log, Registerer: n.cfg.Metrics,
	}
	if n.creds != nil {
		cfg.Security = n.creds
	}
	n.Endpoint, err = transport.New(cfg)
	return err
}

func (n *Node) registerMetrics() {
	if n.creds == nil {
		return
	}
	n.cfg.Metrics.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "catena_node_certificate_expiry_timestamp_seconds",
		Help: "When this node's certificate for the other nodes expires, in seconds since 1970. It is renewed 60 days before that.",
	}, func() float64 { return float64(n.creds.Expiry().Unix()) }))
}

// Close closes the listener and all connections. If Run has succeeded, call its stop function first.
func (n *Node) Close() error {
	_ = n.packets.Close() // gossip has closed it, if it ran
	return n.Endpoint.Close()
}

// Run starts to admit new nodes, renew the credentials, and look for the other nodes. It returns at once, and
// the work goes on until stop is called. Each signal from rotate replaces the node's key and certificate.
func (n *Node) Run(sys *wiring.System, rotate <-chan os.Signal) (stop func() error, err error) {
	keeper, err := n.newKeeper(sys, rotate)
	if err != nil {
		return nil, err
	}
	key := n.gossipKey
	if n.Map != nil {
		copy(key[:], n.Map.Trust.Gossip.Key)
	}
	gossip, err := member.Start(member.Config{
		Endpoint: n.Endpoint, Packets: n.packets, Address: n.Self.Address, Key: key, Seeds: n.cfg.Settings.Seeds(),
		Map: sys.Map, Suspect: sys.Suspect, Logger: n.cfg.Log,
	})
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(context.Background())
	context.AfterFunc(ctx, sys.Subscribe(func(m *chain.Map) {
		keeper.Follow(m)
		n.followGossipKey(gossip, m)
	}))
	var tasks sync.WaitGroup
	tasks.Go(func() { keeper.Run(ctx) })
	tasks.Go(func() { n.excludeRemoved(ctx, sys) })
	for _, seed := range n.cfg.Settings.Seeds() {
		tasks.Go(func() { n.greet(ctx, seed) })
	}
	return func() error {
		cancel()
		tasks.Wait()
		return gossip.Close()
	}, nil
}

// welcome returns what a joiner needs to start. This node can no longer run alone afterwards.
func (n *Node) welcome(m *chain.Map, roles chain.Roles) ([]byte, error) {
	if m == nil || m.Node(n.Self.ID) == nil {
		return nil, errors.New("the masters have not recorded this node yet")
	}
	if err := n.cfg.Identity.Share(); err != nil {
		return nil, err
	}
	return encodeWelcome(m, n.cfg.Keys(), roles)
}

// greet exchanges addresses with a seed. It tries until the seed responds, and logs only one failure.
func (n *Node) greet(ctx context.Context, seed string) {
	for attempt := 0; seed != n.Self.Address; attempt++ {
		_, err := n.Endpoint.Greet(ctx, seed)
		if err == nil || ctx.Err() != nil {
			return
		}
		if attempt == quietGreetings {
			n.cfg.Log.Warn("cannot reach the node named by --join or --peers; trying again in the background", "address", seed, "err", err)
		}
		retry.Pause(ctx, greetEvery)
	}
}

// NewToken returns a token that admits nodes with some of the given roles for the time ttl.
func (n *Node) NewToken(ttl time.Duration, roles chain.Roles) (string, error) {
	if n.creds == nil {
		return "", errors.New("a cluster with --insecure-dev needs no token: join with --insecure-dev --join HOST")
	}
	return n.creds.NewToken(ttl, roles)
}

// CA returns the cluster's CA for a backup. It returns nil with --insecure-dev, and an error if the node lacks the CA key.
func (n *Node) CA() (*pki.CA, error) {
	if n.creds == nil {
		return nil, nil
	}
	return n.creds.CA()
}

package member

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/hashicorp/serf/serf"

	"catena/chain"
)

const (
	// retryInterval is the time between attempts to reach an address.
	retryInterval = 2 * time.Second
	// syncInterval is the time between exchanges of all members, which make up for lost packets.
	syncInterval = 10 * time.Second
	// reconnectFor is how long Serf tries to reach a failed member. Addresses from the map and seeds
	// are tried without limit.
	reconnectFor = time.Hour
	// startTag has the Unix time in nanoseconds at which a member started.
	startTag = "start"
)

// Member is this node's membership in the cluster.
type Member struct {
	cfg     Config
	self    chain.NodeID
	serf    *serf.Serf
	keyring *memberlist.Keyring
	cancel  context.CancelFunc
	wg      sync.WaitGroup

	// The fields below belong to the goroutine of run.

	// alive has the start times of the other nodes' live members, by node and address.
	alive map[chain.NodeID]map[string]int64
	// joining has the addresses with an attempt in progress.
	joining map[string]bool
	// reached has the addresses that have answered.
	reached map[string]bool
	results chan joinResult
}

type joinResult struct {
	address string
	err     error
}

// Start starts Serf. It joins the other nodes in the background.
func Start(cfg Config) (*Member, error) {
	if err := cfg.Validate(); err != nil {
		if cfg.Packets != nil {
			cfg.Packets.Close()
		}
		return nil, err
	}
	m := &Member{
		cfg: cfg.withDefaults(), self: cfg.Endpoint.Self().Node,
		alive: map[chain.NodeID]map[string]int64{}, joining: map[string]bool{}, reached: map[string]bool{},
		results: make(chan joinResult),
	}
	network, events := newNetwork(m.cfg), make(chan serf.Event, 256)
	m.keyring, _ = memberlist.NewKeyring(nil, m.cfg.Key[:]) // the key has a valid size
	var err error
	if m.serf, err = serf.Create(m.serfConfig(network, events)); err != nil {
		_ = network.Shutdown() // the first error matters
		return nil, fmt.Errorf("member: start Serf: %w", err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	m.cancel = cancel
	m.wg.Go(func() { m.run(ctx, events) })
	return m, nil
}

func (m *Member) serfConfig(network *network, events chan<- serf.Event) *serf.Config {
	logger := log.New(debugWriter{m.cfg.Logger}, "", 0)
	list := memberlist.DefaultLANConfig()
	list.Transport, list.Logger = network, logger
	list.Keyring = m.keyring
	list.RequireNodeNames = true
	list.EnableCompression = false // it allocates 64 KiB for each probe of a few dozen bytes
	list.PushPullInterval = syncInterval

	c := serf.DefaultConfig()
	c.MemberlistConfig, c.EventCh = list, events
	c.Logger, c.LogOutput = logger, nil
	c.NodeName = memberName(m.self, m.cfg.Address)
	c.Tags = map[string]string{startTag: strconv.FormatInt(time.Now().UnixNano(), 10)}
	c.ReconnectTimeout = reconnectFor
	c.DisableCoordinates = true
	c.EnableNameConflictResolution = false // the loser of a conflict would shut down
	return c
}

// SetKey replaces Config.Key. Messages under any other key are dropped from now on. Calls must not overlap.
func (m *Member) SetKey(key []byte) error {
	old := m.keyring.GetPrimaryKey()
	if bytes.Equal(old, key) {
		return nil
	}
	return errors.Join(m.keyring.AddKey(key), m.keyring.UseKey(key), m.keyring.RemoveKey(old))
}

// Close stops Serf. It does not announce that, so the other nodes suspect this one.
func (m *Member) Close() error {
	err := m.serf.Shutdown() // first, because Serf blocks if nothing takes its events
	m.cancel()
	m.wg.Wait()
	return err
}

func (m *Member) run(ctx context.Context, events <-chan serf.Event) {
	ticker := time.NewTicker(retryInterval)
	defer ticker.Stop()
	m.joinMissing(ctx)
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			m.joinMissing(ctx)
		case r := <-m.results:
			delete(m.joining, r.address)
			if r.err == nil {
				m.reached[r.address] = true
			}
		case e := <-events:
			if e, ok := e.(serf.MemberEvent); ok {
				for _, member := range e.Members {
					m.update(e.Type, member)
				}
			}
		}
	}
}

// update records an event of one member and passes on the hint that follows from it.
func (m *Member) update(event serf.EventType, member serf.Member) {
	node, address, err := parseName(member.Name)
	if err != nil || node == m.self || event == serf.EventMemberReap {
		return
	}
	if member.Status == serf.StatusAlive {
		if m.alive[node] == nil {
			m.alive[node] = map[string]int64{}
		}
		m.alive[node][address], _ = strconv.ParseInt(member.Tags[startTag], 10, 64) // 0 ranks last
	} else {
		delete(m.alive[node], address)
	}
	if len(m.alive[node]) > 0 {
		m.cfg.learn(node, newest(m.alive[node]))
	} else {
		delete(m.alive, node)
		m.cfg.Suspect(node)
	}
}

// newest returns the address with the latest start. If the node's clock was set back, that is the
// wrong one until its member fails.
func newest(starts map[string]int64) (best string) {
	for address, start := range starts {
		if best == "" || start > starts[best] {
			best = address
		}
	}
	return best
}

// joinMissing starts an attempt for each wanted address. Attempts run in parallel, so that a silent
// address does not delay the others.
func (m *Member) joinMissing(ctx context.Context) {
	for _, address := range m.wanted() {
		if m.joining[address] || address == m.cfg.Address {
			continue
		}
		m.joining[address] = true
		m.wg.Go(func() {
			// Serf.Join runs one attempt at a time. It also revokes an earlier leave, which no node does.
			_, err := m.serf.Memberlist().Join([]string{memberName(chain.NodeID{}, address) + "/" + placeholder})
			select {
			case m.results <- joinResult{address, err}:
			case <-ctx.Done():
			}
		})
	}
}

// wanted returns the addresses of the missing nodes in the map, and the seeds to try.
// A seed is tried until it has answered once, and again while a node is missing or this one is alone.
func (m *Member) wanted() (addresses []string) {
	if current := m.cfg.Map(); current != nil {
		for _, n := range current.Nodes {
			if n.ID != m.self && m.alive[n.ID] == nil {
				addresses = append(addresses, n.Address)
			}
		}
	}
	if len(addresses) > 0 || len(m.alive) == 0 {
		return append(addresses, m.cfg.Seeds...)
	}
	return slices.DeleteFunc(slices.Clone(m.cfg.Seeds), func(seed string) bool { return m.reached[seed] })
}

// debugWriter logs the lines of Serf and memberlist. Even their errors are routine, such as a probe
// of a host that is down.
type debugWriter struct{ logger *slog.Logger }

func (w debugWriter) Write(line []byte) (int, error) {
	w.logger.Debug("serf", "line", strings.TrimSpace(string(line)))
	return len(line), nil
}

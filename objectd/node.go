package objectd

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"catena/chain"
	"catena/chain/transport/workers"
	"catena/objectd/fsck"
	"catena/objectd/store"
	"catena/objectd/vfs"

	"golang.org/x/sync/semaphore"
)

// Node runs the replicas on its disks. All methods are safe for concurrent use.
type Node struct {
	nodeView

	// mapMu serializes SetMap calls and changes of diskSet.
	mapMu sync.Mutex
	// caches has the cache that the first disks share, and one for each later disk. mapMu guards it.
	caches []*store.Cache
	// isCurrent is set once replicas may be created: see Config.AwaitCurrent. mapMu guards it.
	isCurrent bool

	closed   bool // set when Stop begins; guarded by mapMu
	stopOnce func() error
	// stopped is closed when Stop ends.
	stopped  chan struct{}
	endCalls context.CancelFunc
	// opening waits for the calls of store.Open. One that hangs may outlive Stop.
	opening sync.WaitGroup

	replicas replicaSet
	members  memberClient
	finder   copyFinder
	audits   auditSet
	hangs    hangWatch
	load     clientLoad
	sweeper  fsck.Sweeper
}

// Start opens the disks. Their replicas start with the first map (see SetMap). If a
// disk does not open, or hangs, the node reports it as failed and runs without it. Start fails
// only if it has disks and none opens or can be repaired, or if a newer release has written to one. It may call
// Config.Master before it returns.
func Start(cfg Config) (*Node, error) {
	cfg.setDefaults()
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	n := &Node{
		nodeView: nodeView{cfg: cfg, stop: make(chan struct{})},
		caches:   []*store.Cache{store.NewCache(cfg.CacheBytes + cfg.ExtraCacheBytes)},
		stopped:  make(chan struct{}), isCurrent: !cfg.AwaitCurrent,
	}
	n.background, n.endCalls = context.WithCancel(context.Background())
	n.workers, n.stopOnce = workers.New(n.stop), sync.OnceValue(n.doStop)
	view := &n.nodeView
	n.replicas = replicaSet{nodeView: view, running: map[address]replica{}, lost: map[address]error{}}
	n.members = memberClient{nodeView: view, replicas: &n.replicas, local: n}
	n.finder = copyFinder{nodeView: view, stripes: semaphore.NewWeighted(maxStripeBytes)}
	n.audits = auditSet{nodeView: view, replicas: &n.replicas, members: &n.members, finder: &n.finder}
	n.hangs = hangWatch{nodeView: view, stalls: map[*disk]*stalls{}, logs: map[*disk]*hangLog{}}
	if err := n.openDisks(); err != nil {
		_ = n.Stop() // nothing was written
		return nil, err
	}
	opened := 0
	var last error
	for _, d := range n.disks() {
		if err := d.failure(); err != nil {
			last = err
			continue
		}
		opened++
		n.runDisk(d)
	}
	if opened == 0 && (store.IsRebuilt(last) || cfg.HasPeers && store.IsRepairable(last)) {
		last = nil // ReopenDisk brings it back
	}
	if opened == 0 && vfs.IsNoSpace(last) {
		return nil, fmt.Errorf("objectd: all disks are full; free some space on each and restart: %w", last)
	}
	if opened == 0 && store.IsDamage(last) {
		return nil, fmt.Errorf("objectd: cannot open any disk; see `catena recover --help`: %w", last)
	}
	if opened == 0 && last != nil {
		return nil, fmt.Errorf("objectd: cannot open any disk: %w", last)
	}
	go n.watch()
	return n, nil
}

// startFound starts the replicas that were found on the disks. A replica that cannot be
// restored is marked lost: it leaves its chain and rejoins as a new incarnation.
func (n *Node) startFound() {
	for _, d := range n.disks() {
		for _, rec := range d.found {
			if !rec.Salvaged && isUnfinishedChild(&rec, n.Map()) {
				d.unfinished = append(d.unfinished, rec.Key)
				continue
			}
			n.startRecovered(d, rec)
		}
		d.found = nil
	}
}

// startRecovered starts a replica from its data on a disk, or marks it lost. The caller holds mapMu.
func (n *Node) startRecovered(d *disk, rec store.Recovered) {
	addr := address{rec.Key.Chain, chain.ReplicaID{Store: d.id, Incarnation: rec.Key.Incarnation}}
	if rec.Salvaged {
		d.refilled = true // other replicas may be lost without a trace
		n.replicas.markLost(addr, whySalvaged(rec))
		return
	}
	r, err := n.newReplica(d, rec)
	if err != nil {
		n.cfg.Logger.Error("cannot restore replica", "store", d.id.String(), "replica", rec.Key.String(), "err", err)
		n.replicas.markLost(addr, err)
		return
	}
	n.replicas.launch(r)
}

func (n *Node) newReplica(d *disk, rec store.Recovered) (replica, error) {
	if rec.Err != nil && len(rec.DamagedEntries) == 0 { // planSalvage decides about damaged entries
		return nil, rec.Err
	}
	if rec.Kind == chain.KindIndex {
		return newIndexReplica(n, d, rec)
	}
	return newDataReplica(n, d, rec)
}

// SetMap installs a map if it is newer than the current one. The first map starts the
// replicas that were found on the disks. Each map creates replicas that are new on this
// node, removes those that are no longer needed, and configures the others.
func (n *Node) SetMap(m *chain.Map) {
	n.mapMu.Lock()
	defer n.mapMu.Unlock()
	old := n.cmap.Load()
	if n.closed || old != nil && old.Version >= m.Version {
		return
	}
	n.cmap.Store(m)
	if old == nil {
		n.startFound()
	}
	n.applyMap(m)
	for id, c := range m.Chains {
		if c.Kind.HasChunks() && (old == nil || old.Chains[id].Epoch != c.Epoch) {
			n.audits.startAudit(id)
		}
	}
	if old != nil && !slices.Equal(old.Coding.Retired, m.Coding.Retired) {
		n.audits.endRetired(m)
	}
}

// SetCurrentMap is like SetMap for a map that a leader has confirmed as current since the node started. It ends
// Config.AwaitCurrent.
func (n *Node) SetCurrentMap(m *chain.Map) {
	n.SetMap(m)
	n.mapMu.Lock()
	defer n.mapMu.Unlock()
	if !n.closed {
		n.isCurrent = true
		n.applyMap(n.Map())
		n.audits.requestAll() // of the new replicas
	}
}

// applyMap creates, removes and configures replicas. The caller holds mapMu.
func (n *Node) applyMap(m *chain.Map) {
	n.startForced(m)
	for _, c := range m.Chains {
		for _, id := range slices.Concat(c.Serving, c.Syncing) {
			if d := n.disks()[id.Store]; d != nil && d.failure() == nil && n.isCurrent {
				n.ensure(d, &c, id)
			}
		}
	}
	n.removeLost(m)
	for _, d := range n.disks() {
		n.removeUnfinished(d, m)
	}
	for _, r := range n.replicas.all() {
		c, ok := m.Chains[r.base().addr.chain]
		switch {
		case isRemovable(m, r.base().addr):
			r.base().box.Post(remove{})
		case ok:
			r.configure(c)
		}
	}
}

// ensure creates a member of the chain that the disk does not hold. If the member must
// not start empty, ensure reports it as lost instead.
func (n *Node) ensure(d *disk, c *chain.Config, id chain.ReplicaID) {
	addr := address{c.Chain, id}
	if n.replicas.lookup(addr) != nil {
		return
	}
	if !d.mayStartEmpty(c, id, n.Map()) {
		n.replicas.markLost(addr, errMissing)
	}
	if why := n.replicas.lostReason(addr); why != nil {
		n.cfg.Logger.Error("replica lost; it is copied again if its chain has another member", "chain", c.Chain, "replica", id.String(), "err", why)
		n.cfg.Master.Report(lostReport(addr, c.Epoch, why))
		return
	}
	key := store.Key{Chain: c.Chain, Incarnation: id.Incarnation}
	d.st.Append(func(error) {}, store.CreateReplica(key, storedKind(c)))
	r, err := n.newReplica(d, store.Recovered{Key: key, Kind: storedKind(c)})
	if err != nil {
		n.cfg.Logger.Error("cannot create replica", "chain", c.Chain, "replica", id.String(), "err", err)
		return
	}
	n.replicas.launch(r)
}

// storedKind returns the kind of a chain's replicas for the store, to which a shard is a chunk like any other.
func storedKind(c *chain.Config) chain.Kind {
	if c.Kind.HasChunks() {
		return chain.KindData
	}
	return c.Kind
}

var errMissing = errors.New("replica is missing from its disk")

// lostReport returns the report of a replica that cannot continue although its disk
// works. The master removes it from its chain and adds it as a new incarnation.
func lostReport(a address, e chain.Epoch, why error) chain.Report {
	r := chain.Report{Kind: chain.ReportDiverged, Chain: a.chain, Epoch: e, From: a.replica, Replica: a.replica, Detail: why.Error()}
	if s, ok := errors.AsType[*salvagedError](why); ok {
		r.Epoch, r.Salvaged = s.since, true
	}
	return r
}

// Stop stops the replicas and closes the disks. Requests in flight get a reply; later
// requests are refused and later maps ignored. Stop may be called more than once.
func (n *Node) Stop() error { return n.stopOnce() }

func (n *Node) doStop() error {
	n.mapMu.Lock() // wait for a running SetMap
	n.closed = true
	n.mapMu.Unlock()
	for _, r := range n.replicas.all() {
		n.replicas.retire(r.base())
	}
	var wg sync.WaitGroup
	disks := slices.Collect(maps.Values(n.disks()))
	errs := make([]error, len(disks))
	close(n.stop)
	n.endCalls()
	for i, d := range disks {
		wg.Go(func() { errs[i] = d.close() })
	}
	wg.Wait()
	n.audits.auditing.Wait()
	close(n.stopped)
	go func() {
		n.opening.Wait()
		for _, c := range n.caches {
			c.Close()
		}
	}()
	return errors.Join(errs...)
}

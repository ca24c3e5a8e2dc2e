package objectd

import (
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"catena/chain"
	"catena/objectd/vfs"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
)

// fakeMaster records the calls of a node.
type fakeMaster struct {
	mu       sync.Mutex
	reports  []chain.Report
	alive    map[chain.StoreID]DiskInfo
	reported map[chain.StoreID]int
	failed   map[chain.StoreID]error
	// starved holds the reason of each disk whose newest report is StoreStarved.
	starved map[chain.StoreID]string
}

func newFakeMaster() *fakeMaster {
	return &fakeMaster{alive: map[chain.StoreID]DiskInfo{}, reported: map[chain.StoreID]int{}, failed: map[chain.StoreID]error{}, starved: map[chain.StoreID]string{}}
}

func (m *fakeMaster) Report(r chain.Report) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.reports = append(m.reports, r)
}

func (m *fakeMaster) StoreAlive(id chain.StoreID, info DiskInfo) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.alive[id] = info
	m.reported[id]++
	delete(m.starved, id)
}

func (m *fakeMaster) StoreStarved(id chain.StoreID, reason string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.starved[id] = reason
}

// starvedReason returns why a disk is starved, or "" if it is not.
func (m *fakeMaster) starvedReason(id chain.StoreID) string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.starved[id]
}

func (m *fakeMaster) StoreFailed(id chain.StoreID, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.failed[id] = err
}

// lost returns how often a replica reported itself as lost.
func (m *fakeMaster) lost(r chain.ReplicaID, c chain.ChainID) int {
	return m.countReports(chain.ReportDiverged, r, c)
}

// countReports returns how often a replica has sent a report about itself.
func (m *fakeMaster) countReports(kind chain.ReportKind, r chain.ReplicaID, c chain.ChainID) (n int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, rep := range m.reports {
		if rep.Kind == kind && rep.Chain == c && rep.Replica == r && rep.From == r {
			n++
		}
	}
	return n
}

func (m *fakeMaster) info(id chain.StoreID) DiskInfo {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.alive[id]
}

// aliveCount returns how often a disk was reported alive.
func (m *fakeMaster) aliveCount(id chain.StoreID) int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.reported[id]
}

// failure returns the reported failure of a disk, or nil.
func (m *fakeMaster) failure(id chain.StoreID) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.failed[id]
}

// fakeClock returns the result of now, or the current time if now is nil.
type fakeClock struct{ now func() chain.Now }

func (c *fakeClock) Now() chain.Now {
	if c.now != nil {
		return c.now()
	}
	t := time.Now()
	return chain.Now{Mono: chain.Instant(t.UnixNano()), WallMs: t.UnixMilli()}
}

// host is a node and its disks. The node can be restarted on them.
type host struct {
	// yield is that of Config.
	yield func()
	// mark is Config.MarkFeature.
	mark  func(chain.StoreID, uint32) error
	t     *testing.T
	disks []*vfs.Fault
	mems  []*vfs.Mem // the file systems below disks
	// hang blocks the syncs of a disk's log until the channel is closed. May be nil.
	hang []atomic.Pointer[chan struct{}]
	// delay is how long the syncs, reads and writes of a disk's segments take.
	delay   []delay
	clock   fakeClock
	log     *slog.Logger          // may be nil
	metrics prometheus.Registerer // may be nil
	// segmentSize is 256 KiB unless a test changes it.
	segmentSize int64
	// cacheBytes is 1 MiB unless a test changes it.
	cacheBytes int64
	master     *fakeMaster
	node       *Node
}

// delay has durations in nanoseconds. reads counts the delayed reads.
type delay struct{ sync, read, write, reads atomic.Int64 }

func (d *delay) wait(op vfs.Op) {
	if !strings.Contains(op.Name, "/seg/") {
		return
	}
	if n := d.sync.Load(); n > 0 && op.Kind == vfs.OpSyncData {
		time.Sleep(time.Duration(n))
	}
	if n := d.read.Load(); n > 0 && op.Kind == vfs.OpRead {
		d.reads.Add(1)
		time.Sleep(time.Duration(n))
	}
	if n := d.write.Load(); n > 0 && op.Kind == vfs.OpWrite {
		time.Sleep(time.Duration(n))
	}
}

func disk1(i int) chain.StoreID { return chain.StoreID{byte(i + 1)} }

// diskIncarnation is the incarnation of every disk.
const diskIncarnation = 4

// on returns the first replica of a chain on disk i.
func on(i int) chain.ReplicaID { return chain.ReplicaID{Store: disk1(i), Incarnation: 1} }

func newHost(t *testing.T, disks int) *host {
	h := &host{t: t, hang: make([]atomic.Pointer[chan struct{}], disks), delay: make([]delay, disks), segmentSize: 256 << 10, cacheBytes: 1 << 20}
	for i := range disks {
		m := vfs.NewMem()
		require.NoError(t, m.MkdirAll("/d"))
		require.NoError(t, m.SyncDir("/"))
		before := func(op vfs.Op) error {
			if c := h.hang[i].Load(); c != nil && op.Kind == vfs.OpSyncData && strings.Contains(op.Name, "/seg/") {
				<-*c
			}
			h.delay[i].wait(op)
			return nil
		}
		h.mems = append(h.mems, m)
		h.disks = append(h.disks, vfs.NewFault(&vfs.Hook{FS: m, Before: before}))
	}
	return h
}

// hangIn prepares disk i so that calls of these kinds hang from begin to end. It must precede start.
func (h *host) hangIn(i int, kinds vfs.OpKind) (begin, end func()) {
	var hangs atomic.Bool
	release := make(chan struct{})
	h.disks[i] = vfs.NewFault(&vfs.Hook{FS: h.mems[i], Before: func(op vfs.Op) error {
		if hangs.Load() && op.Kind&kinds != 0 {
			<-release
		}
		return nil
	}})
	return func() { hangs.Store(true) }, func() { close(release) }
}

func (h *host) config() Config {
	c := Config{Master: h.master, Clock: &h.clock, SegmentSize: h.segmentSize, CacheBytes: h.cacheBytes, Logger: h.log, Registerer: h.metrics, yield: h.yield}
	c.MarkFeature = h.mark
	for i, d := range h.disks {
		c.Disks = append(c.Disks, DiskConfig{ID: disk1(i), Incarnation: diskIncarnation, FS: d, Dir: "/d/store"})
	}
	return c
}

func (h *host) start() *Node {
	h.t.Helper()
	h.master = newFakeMaster()
	var err error
	h.node, err = Start(h.config())
	require.NoError(h.t, err)
	n := h.node
	h.t.Cleanup(func() { _ = n.Stop() }) // a bubble waits for its goroutines, even if the test fails
	return h.node
}

func (h *host) stop() {
	h.t.Helper()
	require.NoError(h.t, h.node.Stop())
}

// disksWith returns the disks for which a metric is 1.
func (h *host) disksWith(reg prometheus.Gatherer, name string) (out []int) {
	all, err := reg.Gather()
	require.NoError(h.t, err)
	for _, f := range all {
		if f.GetName() != name {
			continue
		}
		for _, m := range f.Metric {
			for i := range h.disks {
				if m.Label[0].GetValue() == disk1(i).String()[:8] && m.Gauge.GetValue() == 1 {
					out = append(out, i)
				}
			}
		}
	}
	return out
}

// The chains of the tests. indexChain serves tablet 1.
const (
	indexChain chain.ChainID = 1
	dataChain  chain.ChainID = 2
)

// chainsOn returns a map with both chains on these replicas, at epoch n.
func chainsOn(version uint64, n uint64, members ...chain.ReplicaID) *chain.Map {
	m := &chain.Map{Version: version, Chains: map[chain.ChainID]chain.Config{}, Tablets: []chain.Tablet{{ID: 1, Chain: indexChain, Generation: 1}}}
	for id, kind := range map[chain.ChainID]chain.Kind{indexChain: chain.KindIndex, dataChain: chain.KindData} {
		c := chain.Config{
			Chain: id, Kind: kind, Epoch: chain.Epoch{N: n}, Prev: chain.Epoch{N: n - 1},
			Serving: members, Factor: uint8(len(members)), MinAck: min(2, uint8(len(members))),
		}
		c.Settled, c.Recoverable = slices.Clone(members), slices.Clone(members)
		m.Chains[id] = c
	}
	return m
}

// onThree starts a node with three disks and puts both chains on all of them.
func onThree(t *testing.T) (*host, *Node) {
	t.Helper()
	h := newHost(t, 3)
	n := h.start()
	n.SetMap(chainsOn(1, 1, on(0), on(1), on(2)))
	return h, n
}

// waitFor waits until the condition holds. The test fails if that takes longer than limit.
func waitFor(t *testing.T, limit time.Duration, condition func() bool) {
	t.Helper()
	for began := time.Now(); !condition(); time.Sleep(100 * time.Millisecond) {
		require.Less(t, time.Since(began), limit)
	}
}

// noCache is a value of cacheBytes in which no block fits.
const noCache = 1

package clustersim

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"catena/chain"
	"catena/cmd/internal/rig/deliveries"
	"catena/master"
	"catena/master/state"
	"catena/objectd/vfs"
)

// Config configures a Cluster. Zero values mean the defaults.
type Config struct {
	// Disks is the number of disks. The default is 3.
	Disks int
	// Tablets is the number of tablets without the system's, and DataChains that of data chains.
	// The defaults are 3 and 4. They are small, so that each chain is busy.
	Tablets, DataChains int
	// Factor is the factor of the chains. The default is min(3, Disks).
	Factor uint8
	// Code, if set, makes coded storage the default.
	Code chain.Code
	// SegmentSize is the segment size of the stores in bytes. The default is 1 MiB.
	SegmentSize int64
	// ChunkSize and Inline are limits of the gateway in bytes. Larger objects than ChunkSize are
	// split into chunks, and those up to Inline are stored in the entry. The defaults are 128 KiB
	// and 16 KiB.
	ChunkSize, Inline int
	// CommandTimeout and WriteTimeout bound the gateway's requests. The default is 10 s.
	CommandTimeout, WriteTimeout time.Duration
	// QuarantineGrace is how long unneeded copies are kept. The default is 24 h.
	QuarantineGrace time.Duration
	// ReleaseGrace is how long the chunks of a deleted object are kept. The default is 15 min.
	ReleaseGrace time.Duration
	// LifecycleDay is the length of a day in lifecycle rules. The default is 24 h.
	LifecycleDay time.Duration
	// ConvertEvery is the interval at which an idle worker for conversion looks for work. The default is 3 s.
	ConvertEvery time.Duration
	// Timing and Limits configure the masters and their planner. The defaults are those of the
	// server.
	Timing master.Timing
	Limits *state.Limits
	// Voters is master.Config.Voters.
	Voters int
	// Witness gives a machine outside a Fleet a witness.
	Witness bool
	// Rests lets a machine outside a Fleet leave its disks alone while it is idle, as a single server does.
	Rests bool
	// Receiver, if set, gets the events of the targets in package deliveries. Without it, gateways deliver none.
	Receiver *deliveries.Receiver
	// Site, if set, is a target for replication. Without it, gateways copy nothing.
	Site *Site
	// Logger may be nil.
	Logger *slog.Logger
}

func (c *Config) setDefaults() {
	c.Disks = cmp.Or(c.Disks, 3)
	c.Tablets = cmp.Or(c.Tablets, 3)
	c.DataChains = cmp.Or(c.DataChains, 4)
	c.ChunkSize = cmp.Or(c.ChunkSize, 128<<10)
	c.Inline = cmp.Or(c.Inline, 16<<10)
	c.SegmentSize = cmp.Or(c.SegmentSize, 1<<20)
	c.CommandTimeout = cmp.Or(c.CommandTimeout, 10*time.Second)
	c.WriteTimeout = cmp.Or(c.WriteTimeout, 10*time.Second)
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
}

// Validate returns all problems, joined.
func (c *Config) Validate() error {
	var errs []error
	if c.Disks < 0 || c.Tablets < 0 || c.DataChains < 0 || c.ChunkSize < 0 || c.Inline < 0 {
		errs = append(errs, errors.New("clustersim: negative number"))
	}
	if int(c.Factor) > c.Disks && c.Disks > 0 {
		errs = append(errs, fmt.Errorf("clustersim: factor %d with %d disks", c.Factor, c.Disks))
	}
	return errors.Join(errs...)
}

// Errors of operations on a Cluster.
var (
	errRuns    = errors.New("clustersim: a process is running")
	errStopped = errors.New("clustersim: no process is running")
)

// Cluster is a machine with disks and at most one process. Methods that start, stop or change it
// must be called from one goroutine.
type Cluster struct {
	cfg   Config
	id    chain.ClusterID
	power *power
	proc  *Process
	nextN uint64
	// host is nil unless the machine belongs to a Fleet.
	host *host
	// clockOffset is the error of the wall clock in nanoseconds.
	clockOffset atomic.Int64

	// mu guards what a server keeps in its identity files: the voters, and the disks with their
	// incarnations.
	mu     sync.Mutex
	voters []chain.StoreID
	disks  []*Disk
	// listed is the list of the witness, and logFloor is master.Config.LogFloor.
	listed   []chain.StoreID
	logFloor uint64
	// missing has the stores without a disk, with the reason.
	missing map[chain.StoreID]string
	// recovery and backup are wiring.Recovery.Number and wiring.Recovery.Backup.
	recovery uint32
	backup   *state.State
	// orders is wiring.Recovery.Orders.
	orders *state.Orders
}

// New returns a machine with empty disks and no process.
func New(cfg Config) (*Cluster, error) { return newCluster(cfg, nil) }

func newCluster(cfg Config, h *host) (*Cluster, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	cfg.setDefaults()
	c := &Cluster{cfg: cfg, id: chain.ClusterID{0xc1}, power: &power{}, missing: map[chain.StoreID]string{}}
	if c.host = h; h != nil {
		c.nextN = uint64(len(h.fleet.Machines)) << 8
	}
	for range cfg.Disks {
		c.disks = append(c.disks, c.newDisk(""))
	}
	for _, d := range c.disks[:master.FirstVoters(len(c.disks), cfg.Code)] {
		c.voters = append(c.voters, d.ID)
	}
	return c, nil
}

// newDisk returns an empty disk. If name is empty, it chooses a new one.
func (c *Cluster) newDisk(name string) *Disk {
	c.nextN++
	if name == "" {
		name = fmt.Sprintf("/d%d", c.nextN)
	}
	d := &Disk{Name: name, incarnation: 1}
	binary.BigEndian.PutUint64(d.ID[:], 0xd15c_0000_0000_0000|c.nextN<<32)
	m := vfs.NewMem()
	if err := errors.Join(m.MkdirAll(d.Name), m.SyncDir("/")); err != nil {
		panic(err) // cannot fail in empty memory
	}
	d.plug(m, c.power)
	return d
}

// Disks returns the disks that are plugged in.
func (c *Cluster) Disks() []*Disk {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(c.disks), func(d *Disk) bool { return d.out })
}

// Disk returns the disk of a store, or nil if it is not plugged in.
func (c *Cluster) Disk(id chain.StoreID) *Disk {
	for _, d := range c.Disks() {
		if d.ID == id {
			return d
		}
	}
	return nil
}

// Process returns the running process, or nil.
func (c *Cluster) Process() *Process { return c.proc }

// Start starts a process on the disks that are plugged in. It returns when the masters have a
// leader and the tail of every tablet responds.
func (c *Cluster) Start(ctx context.Context) error {
	if err := c.Boot(); err != nil {
		return err
	}
	return c.proc.WaitServing(ctx)
}

// Boot is like Start, but does not wait.
func (c *Cluster) Boot() error { return c.boot(func(*Process) {}) }

// BootWithPowerCut is like Boot followed by PowerCutAfter, but it also counts the calls that the process makes while it starts.
func (c *Cluster) BootWithPowerCut(n, percent int, seed uint64) error {
	return c.boot(func(p *Process) { c.scheduleCut(p, n, percent, seed) })
}

// boot starts a process. It calls prepare before the process uses a disk.
func (c *Cluster) boot(prepare func(*Process)) (err error) {
	if c.proc != nil {
		return errRuns
	}
	if err := c.checkWitness(); err != nil {
		return err
	}
	c.proc, err = c.start(prepare)
	return err
}

// Stop stops the process gracefully, like SIGTERM.
func (c *Cluster) Stop() error {
	p := c.proc
	if p == nil {
		return errStopped
	}
	c.proc = nil
	p.HandOver(p.ctx)
	p.alive.Store(false)
	err := p.stop()
	for _, d := range c.Disks() {
		if d.fault.Hits() > 0 {
			// A failed store leaves files open, which the end of a real process would close.
			old := d.mem
			d.plug(old.CrashClone(100, 0), c.power)
			old.Wipe()
		}
	}
	return err
}

// Kill ends the process like SIGKILL. Everything that it wrote remains, synced or not.
func (c *Cluster) Kill() error { return c.PowerCut(100, 0) }

// PowerCut ends the process and cuts the power of all disks at the same instant. The given
// percentage of the blocks and directory entries that were not synced survives. The seed chooses
// them.
func (c *Cluster) PowerCut(percent int, seed uint64) error {
	if c.proc == nil {
		return errStopped
	}
	c.cut(c.proc, percent, seed)
	return c.Reap()
}

// PowerCutAfter schedules a PowerCut before the n-th call from now on that changes any disk,
// counted from 1. Process.Context then ends, and Reap must be called before the next Start.
func (c *Cluster) PowerCutAfter(n, percent int, seed uint64) error {
	p := c.proc
	if p == nil {
		return errStopped
	}
	c.scheduleCut(p, n, percent, seed)
	return nil
}

func (c *Cluster) scheduleCut(p *Process, n, percent int, seed uint64) {
	c.power.cut = func() { c.cut(p, percent, seed) }
	c.power.left.Store(int64(n))
}

// cut saves an image of all disks, which the next process will use. It does not contain what the
// dead process still writes.
func (c *Cluster) cut(p *Process, percent int, seed uint64) {
	c.power.mu.Lock()
	defer c.power.mu.Unlock()
	if !p.alive.Swap(false) {
		return
	}
	if c.host != nil {
		c.host.fleet.Net.Kill(p.address)
	}
	for i, d := range p.used {
		d.image = d.mem.CrashClone(percent, seed+uint64(i)*0x9e3779b97f4a7c15)
	}
	p.cancel()
}

// Reap cleans up after a process that was killed or has lost its power. Its goroutines end on disks
// that are then discarded.
func (c *Cluster) Reap() error {
	p := c.proc
	if p == nil {
		return errStopped
	}
	if p.Alive() {
		return errRuns
	}
	c.proc = nil
	_ = p.stop() // errors do not matter, since its disks are discarded
	c.power = &power{}
	for _, d := range p.used {
		old := d.mem
		d.plug(d.image, c.power)
		old.Wipe() // a failed store keeps a reference to it
		d.image = nil
	}
	return nil
}

// Close frees the memory of all disks. No process may be running.
func (c *Cluster) Close() error {
	if c.proc != nil {
		return errRuns
	}
	for _, d := range c.disks {
		d.mem.Wipe()
	}
	return nil
}

// PullOut removes a disk. No process may be running.
func (c *Cluster) PullOut(d *Disk) error {
	if c.proc != nil {
		return errRuns
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	d.out = true
	c.missing[d.ID] = "its directory does not exist"
	return nil
}

// PutBack plugs in a disk that was pulled out, with its data. No process may be running.
func (c *Cluster) PutBack(d *Disk) error {
	if c.proc != nil {
		return errRuns
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	d.out = false
	delete(c.missing, d.ID)
	return nil
}

// Replace replaces a disk with an empty one. The old disk must not be used again. No process may be
// running.
func (c *Cluster) Replace(old *Disk) (*Disk, error) {
	if c.proc != nil {
		return nil, errRuns
	}
	d := c.newDisk(old.Name)
	d.Replaces = old.ID
	c.mu.Lock()
	defer c.mu.Unlock()
	i := slices.Index(c.disks, old)
	if i < 0 {
		return nil, fmt.Errorf("clustersim: disk %s was already replaced", old.Name)
	}
	c.disks[i] = d
	old.mem.Wipe()
	c.missing[old.ID] = "replaced"
	return d, nil
}

// Empty deletes the store on a disk, which keeps its identity and its voter. No process may be running.
func (c *Cluster) Empty(d *Disk) error {
	if c.proc != nil {
		return errRuns
	}
	return errors.Join(d.mem.RemoveAll(d.Name+"/store"), d.mem.SyncDir(d.Name))
}

// AddDisk plugs in another empty disk. No process may be running.
func (c *Cluster) AddDisk() (*Disk, error) {
	if c.proc != nil {
		return nil, errRuns
	}
	d := c.newDisk("")
	c.mu.Lock()
	defer c.mu.Unlock()
	c.disks = append(c.disks, d)
	return d, nil
}

func (c *Cluster) newStore(d *Disk) state.NewStore {
	name := "host"
	if c.host != nil {
		name = c.host.self.Host
	}
	return state.NewStore{ID: d.ID, Incarnation: d.incarnation, Domain: [4]string{"", "", name, d.Name}}
}

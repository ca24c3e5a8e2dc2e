package clustersim

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"catena/chain"
	"catena/cmd/internal/rig/deliveries"
	"catena/cmd/internal/rig/versions"
	"catena/master/state"
	"catena/s3api/objects"
)

// TrialConfig configures one seed of the cluster campaign. CAMPAIGN.md describes the campaign.
type TrialConfig struct {
	// Seed determines the machines and the faults, but not the interleaving.
	Seed uint64
	// NoFaults runs the same machines and clients without faults. It also splits no tablet: the moves that follow a split
	// make clients repeat commands, as a fault does.
	NoFaults bool
	// Log gets the faults and the times of recovery. It is required.
	Log func(format string, args ...any)
	// Logger is that of the servers; may be nil.
	Logger *slog.Logger
}

const (
	// episodes is the number of times that a trial breaks and repairs its fleet.
	episodes = 5
	// burstEvery is the interval between the clients' bursts.
	burstEvery = 400 * time.Millisecond
	// trialDay is the length of a day in lifecycle rules.
	trialDay = 8 * time.Second

	// The bounds of recovery, in simulated time.
	failoverWithin  = 12 * time.Second // from a fault that the cluster must mask until it serves
	serveWithin     = 30 * time.Second // from the repair until every gateway serves
	replicateWithin = 3 * time.Minute  // from then until all replicas and voters are back
)

// trial is a fleet with clients and a nemesis.
type trial struct {
	*Fleet
	cfg TrialConfig
	rng *rand.Rand
	// stores and masters are the machines with that role. gateway has no other role.
	stores, masters []*Cluster
	gateway         *Cluster

	ledger, registers *Load
	versions          *versions.Load
	events            *deliveries.Load
	copies            *copyLoad
	// stock has the objects that make repairs slow, or is nil.
	stock *Load
	// load ends when the clients must stop.
	load    context.Context
	clients sync.WaitGroup

	// hasLostDisk is set once a disk was lost in this episode. A second one could hold the last copy of a write.
	hasLostDisk bool
	// moved has the two machines whose addresses have changed in this episode, if any.
	moved []*Cluster
	// wrongClocks is the number of clocks that were set in this episode.
	wrongClocks int
	// failing is the machine whose disk fails in this episode, or nil.
	failing *Cluster
	// errs has the errors of starting and stopping processes.
	errs []error
}

// RunTrial forms a fleet, and breaks and repairs it several times under load. It returns an error if the cluster has
// lost or invented data, or has not recovered in time. It must run in a bubble.
func RunTrial(cfg TrialConfig) error {
	site, err := StartSite()
	if err != nil {
		return err
	}
	defer site.Close()
	t := newTrial(cfg, site)
	err = t.form()
	if err != nil {
		return errors.Join(fmt.Errorf("start: %w", err), t.Close())
	}
	for i := 0; i < episodes && err == nil; i++ {
		// Each episode has its own generator, so its faults do not depend on how earlier ones went.
		t.rng = rand.New(rand.NewPCG(cfg.Seed, uint64(1+i)))
		t.events.SetAway(t.isReceiverAway(i))
		site.SetAway(t.isReceiverAway(i))
		err = t.episode()
	}
	return errors.Join(t.check(err), t.Close())
}

// isReceiverAway reports whether the targets of events and replication are away during an episode. They are for up to three in a row.
func (t *trial) isReceiverAway(episode int) bool {
	rng := rand.New(rand.NewPCG(t.cfg.Seed, 1+episodes))
	first, length := rng.IntN(episodes), 1+rng.IntN(3)
	return !t.cfg.NoFaults && first <= episode && episode < first+length
}

func newTrial(cfg TrialConfig, site *Site) *trial {
	rng := rand.New(rand.NewPCG(cfg.Seed, 0))
	limits := state.DefaultLimits()
	limits.Hold = 100 * chain.Millisecond // it doubles with each loss of a store, and a trial has many
	t := &trial{cfg: cfg, rng: rng, ledger: NewLedger(1, burstEvery, 0, 1500, 5000, 20_000)}
	fleet := Config{
		Tablets: 2, DataChains: 2, ChunkSize: 8 << 10, Inline: 2 << 10, SegmentSize: 1 << 20,
		ReleaseGrace: 2 * maxClockOffset, LifecycleDay: trialDay, Limits: &limits, Logger: cfg.Logger,
	}
	if t.repairs() {
		fleet.ChunkSize, fleet.Inline = 512<<10, stockInline
	}
	delay := time.Duration(1+rng.IntN(4)) * time.Millisecond
	// A short timeout ends a request within a failover, and a long one lets it retry afterwards.
	timeout := pick(rng, []time.Duration{700 * time.Millisecond, 2 * time.Second, 5 * time.Second})
	t.registers = NewRegisters(RegistersConfig{
		Seed: cfg.Seed, Groups: 2, Clients: 1, Pause: burstEvery, Timeout: timeout, Sizes: []int64{16, 1500, 1900, 5000, 12_000},
	})
	t.versions = versions.New(versions.Config{
		Seed: cfg.Seed, Sizes: []int{16, 100, 1500, 5000}, Pause: burstEvery, Timeout: timeout, Day: trialDay,
	})
	t.events = deliveries.New(deliveries.Config{Seed: cfg.Seed, Pause: 2 * burstEvery, Timeout: timeout})
	if cfg.NoFaults {
		t.events.Repair()
	}
	t.copies = &copyLoad{site: site, timeout: timeout}
	fleet.Receiver, fleet.Site = t.events.Receiver, site
	t.Fleet = NewFleet(fleet)
	t.Net.SetDelay(delay)
	return t
}

// layouts has the roles of the machines. The last one is only a gateway.
var layouts = [][]chain.Roles{
	{chain.AllRoles, chain.AllRoles, chain.AllRoles, chain.RoleGateway},
	{chain.AllRoles, chain.AllRoles, chain.AllRoles, chain.AllRoles, chain.RoleGateway},
	{chain.RoleMaster, chain.RoleMaster, chain.RoleMaster, chain.RoleStore, chain.RoleStore, chain.RoleStore | chain.RoleGateway, chain.RoleGateway},
}

// form starts the machines, and creates the buckets on chains with three copies.
func (t *trial) form() error {
	ctx, cancel := context.WithTimeout(context.Background(), replicateWithin)
	defer cancel()
	layout := layouts[t.cfg.Seed%uint64(len(layouts))]
	if t.repairs() {
		layout = layouts[1] // it has a spare host
	}
	t.cfg.Log("machines: %v", layout)
	for _, roles := range layout {
		c, err := t.Add(ctx, roles, 1)
		if err != nil {
			return err
		}
		if roles.HasAny(chain.RoleStore) {
			t.stores = append(t.stores, c)
		}
		if roles.HasAny(chain.RoleMaster) {
			t.masters = append(t.masters, c)
		}
		t.gateway = c
	}
	p := t.gateway.proc
	if err := p.poll(ctx, "the factor is 3", 10*pace, func() error { return p.Operator.SetFactor(ctx, 3) }); err != nil {
		return err
	}
	if err := t.waitReplicated(); err != nil {
		return err
	}
	if t.repairs() {
		if err := t.prepareRepairs(ctx, p); err != nil {
			return err
		}
	}
	return errors.Join(
		t.ledger.Prepare(ctx, p), t.registers.Prepare(ctx, p), t.versions.Prepare(ctx, versionStore{p}), t.events.Prepare(ctx, deliveryStore{p}),
		t.copies.prepare(ctx, p),
	)
}

// episode injects faults under load, repairs everything, and waits for the cluster to recover.
func (t *trial) episode() error {
	stop := t.startClients()
	defer stop()
	t.hasLostDisk, t.moved, t.wrongClocks, t.failing = false, nil, 0, nil
	var names []string
	var err error
	if !t.cfg.NoFaults {
		names, err = t.inject()
	}
	t.sleep(6 * time.Second)
	t.repair()
	t.versions.EndClockError()
	t.copies.endClockError()
	if err == nil {
		err = t.waitServing("after the repair", serveWithin, t.Processes()...)
	}
	t.sleep(2 * time.Second)
	stop() // the rest of the wait is mostly for timers, and cheaper without load
	if err == nil {
		err = t.waitReplicated()
	}
	if err != nil {
		err = fmt.Errorf("recovery from %s: %w", strings.Join(names, " and "), err)
	}
	return errors.Join(append(t.errs, err)...)
}

// inject causes up to three overlapping faults. If the cluster must mask the first, it waits for that.
func (t *trial) inject() (names []string, err error) {
	for i := range 1 + t.rng.IntN(3) {
		f := pick(t.rng, fleetFaults)
		if t.repairs() && i == 0 {
			f = pick(t.rng, repairFaults)
			t.changePace(trialCap)
		} else if t.repairs() {
			t.changePace(t.rng.Int64N(3) * trialCap)
		}
		names = append(names, f.name)
		t.sleep(2 * time.Second)
		if t.splits() && t.rng.IntN(3) > 0 {
			t.beginSplit()
		} else {
			t.awaitBurst()
		}
		t.cfg.Log("%s: %s", clockTime(time.Now()), f.name)
		isMasked, mustWait := f.inject(t), t.rng.IntN(3) > 0
		isMasked = isMasked && !(t.splits() && f.name == mastersDown) // only they can end a split
		if i == 0 && isMasked && mustWait {
			if err := t.waitServing("during the fault", failoverWithin, t.gateway.proc); err != nil {
				return names, err
			}
		}
	}
	return names, nil
}

// sleep waits for a random time up to limit.
func (t *trial) sleep(limit time.Duration) { time.Sleep(time.Duration(t.rng.Int64N(int64(limit)))) }

// awaitBurst waits until the clients have requests in flight.
func (t *trial) awaitBurst() {
	sleepAligned(context.Background(), burstEvery)
	t.sleep(25 * time.Millisecond)
}

// startClients runs clients on all gateways, also on those that boot later, until stop is called.
func (t *trial) startClients() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	t.load = ctx
	for _, p := range t.Processes() {
		t.addClients(p)
	}
	return func() { cancel(); t.clients.Wait() }
}

func (t *trial) addClients(p *Process) {
	if ctx := t.load; p.Backend != nil {
		t.clients.Go(func() { t.registers.Run(ctx, p) })
		t.clients.Go(func() { p.runVersions(ctx, t.versions) })
		t.clients.Go(func() { t.ledger.Run(ctx, p) })
		t.clients.Go(func() { p.runDeliveries(ctx, t.events) })
		t.clients.Go(func() { t.copies.run(ctx, p) })
	}
}

// waitServing waits until the gateways among the processes can read and write every tablet, and store chunks.
func (t *trial) waitServing(when string, within time.Duration, on ...*Process) error {
	began := time.Now()
	ctx, cancel := context.WithTimeout(context.Background(), within)
	defer cancel()
	for _, p := range on {
		if p.Backend == nil {
			continue
		}
		if err := p.poll(ctx, "it serves", 10*pace, func() error { return t.probe(ctx, p) }); err != nil {
			return fmt.Errorf("%s does not serve within %s %s: %w", p.c.Node().Host, within, when, err)
		}
	}
	t.cfg.Log("serving %s: %s", when, time.Since(began).Round(time.Millisecond))
	return nil
}

func (t *trial) probe(ctx context.Context, p *Process) error {
	if err := p.AllReady(ctx); err != nil {
		return err
	}
	if err := p.probeTablets(ctx); err != nil {
		return err
	}
	_, err := p.Put(ctx, t.registers.Bucket(), "probe", Content(1, 5000), objects.Condition{})
	return err
}

func (t *trial) waitReplicated() error {
	began := time.Now()
	ctx, cancel := context.WithTimeout(context.Background(), replicateWithin)
	defer cancel()
	time.Sleep(time.Second) // a status must not be from before the last fault
	if _, err := t.WaitSettled(ctx); err != nil {
		return fmt.Errorf("not fully replicated within %s: %w", replicateWithin, err)
	}
	t.cfg.Log("replicated: %s", time.Since(began).Round(time.Millisecond))
	return nil
}

// check judges the histories, and after a recovery also the objects and replicas. It returns their errors before
// that of the recovery, because they matter more.
func (t *trial) check(recovery error) error {
	p := t.gateway.proc
	if p == nil {
		return recovery
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Hour)
	defer cancel()
	var readers []versions.Store
	for _, p := range t.Processes() {
		if recovery == nil && p.Backend != nil {
			readers = append(readers, versionStore{p})
		}
	}
	err := errors.Join(t.registers.Check(ctx, p), t.versions.Check(ctx, readers...), recovery)
	added, v := t.ledger.Verdict().Acked, t.registers.Verdict()
	t.cfg.Log("%d tablets, %d objects, %d writes, %d reads, %d failed; %s", len(p.Map().Tablets), added, v.Acked, v.Reads, v.Failed, t.versions.Counts())
	if err != nil {
		return err
	}
	if added == 0 || v.Reads == 0 {
		return errors.New("clustersim: the clients have achieved nothing")
	}
	events, err := t.events.Check(ctx, deliveryStore{p})
	if err != nil {
		return err
	}
	t.cfg.Log("%s", events)
	if err := t.copies.check(ctx, p); err != nil {
		return err
	}
	t.cfg.Log("%d versions kept at the site, %d true claims", len(t.copies.kept), t.copies.claims)
	buckets := append(versions.Buckets(), t.registers.Bucket())
	for _, l := range []*Load{t.ledger, t.stock} {
		if l == nil {
			continue
		}
		if err := l.Check(ctx, p); err != nil {
			return err
		}
		buckets = append(buckets, l.Bucket())
	}
	return p.Same(ctx, buckets...)
}

// clockTime formats a time of a bubble, whose clock begins at a full hour.
func clockTime(t time.Time) string { return t.UTC().Format("04:05.000") }

func pick[T any](rng *rand.Rand, from []T) T { return from[rng.IntN(len(from))] }

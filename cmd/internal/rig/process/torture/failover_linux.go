package torture

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"catena/chain"
	"catena/chain/tablet"
	"catena/chain/transport/retry"
	"catena/cmd/internal/rig/load"
	"catena/cmd/internal/rig/process/harness"
)

// eventsPerCluster limits the faults of one cluster, like roundsPerCluster. A store returns as the tail
// of its chains, so each fault spreads the roles less evenly.
const eventsPerCluster = 6

// failover measures how long tablets are out of service after a fault.
type failover struct {
	*trial
	// ids has the id of each bucket of the current cluster.
	ids map[string]chain.BucketID
	// all has the samples of all clusters.
	all samples
	// losses counts the faults of each node of the current cluster.
	losses map[*harness.Node]int
}

// runFailover causes faults until each scenario has enough samples, and prints them beside the goals.
func runFailover(ctx context.Context, cfg Config, rounds int) (Result, error) {
	f := &failover{trial: newTrial(cfg), all: samples{}}
	f.args = nil // with a short day, the expiry workers would poll during the measurement
	more := func() bool { return f.rounds < rounds && f.hasTime(ctx) && !f.all.complete() }
	var err error
	for err == nil && more() {
		err = f.withCluster(ctx, fiveHosts, func() error { return f.useCluster(ctx, more) })
	}
	fmt.Fprint(f.Out, f.all.table())
	return f.result(map[string]any{"samples_ms": f.all}), errors.Join(err, ctx.Err())
}

func (f *failover) useCluster(ctx context.Context, more func() bool) (err error) {
	c := f.cluster
	if err := c.MakeBuckets(ctx); err != nil {
		return err
	}
	if f.ids, err = c.BucketIDs(ctx); err != nil {
		return err
	}
	if err := c.Grow(ctx); err != nil {
		return err
	}
	f.losses = map[*harness.Node]int{}
	if len(f.all[killLeader]) < len(f.all[silentHost]) {
		if err := f.replaceLeader(ctx); err != nil {
			return err
		}
	}
	l := f.newLoad(lightPause, false)
	err = f.under(ctx, l, c.Gateways(), func() error {
		// The first event happens even if time ran out during the start. Its probes write the chunks that the comparison needs.
		for i := 0; i == 0 || i < eventsPerCluster && more(); i++ {
			if err := f.event(ctx); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	return f.check(ctx, l)
}

// replaceLeader restarts the leader's host. The first leader is the founder, which is the head of its chains. Without
// another one, no fault would hit a leader and a tail together.
func (f *failover) replaceLeader(ctx context.Context) error {
	leader, err := f.cluster.Leader(ctx)
	if err != nil {
		return err
	}
	f.losses[leader]++
	if err := leader.Kill(); err != nil {
		return err
	}
	if err := f.cluster.WaitWithout(ctx, leader, probePatience); err != nil {
		return err
	}
	if err := leader.Start(); err != nil {
		return err
	}
	return f.cluster.WaitSettled(ctx)
}

// target is a fault, with a bucket on each tablet that would lose a role.
type target struct {
	node   *harness.Node
	silent bool
	// buckets is keyed by scenario. One kill takes the head of some tablets and the tail of others.
	buckets map[string][]string
}

// targets returns all faults that are possible now.
func (f *failover) targets(m *chain.Map, leader *harness.Node) (all []target) {
	for _, n := range f.cluster.Select((*harness.Node).HasStore) {
		for _, silent := range []bool{false, true} {
			t, seen := target{n, silent, map[string][]string{}}, map[chain.ChainID]bool{}
			hasTail := false
			for _, bucket := range f.cluster.Buckets {
				cfg := m.Chains[m.Find(chain.OwnerKey(f.ids[bucket], "")).Chain]
				hasTail = hasTail || n.Holds(cfg.Tail())
				if name := scenarioOf(cfg, n.Disks[0].Store, n == leader, silent); name != "" && !seen[cfg.Chain] {
					t.buckets[name], seen[cfg.Chain] = append(t.buckets[name], bucket), true
				}
			}
			if len(t.buckets) > 0 && (!silent || maySilence(len(f.all[silentHost]), n == leader, hasTail)) {
				all = append(all, t)
			}
		}
	}
	return all
}

// maySilence reports whether a host may be the victim of the next silent partition, after n samples. Every third one hits
// the leader, because an election then delays the failover. The others need a tail, without which no GET is delayed.
func maySilence(n int, leads, hasTail bool) bool {
	if n%3 == 0 {
		return leads
	}
	return hasTail
}

// choose prefers the scenario with the fewest samples, and then the node with the fewest faults.
func (f *failover) choose(all []target) target {
	f.rng.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	rank := func(t target) int {
		least := 1 << 20
		for name := range t.buckets {
			least = min(least, len(f.all[name]))
		}
		return least*eventsPerCluster + f.losses[t.node]
	}
	return slices.MinFunc(all, func(a, b target) int { return rank(a) - rank(b) })
}

// event causes one fault in a settled cluster, measures it, and waits until the cluster has settled again.
func (f *failover) event(ctx context.Context) error {
	c := f.cluster
	leader, err := c.Leader(ctx)
	if err != nil {
		return err
	}
	m, err := c.Map()
	if err != nil {
		return err
	}
	t := f.choose(f.targets(m, leader))
	f.losses[t.node]++
	p := probe{c.WithCommand(harness.RoleS3API)[0].Gateway(), probeValue(f.rounds)}
	for _, bucket := range c.Buckets {
		if err := p.prepare(ctx, bucket); err != nil {
			return err
		}
	}
	// Faults must not be in step with heartbeats and leases.
	retry.Pause(ctx, between(f.rng, 0, time.Second))
	begin := time.Now()
	undo, err := f.strike(ctx, t)
	if err != nil {
		return err
	}
	got, err := p.measure(ctx, begin, t.buckets)
	if err != nil {
		return fmt.Errorf("fault of %s: %w", t.node.Name, err)
	}
	f.rounds++
	f.all.add(got)
	f.logf("event %d, %s (leader %s): [PUT GET] after ms: %v", f.rounds, t.node.Name, leader.Name, got)
	if err := undo(); err != nil {
		return err
	}
	return c.WaitSettled(ctx)
}

func (f *failover) strike(ctx context.Context, t target) (undo func() error, err error) {
	if !t.silent {
		return t.node.Start, t.node.Kill()
	}
	return func() error {
		dropped, err := f.cluster.Reconnect(ctx)
		if err == nil && dropped == 0 {
			err = harness.ErrNotFired
		}
		return err
	}, f.cluster.Partition(ctx, harness.Cut{Side: []*harness.Node{t.node}, In: true, Out: true})
}

// probe is a client that waits for each response, and repeats a failed request at once.
type probe struct {
	gateway load.Gateway
	value   []byte
}

// probeValue returns the value for an event. It is too large for a row, so each request needs a tablet and a data chain.
func probeValue(event int) []byte {
	return append(fmt.Appendf(nil, "before event %d", event), make([]byte, tablet.MaxInline)...)
}

// probePatience is how long a probe retries before it gives up.
const probePatience = time.Minute

func (p probe) prepare(ctx context.Context, bucket string) error {
	return repeat(ctx, func(ctx context.Context) error { return p.gateway.Put(ctx, bucket+"/probe/read", p.value) })
}

func (p probe) put(ctx context.Context, bucket string) error {
	return repeat(ctx, func(ctx context.Context) error { return p.gateway.Put(ctx, bucket+"/probe/write", p.value) })
}

func (p probe) get(ctx context.Context, bucket string) error {
	var got []byte
	err := repeat(ctx, func(ctx context.Context) (err error) {
		got, err = p.gateway.Get(ctx, bucket+"/probe/read")
		return err
	})
	if err == nil && !bytes.Equal(got, p.value) {
		err = fmt.Errorf("%w: %s has %.20q instead of %.20q", load.ErrContradiction, bucket, got, p.value)
	}
	return err
}

func repeat(ctx context.Context, request func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, probePatience)
	defer cancel()
	for {
		if err := request(ctx); err == nil || ctx.Err() != nil {
			return err
		}
		retry.Pause(ctx, 10*time.Millisecond)
	}
}

// measure probes all buckets at once. The sample of a scenario is that of its slowest bucket.
func (p probe) measure(ctx context.Context, begin time.Time, buckets map[string][]string) (map[string]sample, error) {
	var mu sync.Mutex
	var wg sync.WaitGroup
	var errs []error
	got := map[string]sample{}
	for name, names := range buckets {
		for _, bucket := range names {
			for op, request := range [...]func(context.Context, string) error{opPut: p.put, opGet: p.get} {
				wg.Go(func() {
					err := request(ctx, bucket)
					mu.Lock()
					defer mu.Unlock()
					s := got[name]
					s[op] = time.Since(begin).Milliseconds()
					got[name], errs = s, append(errs, err)
				})
			}
		}
	}
	wg.Wait()
	return got, errors.Join(errs...)
}

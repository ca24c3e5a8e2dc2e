package torture

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"catena/cmd/internal/rig/deliveries"
	"catena/cmd/internal/rig/load"
	"catena/cmd/internal/rig/process/harness"
	"catena/cmd/internal/rig/replicas"
	"catena/cmd/internal/rig/versions"
)

// fiveHosts is the usual cluster. Three of the four servers have a voter, and every node is a gateway.
var fiveHosts = slices.Concat(hosts(4, harness.RoleServer, 1), hosts(1, harness.RoleS3API, 0))

// hosts describes n equal nodes.
func hosts(n int, command string, disks int) []harness.Spec {
	return slices.Repeat([]harness.Spec{{Command: command, Disks: disks}}, n)
}

// trial is a run on a series of clusters.
type trial struct {
	Config
	rng *rand.Rand
	// args are further arguments of the daemons.
	args []string
	// diskSizes and directIO are those of harness.ClusterConfig. firstBinary replaces Binary until a node is upgraded. If beginsAlone
	// is set, the first node starts without a network.
	diskSizes   []int64
	directIO    bool
	firstBinary string
	beginsAlone bool
	// largePercent is the share of the users' bodies that are large.
	largePercent int
	// cluster is the current one, and loads has all loads that ran on it.
	cluster *harness.Cluster
	loads   []*load.Load
	// versions runs beside all loads of a cluster that grow has prepared. The measurements of failover have none.
	versions *versions.Load
	// events runs beside versions, with Config.Events.
	events *deliveries.Load
	// personKey, if set, signs the requests of each load at one gateway.
	personKey accessKey
	// drained is a node of the current cluster that must have no replicas, or nil.
	drained *harness.Node
	// coded has the objects of the current cluster that were found coded. codedCount counts those of earlier ones.
	coded      codedSet
	codedCount int

	rounds, clusters, compared int
	verdict                    load.Verdict
	versionCounts              versions.Counts
	eventCounts                []deliveries.Counts
}

func newTrial(cfg Config) *trial {
	t := &trial{Config: cfg, rng: rand.New(rand.NewPCG(cfg.Seed, 11)), args: []string{"--debug-lifecycle-day", lifecycleDay.String()}}
	if !cfg.Code.IsZero() {
		t.largePercent = codedPercent
	}
	if cfg.Splits {
		t.args = append(t.args, "--split-size", "16KiB")
	}
	return t
}

func (t *trial) logf(format string, args ...any) {
	fmt.Fprintf(t.Out, format+"\n", args...)
	t.cluster.Logf(format, args...)
}

// withCluster founds a cluster and calls use, which must let it grow. Then it reads everything back once
// more and compares the replicas.
func (t *trial) withCluster(ctx context.Context, nodes []harness.Spec, use func() error) (err error) {
	t.clusters++
	t.loads, t.versions, t.drained, t.coded = nil, nil, nil, codedSet{}
	t.cluster, err = harness.NewCluster(ctx, harness.ClusterConfig{
		Binary: t.Binary, Work: t.Work, Logs: filepath.Join(t.Work, "logs", fmt.Sprint("cluster", t.clusters)), Nodes: withDisksFor(t.Code, nodes),
		Args: t.args, DiskSizes: t.diskSizes, DiskCommand: t.DiskCommand, DirectIO: t.directIO,
	})
	if err != nil {
		return err
	}
	defer func() {
		t.codedCount += len(t.coded)
		for _, l := range t.loads {
			t.verdict.Add(l.Verdict())
		}
		if t.versions != nil {
			t.versionCounts.Add(t.versions.Counts())
		}
		if err != nil {
			t.cluster.LogStatus(ctx)
			err = fmt.Errorf("cluster %d, after %d rounds: %w", t.clusters, t.rounds, err)
		}
		err = errors.Join(err, t.cluster.Close(ctx))
	}()
	for i, n := range t.cluster.Nodes {
		n.Binary, n.Alone = cmp.Or(t.firstBinary, n.Binary), i == 0 && t.beginsAlone
	}
	if err := t.cluster.Found(ctx); err != nil {
		return err
	}
	if err := use(); err != nil {
		return err
	}
	return t.finish(ctx)
}

// grow joins all nodes and creates the buckets. With a code, it also stores coded objects.
func (t *trial) grow(ctx context.Context) error {
	if err := t.joinAll(ctx); err != nil {
		return err
	}
	if err := t.makeBuckets(ctx); err != nil || t.Code.IsZero() {
		return err
	}
	return t.store(ctx, codedStock)
}

func (t *trial) makeBuckets(ctx context.Context) error {
	if err := t.cluster.MakeBuckets(ctx); err != nil {
		return err
	}
	t.versions = newVersions(t.Seed+uint64(t.clusters), 200*time.Millisecond)
	g := t.cluster.Gateways()[0]
	err := prepareVersions(ctx, t.versions, g)
	if err == nil && t.Events {
		t.events, err = startEvents(ctx, t.Seed+uint64(t.clusters), 400*time.Millisecond, harness.BridgeIP, g)
	}
	return err
}

func (t *trial) finish(ctx context.Context) error {
	// Later faults may have destroyed what earlier rounds wrote. The last load has just been checked.
	for _, l := range t.loads[:max(len(t.loads)-1, 0)] {
		if err := t.check(ctx, l); err != nil {
			return err
		}
	}
	var versioned []string
	if t.versions != nil && len(t.loads) > 0 {
		if err := checkVersions(ctx, t.versions, t.cluster.Gateways()...); err != nil {
			return err
		}
		versioned = versions.Buckets()
	}
	if t.events != nil && len(t.loads) > 0 {
		if err := checkEvents(ctx, t.events, t.cluster.Gateways()[0], &t.eventCounts); err != nil {
			return err
		}
	}
	if err := t.checkShards(ctx); err != nil {
		return err
	}
	if t.cluster.Nodes[0].Alone {
		return nil // it stores no map, which the comparison needs
	}
	items, err := t.cluster.Compare(ctx, versioned...)
	if errors.Is(err, replicas.ErrDiffer) {
		return fmt.Errorf("%w: %w", load.ErrContradiction, err)
	}
	t.compared += items
	return err
}

// newLoad returns a load with new keys. If patient is set, its clients wait as long as a gateway may.
func (t *trial) newLoad(pause time.Duration, patient bool) *load.Load {
	timeout, readTimeout := 2*time.Second, 300*time.Millisecond
	if patient {
		timeout, readTimeout = 40*time.Second, 40*time.Second
	}
	clients := load.Rivals(pause, timeout, readTimeout)
	if !t.Code.IsZero() {
		clients = append(clients, codedWriter(4*timeout))
	}
	return t.addLoad(clients...)
}

func (t *trial) addLoad(clients ...load.Client) *load.Load {
	l := load.New(load.Config{Buckets: t.cluster.Buckets, Prefix: fmt.Sprintf("load%d/", len(t.loads)), Seed: t.rng.Uint64(), Clients: clients})
	t.loads = append(t.loads, l)
	return l
}

// The pauses of a client under normal and light load. Normal load is a few hundred requests a second.
const normalPause, lightPause = 30 * time.Millisecond, 150 * time.Millisecond

// under runs the load and those on versions and events on the gateways while it calls f.
func (t *trial) under(ctx context.Context, l *load.Load, gateways []load.Gateway, f func() error) error {
	lctx, cancel := context.WithCancel(ctx)
	var clients sync.WaitGroup
	stores := load.Stores(gateways)
	if turn := t.rounds % len(gateways); t.personKey.ID != "" {
		stores[turn] = t.personKey.at(gateways[turn])
	}
	clients.Go(func() { l.Run(lctx, stores...) })
	for _, g := range gateways {
		if v := t.versions; v != nil {
			clients.Go(func() { v.Run(lctx, g.Versions()) })
		}
		if e := t.events; e != nil {
			clients.Go(func() { e.Run(lctx, g.Deliveries()) })
		}
	}
	err := f()
	cancel()
	clients.Wait()
	return errors.Join(l.Verdict().Err(), err, ctx.Err())
}

// check waits until the cluster has healed, reads the load's objects back and checks its histories.
func (t *trial) check(ctx context.Context, l *load.Load) error {
	if err := t.cluster.WaitHealed(ctx); err != nil {
		return err
	}
	return l.Check(ctx, load.Stores(t.cluster.Gateways())...)
}

// waitWritable waits until each bucket has accepted a write through each gateway.
func (t *trial) waitWritable(ctx context.Context, gateways []load.Gateway) error {
	for _, g := range gateways {
		for _, bucket := range t.cluster.Buckets {
			if err := (probe{g, []byte("healed")}).put(ctx, bucket); err != nil {
				return fmt.Errorf("torture: %s accepts no write through %s for %s: %w", bucket, g.Address, probePatience, err)
			}
		}
	}
	return nil
}

// minRate is the number of writes and of reads a second below which a load has tested too little. A
// cluster without faults reaches more than twenty times as many.
const minRate = 3

func checkEnough(v load.Verdict, length time.Duration) error {
	if want := int(minRate * length.Seconds()); v.Acked < want || v.Reads < want || v.Lists == 0 {
		return fmt.Errorf("torture: too little was tested: %d writes, %d reads and %d listings in %s; last failure: %v",
			v.Acked, v.Reads, v.Lists, length, v.LastFailure)
	}
	return nil
}

// checkNoFailure is for loads during which no request may fail.
func checkNoFailure(v load.Verdict, length time.Duration) error {
	if v.Failed > 0 {
		return fmt.Errorf("torture: %d requests failed; the last: %v", v.Failed, v.LastFailure)
	}
	return checkEnough(v, length)
}

// result returns the result of the trial, with more figures.
func (t *trial) result(more map[string]any) Result {
	v := t.verdict
	figures := map[string]any{
		"seed": fmt.Sprint(t.Seed), "lost": v.Lost, "stale": v.Stale, "wrong_bytes": v.WrongBytes, "unknown_verdicts": v.Undecided,
		"reads": v.Reads, "listings": v.Lists, "multi_chunk": v.MultiChunk, "histories": v.Groups, "compared": t.compared,
	}
	maps.Copy(figures, more)
	return Result{
		Rounds: t.rounds, Acked: v.Acked, Unacked: v.Failed, Keys: v.ReadBack, Figures: figures, Versions: t.versionCounts, Coded: t.codedCount,
		Events: t.eventCounts,
		Summary: fmt.Sprintf("%d with several chunks, %d reads, %d listings, %d histories, %d rows and chunks compared; %s",
			v.MultiChunk, v.Reads, v.Lists, v.Groups, t.compared, v),
	}
}

package torture

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"catena/chain"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/load"
	"catena/cmd/internal/rig/process/harness"
)

// This file prepares the scenarios of -mode shards. Each has a new cluster with the default code on six disks, so every
// coding group has a position on every disk.

var shardCode = chain.DefaultCode

// shardScenario is a loss of disks in a coded cluster.
type shardScenario struct {
	name string
	// hosts is 1 for a single process, or 3. With 3, the disks in lost are those of one host, which is lost as a whole.
	hosts int
	// lost has the indexes of the disks that never return. away has those of further disks that are gone for a while.
	lost, away []int
	run        func(*shardLoss, context.Context) error
}

// shardScenarios returns the scenarios. The first five disks of a single process have the voters.
func shardScenarios() []shardScenario {
	survive := (*shardLoss).survive
	all := []shardScenario{
		{"repair", 1, nil, nil, (*shardLoss).measureRepairs},
		{"three-disks", 1, []int{4, 5}, []int{3}, survive},
		{"three-voters", 1, []int{0, 1}, []int{2}, survive},
		{"host-and-disk", 3, []int{4, 5}, []int{2}, survive},
	}
	for i := range 3 {
		all = append(all, shardScenario{fmt.Sprint("host-", i+1), 3, []int{2 * i, 2*i + 1}, nil, survive})
	}
	for i := range shardCode.Width() {
		for j := i + 1; j < shardCode.Width(); j++ {
			all = append(all, shardScenario{fmt.Sprintf("disks-%d+%d", i+1, j+1), 1, []int{i, j}, nil, survive})
		}
	}
	return all
}

// shardLoss is a run of a shardScenario.
type shardLoss struct {
	*trial
	shardScenario
	figures figures
	// disks has the disks of the new cluster, host by host. gateway is a node that is never lost.
	disks   []hostDisk
	gateway *harness.Node
	// stock has objects that nothing overwrites.
	stock *inventory
	// truth is what each status is compared with. statuses counts these comparisons.
	truth    shardTruth
	statuses int
	// downtimes records when killed processes were down.
	downtimes []downtime
}

// downtime is the time from the kill of a process until it is ready again.
type downtime struct{ killed, ready time.Time }

// hostDisk is a disk with its node.
type hostDisk struct {
	*harness.Disk
	node *harness.Node
}

// runShards loses disks and hosts of coded clusters under load, and checks and measures the repairs.
func runShards(ctx context.Context, cfg Config, rounds int) (Result, error) {
	t, all := newTrial(cfg), shardScenarios()
	t.diskSizes, t.largePercent = diskSizesFor(cfg.Data), codedPercent
	var names []string
	for _, s := range all {
		names = append(names, s.name)
	}
	res, err := t.runScenarios(ctx, rounds, names, func(name string) (figures, error) {
		l := &shardLoss{trial: t, shardScenario: all[slices.Index(names, name)], figures: figures{}}
		return l.figures, l.perform(ctx)
	})
	res.Summary = fmt.Sprintf("%d objects read back", res.Keys)
	return res, err
}

// perform runs the scenario on a new cluster.
func (l *shardLoss) perform(ctx context.Context) error {
	began := time.Now()
	if l.args, l.beginsAlone = nil, l.hosts == 1; l.beginsAlone {
		l.args = []string{"--coded", shardCode.String()}
	}
	return l.withCluster(ctx, hosts(l.hosts, harness.RoleServer, shardCode.Width()/l.hosts), func() error {
		l.logf("%s:", l.name)
		steps := []func(context.Context) error{
			l.form, l.awaitComplete, l.cluster.MakeBuckets, l.fillStock, func(ctx context.Context) error { return l.run(l, ctx) }, l.checkRestored,
		}
		for _, step := range steps {
			if err := step(ctx); err != nil {
				return err
			}
		}
		l.figures["statuses"], l.figures["coded_objects"] = l.statuses, len(l.coded)
		l.logf("  all large objects are coded, and fsck is clean; %d statuses checked in %s", l.statuses, time.Since(began).Round(time.Second))
		return nil
	})
}

// form lets the other hosts join, and enables the code. A single process has it from its flag.
func (l *shardLoss) form(ctx context.Context) error {
	first := l.cluster.Nodes[0]
	if l.hosts > 1 {
		if err := l.cluster.Grow(ctx); err != nil {
			return err
		}
		if _, err := first.Run(ctx, "coding", "enable", shardCode.String(), "--default"); err != nil {
			return err
		}
	}
	for _, n := range l.cluster.Nodes {
		for _, d := range n.Disks {
			l.disks = append(l.disks, hostDisk{d, n})
		}
	}
	if l.gateway = first; l.hosts > 1 && l.lost[0] == 0 {
		l.gateway = l.cluster.Nodes[1]
	}
	l.stock = &inventory{gateway: l.gateway.Gateway()}
	return first.ReadIdentities()
}

// fillStock stores Config.Data bytes in coded objects.
func (l *shardLoss) fillStock(ctx context.Context) error {
	objects, err := l.addStock(ctx, l.Data)
	if err != nil {
		return err
	}
	if err := l.awaitCoded(ctx, objects); err != nil {
		return err
	}
	l.truth.codedBytes = l.stock.live.Load()
	return nil
}

// addStock writes objects of 1 to 3 MiB until they have the given total size. One in sixteen has two chunks instead.
func (l *shardLoss) addStock(ctx context.Context, total int64) (added []load.Object, err error) {
	for total > 0 {
		n := len(l.stock.idle)
		v := load.Content{Seed: l.rng.Uint64() | 1, Size: chain.DefaultBound + l.rng.Int64N(3<<20)}
		if n%16 == 1 {
			v.Size += chain.MaxChunk
		}
		o := item{fmt.Sprint(l.cluster.Buckets[n%len(l.cluster.Buckets)], "/stock", n), v}
		if err := l.stock.put(ctx, o, 0); err != nil {
			return nil, err
		}
		added, total = append(added, o.object()), total-v.Size
		l.verdict.Acked++
	}
	return added, nil
}

func (o item) object() load.Object {
	bucket, key, _ := strings.Cut(o.path, "/")
	return load.Object{Bucket: bucket, Key: key, Content: o.Content}
}

// readStock reads and compares the stock. It retries no request.
func (l *shardLoss) readStock(ctx context.Context) error {
	l.verdict.ReadBack += len(l.stock.idle)
	return l.stock.verify(ctx)
}

// checkRestored checks the cluster after its repair. Reads skip the parity shards, so fsck has to check these.
func (l *shardLoss) checkRestored(ctx context.Context) error {
	err := l.observeUntil(ctx, "a complete cluster with only coded objects", changeWithin, func(st *adminapi.Status) bool {
		o := st.Coding.Objects
		return isComplete(st) && o != nil && o.ToCode.Objects == 0 && o.Coded.Bytes >= l.stock.live.Load()
	})
	if err != nil {
		return err
	}
	if err := l.readStock(ctx); err != nil {
		return err
	}
	return runFsck(ctx, l.gateway)
}

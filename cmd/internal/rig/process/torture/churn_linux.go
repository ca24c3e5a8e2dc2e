package torture

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	churnDisk = 2 << 30
	// churnPercent is the share of each file system that the live bytes take.
	churnPercent = 70
	// churnInterval is the time between two requests. One in three is a read.
	churnInterval = 10 * time.Millisecond
	// maxDuringChurn is the goal for the blocks on disk, relative to the live bytes.
	maxDuringChurn = 1.3
)

// churn is a paced load that keeps the live bytes at target.
type churn struct {
	*spaceRun
	target   int64
	began    time.Time
	requests atomic.Int64

	mu sync.Mutex
	// ratios has the samples of blocks over live bytes.
	ratios []float64
	// reads has the latencies by item.isInline. They count from when the read was due.
	reads map[bool][]time.Duration
}

// Churn overwrites, deletes, creates and reads objects for cfg.Length, on disks that are 70 % full. No request may fail, and no
// sample may exceed maxDuringChurn. The campaign's unit is a minute.
func Churn(ctx context.Context, cfg Config, _ int) (Result, error) {
	cfg.Disk = cmp.Or(cfg.Disk, churnDisk)
	res := spaceResult(cfg)
	err := withSpaceRun(ctx, cfg, [3]int64{4, 4, 4}, &res, func(r *spaceRun) error {
		used, available, err := r.disks.loops[0].Usage()
		if err != nil {
			return err
		}
		c := &churn{spaceRun: r, target: (used + available) * churnPercent / 100, reads: map[bool][]time.Duration{}}
		if err := r.objects.growTo(ctx, c.target); err != nil {
			return err
		}
		if err := c.measure(ctx, &res); err != nil {
			return err
		}
		if err := r.checkNothingLost(ctx); err != nil {
			return err
		}
		if most := nearestRank(c.ratios, 100); most > maxDuringChurn {
			return fmt.Errorf("torture: blocks exceed %v times the live bytes: %s", maxDuringChurn, res.Summary)
		}
		return nil
	})
	return res, err
}

// writeCounts has the bytes written so far, for one copy.
type writeCounts struct{ clients, device, compaction float64 }

func (c *churn) countWrites(ctx context.Context) (writeCounts, error) {
	copies := float64(len(c.dirs))
	compaction, err := c.srv.Metric(ctx, compactionMetric)
	w := writeCounts{clients: float64(c.objects.written.Load()), compaction: compaction / copies}
	for _, l := range c.disks.loops {
		n, werr := l.Written()
		w.device, err = w.device+float64(n)/copies, cmp.Or(err, werr)
	}
	return w, err
}

// measure runs the load and adds its figures to res.
func (c *churn) measure(ctx context.Context, res *Result) error {
	before, err := c.countWrites(ctx)
	if err != nil {
		return err
	}
	c.began = time.Now()
	if err := runClients(ctx, c.step); err != nil {
		return err
	}
	after, err := c.countWrites(ctx)
	if err != nil {
		return err
	}
	written := max(after.clients-before.clients, 1)
	amplification, compaction := (after.device-before.device)/written, (after.compaction-before.compaction)/written
	median, most := nearestRank(c.ratios, 50), nearestRank(c.ratios, 100)
	inline, chunked := nearestRank(c.reads[true], 99).Seconds()*1000, nearestRank(c.reads[false], 99).Seconds()*1000
	maps.Copy(res.Figures, figures{
		"live_bytes": c.target, "written_bytes": written, "blocks_over_live_median": median, "blocks_over_live_max": most,
		"write_amplification": amplification, "compaction_over_written": compaction, "read_inline_p99_ms": inline, "read_chunked_p99_ms": chunked,
	})
	res.Rounds = int(c.Length.Minutes())
	res.Summary = fmt.Sprintf("wrote %.1f times the live bytes; blocks over live bytes: median %.3f, at most %.3f; "+
		"write amplification %.2f, of which compaction %.2f; p99 of reads: %.1f ms inline, %.1f ms chunked",
		written/float64(c.target), median, most, amplification, compaction, inline, chunked)
	return nil
}

// step sends the next request when it is due.
func (c *churn) step(ctx context.Context) (done bool, err error) {
	n := c.requests.Add(1)
	elapsed := time.Duration(n) * churnInterval
	if elapsed > c.Length {
		return true, nil
	}
	due := c.began.Add(elapsed)
	time.Sleep(time.Until(due))
	switch {
	case n%3 == 0:
		err = c.read(ctx, due)
	case n%3 == 1:
		err = c.objects.overwriteOne(ctx)
	case c.objects.live.Load() > c.target:
		err = c.objects.deleteOne(ctx)
	default:
		err = c.objects.put(ctx, c.objects.newItem(), 0)
	}
	if err == nil && elapsed%(100*time.Millisecond) == 0 {
		err = c.sample(elapsed)
	}
	return false, err
}

func (c *churn) read(ctx context.Context, due time.Time) error {
	o := c.objects.take()
	received, err := c.objects.check(ctx, o)
	c.objects.record(o)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.reads[o.isInline()] = append(c.reads[o.isInline()], received.Sub(due))
	return err
}

func (c *churn) sample(elapsed time.Duration) error {
	blocks, err := c.blocks()
	ratio := float64(blocks) / float64(c.objects.live.Load())
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ratios = append(c.ratios, ratio)
	if elapsed%(30*time.Second) == 0 {
		c.logf("%s: blocks over live bytes %.3f, at most %.3f", elapsed, ratio, slices.Max(c.ratios))
	}
	return err
}

// nearestRank sorts the values and returns a percentile, or zero if there are none.
func nearestRank[T cmp.Ordered](values []T, percent int) (v T) {
	if len(values) == 0 {
		return v
	}
	slices.Sort(values)
	return values[(len(values)*percent+99)/100-1]
}

package gc

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"catena/chain"
	"catena/chain/tablet"
)

// Worker handles release rows and removes orphans. Its methods are not safe for concurrent use,
// unless they say so.
type Worker struct {
	cfg Config
	m   *metrics
	// scans has the goroutines of the orphan scans, which can take hours.
	scans   sync.WaitGroup
	earlier earlierScan
	// rescans has an element after a call of Rescan.
	rescans chan struct{}
	room    room
	sizes   atomic.Pointer[sizeCache]
	// wantsPass is set by RequestPass.
	wantsPass atomic.Bool
}

// New returns a Worker. Use Run to start it.
func New(cfg Config) (*Worker, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	cfg = cfg.withDefaults()
	w := &Worker{cfg: cfg, m: newMetrics(cfg.Registry), room: room{requested: make(chan struct{}, 1), passDone: make(chan struct{})}}
	w.earlier.ended, w.rescans = make(chan bool, 1), make(chan struct{}, 1)
	w.forgetSizes()
	return w, nil
}

// Run works until ctx ends. It logs errors and retries the work in the next pass.
func (w *Worker) Run(ctx context.Context) {
	w.scans.Go(func() { w.scanPeriodically(ctx) })
	defer w.scans.Wait()
	passes, fullChecks := time.NewTicker(w.cfg.Every), time.NewTicker(fullCheckEvery)
	defer passes.Stop()
	defer fullChecks.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-passes.C:
			w.runPass(ctx, w.Pass)
		case <-fullChecks.C:
			if w.wantsPass.Swap(false) || w.nearlyFull() || w.hurries() {
				w.runPass(ctx, w.Pass)
			}
			w.scanEarlier(ctx)
		case <-w.room.requested:
			w.makeRoom(ctx)
		case ok := <-w.earlier.ended:
			w.endEarlierScan(ok)
		}
	}
}

// RequestPass makes Run begin a pass within a second. It is safe for concurrent use.
func (w *Worker) RequestPass() { w.wantsPass.Store(true) }

// fullCheckEvery is the interval at which the worker checks whether a disk is nearly full.
const fullCheckEvery = time.Second

// FullGrace limits Grace on a nearly full disk. A client that reads slowly, or not at all, would
// otherwise keep the space of a replaced object from all others. Its read fails instead.
const FullGrace = time.Minute

// grace returns how long readers can use the chunks of a deleted object.
func (w *Worker) grace() time.Duration {
	if w.nearlyFull() {
		return min(w.cfg.Grace, FullGrace)
	}
	return w.cfg.Grace
}

func (w *Worker) nearlyFull() bool { return w.cfg.NearlyFull != nil && w.cfg.NearlyFull() }

// hurries reports whether release rows wait only for their readers, because a conversion needs their space and a retirement their end.
func (w *Worker) hurries() bool { return w.cfg.InUse != nil && len(w.cfg.Leaving()) > 0 }

// runPass runs a pass and logs its error.
func (w *Worker) runPass(ctx context.Context, pass func(context.Context) (Stats, error)) {
	if s, err := pass(ctx); err != nil && ctx.Err() == nil {
		w.cfg.Logger.WarnContext(ctx, "some release rows failed; retrying in the next pass", "done", s.Releases, "chunks", s.Chunks, "err", err)
	}
}

// Stats counts the completed release rows and the removed chunks of a pass.
type Stats struct {
	Releases, Chunks int
}

// Pass handles the release rows that are due, in all tablets. It skips those that fail and
// returns their errors at the end.
func (w *Worker) Pass(ctx context.Context) (Stats, error) {
	return (&pass{w: w, early: w.nearlyFull()}).run(ctx, w.grace())
}

// run handles the release rows that are older than grace, and newer ones if p is early.
func (p *pass) run(ctx context.Context, grace time.Duration) (Stats, error) {
	w, now := p.w, p.w.cfg.Now()
	p.before = now.Add(-grace).UnixMilli()
	p.fullChains = onceValue(w.cfg.NearlyFullChains)
	tablets := w.cfg.Tablets()
	errs := make([]error, len(tablets))
	parallel(len(tablets), parallelTablets, func(i int) { errs[i] = p.handleTablet(ctx, tablets[i]) })
	w.m.oldest.Set(0)
	if p.oldest != 0 {
		w.m.oldest.Set(now.Sub(time.UnixMilli(p.oldest)).Seconds())
	}
	return Stats{Releases: int(p.releases.Load()), Chunks: int(p.chunks.Load())}, errors.Join(errs...)
}

// pass is the state of a pass.
type pass struct {
	w                *Worker
	before           int64 // release rows up to this time are due
	early            bool  // also handle newer ones if nobody reads their chunks
	releases, chunks atomic.Int64
	// mu guards oldest, the time of the oldest row that failed.
	mu     sync.Mutex
	oldest int64
	// kept is the size of the chunks that stay because they may be read, if countsKept is set. It counts only releases that a
	// shorter grace would remove: reads keep the others for as long as they last.
	kept       atomic.Int64
	countsKept bool
	// fullChains caches Config.NearlyFullChains.
	fullChains func() map[chain.ChainID]bool
}

// Each removal and each command waits for a sync. Only those that are in flight together can share one.
const (
	// pageSize is the number of release rows that are handled together, with one removal per chain.
	pageSize = 384
	// parallelTablets is the number of tablets that are handled at once.
	parallelTablets = 8
)

// handleTablet handles the release rows of a tablet.
func (p *pass) handleTablet(ctx context.Context, t chain.Tablet) error {
	var errs []error
	ask := tablet.AskReleases{Before: p.before, Max: pageSize, HoldMs: p.w.cfg.HoldFor().Milliseconds()}
	if p.early || p.w.hurries() {
		ask.Before = math.MaxInt64
	}
	err := p.w.forEachReleasePage(ctx, t, ask, func(items []tablet.ReleaseItem, time int64) bool {
		items = slices.DeleteFunc(items, func(item tablet.ReleaseItem) bool {
			stays := p.mayBeRead(ctx, item)
			if stays && p.countsKept && p.needsSpaceOf(ctx, &item) {
				errs = append(errs, p.countKept(ctx, &item))
			}
			return stays
		})
		errs = append(errs, p.handlePage(ctx, items, time))
		return true
	})
	return errors.Join(append(errs, err)...)
}

// mayBeRead reports whether somebody may still read the chunks of a release row.
// Reads that begin after the row was committed get the new layout.
func (p *pass) mayBeRead(ctx context.Context, item tablet.ReleaseItem) bool {
	if item.Release.Time <= p.before {
		return p.isHeld(ctx, item)
	}
	return p.w.cfg.InUse.Reading(item.Key, item.Release.Content())
}

// forEachReleasePage calls page with the release rows in the range of a tablet and the tablet's time,
// until page returns false. A page may be empty. If the tablet was split, it queries all tablets that cover
// the range now.
func (w *Worker) forEachReleasePage(ctx context.Context, t chain.Tablet, ask tablet.AskReleases, page func(items []tablet.ReleaseItem, time int64) bool) error {
	start := t.Start
	for ctx.Err() == nil {
		b, key := chain.ParseOwnerKey(start)
		q := tablet.Query{Bucket: b, Key: key, Ask: ask}
		res, err := w.cfg.Index.Query(ctx, q.Owner(), q)
		if err == nil && res.Status != tablet.StatusOK {
			err = fmt.Errorf("gc: release rows: %s", res.Status)
		}
		if err != nil {
			return err
		}
		if !page(res.Releases.Items, res.Time) {
			return nil
		}
		if res.Releases.More {
			ask.After = res.Releases.Next
			continue
		}
		if len(res.End) == 0 || len(t.End) > 0 && bytes.Compare(res.End, t.End) >= 0 {
			break
		}
		start, ask.After = res.End, nil
	}
	return ctx.Err()
}

// job is a release row that is being handled.
type job struct {
	item tablet.ReleaseItem
	work *tablet.ReleaseWork
	time int64 // the tablet's time
	err  error
}

// handlePage handles a page of release rows: it queries their chunks, removes these with one call per
// chain, and tells the tablets.
func (p *pass) handlePage(ctx context.Context, items []tablet.ReleaseItem, time int64) error {
	jobs := make([]*job, len(items))
	for i := range items {
		jobs[i] = &job{item: items[i], time: time}
	}
	var errs []error
	for len(jobs) > 0 && ctx.Err() == nil {
		parallel(len(jobs), p.w.cfg.Parallel, func(i int) { jobs[i].err = p.w.ask(ctx, jobs[i]) })
		p.remove(ctx, jobs)
		parallel(len(jobs), p.w.cfg.Parallel, func(i int) {
			if j := jobs[i]; j.err == nil && j.work != nil {
				j.err = p.w.finish(ctx, j)
			}
		})
		var left []*job
		for _, j := range jobs {
			switch {
			case j.err != nil:
				errs = append(errs, p.recordFailure(j))
			case j.work != nil && j.work.Last:
				p.releases.Add(1)
				p.w.m.releases.Inc()
			case j.work != nil:
				left = append(left, j) // the upload has more parts than one entry can delete
			}
		}
		jobs = left
	}
	return errors.Join(errs...)
}

func (p *pass) recordFailure(j *job) error {
	p.w.m.failures.Inc()
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.oldest == 0 || j.item.Release.Time < p.oldest {
		p.oldest = j.item.Release.Time
	}
	return fmt.Errorf("gc: release of %s/%q: %w", j.item.Bucket, j.item.Key, j.err)
}

// parallel calls fn for 0 to n-1, up to limit at the same time, and waits.
func parallel(n, limit int, fn func(i int)) {
	var next atomic.Int64
	var workers sync.WaitGroup
	for range min(n, limit) {
		workers.Go(func() {
			for i := int(next.Add(1)); i <= n; i = int(next.Add(1)) {
				fn(i - 1)
			}
		})
	}
	workers.Wait()
}

// ask queries the remaining work of a release row. j.work is nil if the row no longer exists.
func (w *Worker) ask(ctx context.Context, j *job) error {
	j.work = nil
	q := tablet.Query{Bucket: j.item.Bucket, Key: j.item.Key, Ask: tablet.AskRelease{Release: j.item.Row}}
	res, err := w.cfg.Index.Query(ctx, q.Owner(), q)
	switch {
	case err != nil:
		return err
	case res.Status == tablet.NotFound:
		return nil
	case res.Status != tablet.StatusOK:
		return fmt.Errorf("tablet returned %s", res.Status)
	}
	j.work, j.time = res.Work, res.Time
	return nil
}

// remove removes the chunks of all jobs. If a removal fails, all jobs with
// chunks on that chain fail.
//
// It removes shards twice. A position that the first round reaches early may restore its shard from the siblings that it reaches
// late. After that round, they have nothing left to decode.
func (p *pass) remove(ctx context.Context, jobs []*job) {
	all, shards := map[chain.ChainID][]chain.ChunkID{}, map[chain.ChainID][]chain.ChunkID{}
	for _, j := range jobs {
		if j.err != nil || j.work == nil {
			continue
		}
		for _, e := range j.work.Extents {
			for _, stored := range e.Stored() {
				all[stored.Chain] = append(all[stored.Chain], stored.Chunk)
				if !e.Code.IsZero() {
					shards[stored.Chain] = all[stored.Chain]
				}
			}
		}
	}
	failed := p.removeEverywhere(ctx, all)
	for c, ids := range all {
		if failed[c] != nil {
			delete(shards, c)
			continue
		}
		p.chunks.Add(int64(len(ids)))
		p.w.m.chunks.Add(float64(len(ids)))
	}
	maps.Copy(failed, p.removeEverywhere(ctx, shards))
	for _, j := range jobs {
		if j.err == nil && j.work != nil {
			p.noteRemoval(j, failed)
		}
	}
}

// removeEverywhere removes chunks from their chains, and returns the result of each chain.
func (p *pass) removeEverywhere(ctx context.Context, byChain map[chain.ChainID][]chain.ChunkID) map[chain.ChainID]error {
	chains, errs := slices.Collect(maps.Keys(byChain)), make([]error, len(byChain))
	parallel(len(chains), p.w.cfg.Parallel, func(i int) { errs[i] = p.removeFrom(ctx, chains[i], byChain[chains[i]]) })
	results := map[chain.ChainID]error{}
	for i, c := range chains {
		results[c] = errs[i]
	}
	return results
}

func (p *pass) removeFrom(ctx context.Context, c chain.ChainID, ids []chain.ChunkID) error {
	for batch := range slices.Chunk(ids, maxRemove) {
		if err := p.w.removeChunks(ctx, c, batch); err != nil {
			return fmt.Errorf("chain %d: %w", c, err)
		}
	}
	return nil
}

// maxPreparation is enough for a hard disk to seek for each chunk of all pages that are handled at once.
const maxPreparation = time.Minute

func (w *Worker) removeChunks(ctx context.Context, c chain.ChainID, ids []chain.ChunkID) error {
	if err := w.cfg.Idle.Await(ctx); err != nil {
		return err
	}
	if w.cfg.PrepareRemoval != nil {
		preparing, cancel := context.WithTimeout(ctx, maxPreparation)
		w.cfg.PrepareRemoval(preparing, c, ids)
		cancel()
	}
	return w.cfg.Chunks.Remove(ctx, c, ids)
}

// abandonShardsAfter is how long a release row that is due waits for an absent position. A group can lack one for days, and each
// pass would repeat all rows since then. The orphan scan removes the shards of a store that returns later.
const abandonShardsAfter = time.Hour

// noteRemoval records the result of a job, given the chains on which the removal has failed.
func (p *pass) noteRemoval(j *job, failed map[chain.ChainID]error) {
	isOverdue := j.item.Release.Time < p.before-abandonShardsAfter.Milliseconds()
	for _, e := range j.work.Extents {
		spare := e.Code.M // of positions that may keep their shards
		for _, stored := range e.Stored() {
			switch err := failed[stored.Chain]; {
			case err == nil:
				p.w.room.noteFreeing(p.w.cfg.Now(), int64(stored.Length))
			case slices.Contains(p.w.cfg.Leaving(), e.Code) && chain.IsRefusal(err, chain.RefusedDown): // the retirement deletes the shard
			case isOverdue && spare > 0 && chain.IsRefusal(err, chain.RefusedDown):
				spare--
			default:
				j.err = err
			}
		}
	}
}

// maxRemove is the maximum number of chunks in a removal.
const maxRemove = 1000

// finish reports to the tablet that the chunks are removed.
func (w *Worker) finish(ctx context.Context, j *job) error {
	if !j.work.Last || j.item.Release.KeepListed { // the upload stays with fewer parts, so rows that refer to it shrink
		defer w.forgetSizes()
	}
	_, err := w.command(ctx, tablet.Command{
		Bucket: j.item.Bucket, Key: j.item.Key, ObservedTime: j.time,
		Action: &tablet.ReleaseDone{Release: j.item.Row, Parts: j.work.Parts, Last: j.work.Last},
	})
	return err
}

// maxSends is the maximum number of attempts for a command whose ObservedTime is refused.
const maxSends = 5

// command sends a command and returns the answer. If the outcome is unknown, it returns an
// error. That is safe because all commands of a worker can be repeated.
func (w *Worker) command(ctx context.Context, cmd tablet.Command) (tablet.Answer, error) {
	if _, err := io.ReadFull(w.cfg.Random, cmd.Op[:]); err != nil {
		return tablet.Answer{}, err
	}
	for range maxSends {
		a, err := w.cfg.Index.Do(ctx, cmd.Owner(), cmd)
		switch {
		case err != nil:
			return a, err
		case a.Status == tablet.RefusedObservedTime:
			cmd.ObservedTime = a.Time
		case a.Status != tablet.StatusOK:
			return a, fmt.Errorf("tablet returned %s: %s", a.Status, a.Detail)
		default:
			return a, nil
		}
	}
	return tablet.Answer{}, fmt.Errorf("the tablet's time advanced during each of %d attempts", maxSends)
}

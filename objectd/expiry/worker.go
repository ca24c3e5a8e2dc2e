package expiry

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"catena/chain"
	"catena/chain/lifecycle"
	"catena/chain/tablet"
	"catena/chain/transport/retry"
)

// Worker applies lifecycle rules and the UploadRule. Except for Status, its methods are not safe for concurrent use.
type Worker struct {
	sender
	cfg Config
	day lifecycle.Day
	// jobs has all jobs of the last poll. queue has those with a pass under way, in the order in which those of one account take turns.
	jobs   map[jobID]*job
	queue  []*job
	shares shares
	sweep  sweepState
	report reporter
}

// New returns a Worker. Use Run to start it.
func New(cfg Config) (*Worker, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	cfg = cfg.withDefaults()
	w := &Worker{sender: sender{index: cfg.Index, random: cfg.Random, disks: cfg.Idle}, cfg: cfg, day: lifecycle.Day(cfg.Day.Milliseconds())}
	if cfg.Registry != nil {
		w.register(cfg.Registry)
	}
	return w, nil
}

// restFactor is how much longer the worker rests than it has worked. A busy tablet answers slowly, so the worker then yields more.
const restFactor = 3

// maxRest limits the rest after a step that has waited for a failover.
const maxRest = 5 * time.Second

// Run works until ctx ends. It logs errors and retries the work after the next poll.
func (w *Worker) Run(ctx context.Context) {
	for next := time.Now().Add(w.cfg.Every); retry.Pause(ctx, time.Until(next)); {
		errs := []error{w.poll(ctx, false)}
		next = time.Now().Add(w.cfg.Every)
		sweepErr := w.sweepUploads(ctx)
		for len(w.queue) > 0 && time.Now().Before(next) && w.disks.Await(ctx) == nil && ctx.Err() == nil {
			began := time.Now()
			errs = append(errs, w.turn(ctx))
			retry.Pause(ctx, min(restFactor*time.Since(began), maxRest))
		}
		err := errors.Join(errs...)
		if ctx.Err() != nil {
			return
		}
		w.report.setErrors(err, sweepErr)
		if err != nil {
			w.cfg.Logger.WarnContext(ctx, "expiry failed for some buckets; retrying later", "err", err)
		}
		if sweepErr != nil {
			w.cfg.Logger.WarnContext(ctx, "cannot abort idle multipart uploads; retrying later", "err", sweepErr)
		}
	}
}

// Pass scans all buckets with rules from the start and without a rest, even those that are done for the day. It skips those
// that fail and returns their errors at the end. Tests use it instead of Run.
func (w *Worker) Pass(ctx context.Context) error {
	errs := []error{w.poll(ctx, true)}
	for len(w.queue) > 0 && ctx.Err() == nil {
		errs = append(errs, w.turn(ctx))
	}
	return errors.Join(append(errs, ctx.Err())...)
}

// poll finds the jobs of this worker, and queues those that need a pass, or all if restart is set.
func (w *Worker) poll(ctx context.Context, restart bool) error {
	tablets := w.cfg.Tablets()
	var buckets []tablet.NamedRecord
	if len(tablets) > 0 {
		var err error
		if buckets, err = w.bucketsWithRules(ctx); err != nil {
			return fmt.Errorf("expiry: list buckets: %w", err)
		}
	}
	jobs, now := map[jobID]*job{}, w.cfg.Now()
	for _, b := range buckets {
		for _, t := range tablets {
			if key, ok := t.FirstKeyOf(b.Record.ID); ok {
				id := jobID{bucket: b.Record.ID, tablet: t.ID, generation: t.Generation}
				j := w.jobs[id]
				if j == nil {
					j = &job{w: w, jobID: id, name: b.Name, owner: b.Record.Owner, firstKey: key}
				}
				jobs[id] = j
				w.schedule(j, b.SettingRev, now, restart)
			}
		}
	}
	w.jobs = jobs
	w.queue = slices.DeleteFunc(w.queue, func(j *job) bool { return jobs[j.jobID] != j })
	w.report.setJobs(jobs)
	return nil
}

// schedule starts a pass if the last one began on another day or with other rules. It lets a pass that is under way finish
// first, so that frequent changes cannot keep it from the last keys.
func (w *Worker) schedule(j *job, rulesRev uint64, now time.Time, restart bool) {
	fresh := progress{Generation: j.generation, Midnight: w.day.Start(now.UnixMilli()), RulesRev: rulesRev}
	if restart || j.began.IsZero() && !j.at.isPassOf(&fresh) {
		j.at, j.began, j.savedAt, j.scanned, j.loaded = fresh, now, now, 0, j.loaded || restart
	}
	if !j.began.IsZero() && !j.queued {
		// The job has waited, so what its cursor knows about the newer versions of its key may be stale.
		j.at.Cursor = keyStart(j.at.Cursor)
		w.queue, j.queued = append(w.queue, j), true
	}
}

// appliesRules reports whether a bucket's rules apply now. During a migration, the source decides what expires.
func appliesRules(r *tablet.Record) bool {
	return r.State == tablet.RecordActive && !r.Migration.IsUnfinished()
}

// bucketsWithRules returns the buckets whose lifecycle rules apply.
func (w *Worker) bucketsWithRules(ctx context.Context) (out []tablet.NamedRecord, err error) {
	ask := tablet.AskRecords{Setting: lifecycle.SettingName, Max: tablet.MaxPage}
	for {
		res, err := w.query(ctx, tablet.Query{Key: tablet.BucketRecordPrefix + ask.After, Ask: ask})
		if err != nil {
			return nil, err
		}
		for _, r := range res.Records.Records {
			if appliesRules(&r.Record) {
				out = append(out, r)
			}
		}
		if !res.Records.More {
			return out, nil
		}
		ask.After = res.Records.Next
	}
}

// turn lets the next job handle one page. A job that fails leaves the queue until the next poll.
func (w *Worker) turn(ctx context.Context) error {
	i, began := w.shares.next(w.queue), time.Now()
	j := w.queue[i]
	w.queue = slices.Delete(w.queue, i, i+1)
	err := j.step(ctx)
	w.shares.charge(j.owner, time.Since(began))
	if j.queued = err == nil && !j.at.Done; j.queued {
		w.queue = append(w.queue, j)
	}
	if j.at.Done {
		j.began = time.Time{}
		w.report.finish(j.jobID)
	}
	if err == nil || errors.Is(err, errGone) || errors.Is(err, errEarly) {
		return nil
	}
	w.report.add(Counts{Failures: 1})
	if refusal := (*chain.Refusal)(nil); errors.As(err, &refusal) {
		w.postpone(j.tablet)
	}
	return fmt.Errorf("expiry: bucket %s in tablet %d: %w", j.name, j.tablet, err)
}

// postpone removes the jobs of a tablet from the queue, so that they do not each wait for a timeout.
func (w *Worker) postpone(t chain.TabletID) {
	w.queue = slices.DeleteFunc(w.queue, func(j *job) bool {
		j.queued = j.tablet != t
		return !j.queued
	})
}

package rewind

import (
	"context"
	"reflect"
	"sync"
	"sync/atomic"
	"time"

	"catena/s3api/objects"
)

// pass is the work of one step.
type pass struct {
	cfg *Config
	job *Job
	// owner is the account that owns new delete markers.
	owner  string
	dryRun bool
	// deadline is the time after which the pass starts no more keys.
	deadline time.Time
}

// outcome is what has happened to a key. The values correspond to the fields of Counts.
type outcome uint8

const (
	unchanged outcome = iota
	restored
	deleted
	skipped
)

// result is the result of the work on a key.
type result struct {
	outcome outcome
	err     error
}

// run processes the keys after the job's cursor and advances the cursor. Unless it fails, it finishes at least one key or the job.
func (p *pass) run(ctx context.Context) error {
	origin := objects.Origin{Operation: "RestoreBucket"}
	if p.job.Into != "" {
		origin.Operation = "CloneBucket"
	}
	ctx = objects.WithOrigin(ctx, origin)
	j := p.job
	p.deadline = p.cfg.Now().Add(p.cfg.Step)
	s := scan{store: p.cfg.Store, at: j.At, list: objects.ListVersions{Bucket: j.Bucket, Prefix: j.Prefix, AfterKey: string(j.After), Max: p.cfg.Page}}
	for {
		keys, err := s.next(ctx)
		if err != nil {
			return err
		}
		results := p.applyAll(ctx, keys)
		for i, res := range results {
			if err := p.record(ctx, &keys[i], res); err != nil {
				return err
			}
		}
		if len(results) < len(keys) {
			return nil
		}
		if j.Done = s.done; j.Done || len(keys) > 0 && p.pastDeadline() {
			return nil
		}
	}
}

func (p *pass) pastDeadline() bool { return !p.cfg.Now().Before(p.deadline) }

// applyAll processes keys in order, several at a time, until one fails or the deadline passes. It returns the results of the
// keys that it started.
func (p *pass) applyAll(ctx context.Context, keys []keyState) []result {
	results := make([]result, len(keys))
	slots := make(chan struct{}, p.cfg.Parallel)
	var wg sync.WaitGroup
	defer wg.Wait()
	var failed atomic.Bool
	for i := range keys {
		slots <- struct{}{}
		if i > 0 && (failed.Load() || p.pastDeadline()) {
			return results[:i]
		}
		wg.Go(func() {
			defer func() { <-slots }()
			res := &results[i]
			if res.outcome, res.err = p.apply(ctx, &keys[i]); res.err != nil && !isPermanent(ctx, res.err) {
				failed.Store(true)
			}
		})
	}
	return results
}

// isPermanent reports whether an error concerns only one key and would recur. Such a key must not block all later ones.
func isPermanent(ctx context.Context, err error) bool {
	kind := objects.KindOf(err)
	return ctx.Err() == nil && (kind == objects.KindNoSuchVersion || kind == objects.KindInternal || kind == objects.KindDamaged || kind == objects.KindTooManyUploads)
}

// record counts a key's result and moves the cursor past it. If the key must be retried, it returns the error instead.
func (p *pass) record(ctx context.Context, k *keyState, res result) error {
	j := p.job
	switch {
	case res.err != nil && !isPermanent(ctx, res.err):
		return res.err
	case res.err != nil:
		p.cfg.Logger.Warn("cannot restore key", "bucket", j.Bucket, "key", k.latest.Key, "err", res.err)
		if j.Failed++; len(j.Failures) < maxFailures {
			j.Failures = append(j.Failures, Failure{k.latest.Key, res.err.Error()})
		}
	case res.outcome == restored:
		j.Restored++
		j.Bytes += k.wanted.Size
	case res.outcome == deleted:
		j.Deleted++
	case res.outcome == skipped:
		j.Skipped++
	default:
		j.Unchanged++
	}
	j.After = []byte(k.latest.Key)
	return nil
}

// apply brings a key into its wanted state. If an interrupted step has done that already, it returns the outcome of that step.
func (p *pass) apply(ctx context.Context, k *keyState) (outcome, error) {
	if p.job.Into != "" {
		return p.clone(ctx, k)
	}
	change := restored
	if k.wanted == nil {
		change = deleted
	}
	isNew := k.latest.Modified.After(p.job.Started)
	switch same, err := p.hasState(ctx, k); {
	case err != nil:
		return 0, err
	case same && isNew:
		return change, nil
	case same:
		return unchanged, nil
	case isNew:
		return skipped, nil
	case p.dryRun:
		return change, nil
	}
	cond := objects.Condition{IfNoneMatch: "*"}
	if l := &k.latest; !l.IsMarker {
		cond = objects.Condition{IfMatch: l.ETag, IfSize: &l.Size, IfModified: &l.Modified}
	}
	if k.wanted == nil {
		err := p.cfg.Store.AddMarker(ctx, objects.Delete{Bucket: p.job.Bucket, Key: k.latest.Key, If: cond, Owner: p.owner})
		return p.writeOutcome(ctx, k, p.job.Bucket, change, err)
	}
	return p.writeOutcome(ctx, k, p.job.Bucket, change, p.revive(ctx, k, cond))
}

func (p *pass) clone(ctx context.Context, k *keyState) (outcome, error) {
	switch {
	case k.wanted == nil:
		return unchanged, nil
	case p.dryRun:
		return restored, nil
	}
	return p.writeOutcome(ctx, k, p.job.Into, restored, p.revive(ctx, k, objects.Condition{IfNoneMatch: "*"}))
}

func (p *pass) revive(ctx context.Context, k *keyState, cond objects.Condition) error {
	return p.cfg.Store.Revive(ctx, objects.Revive{Bucket: p.job.Bucket, Key: k.wanted.Key, Version: k.wanted.VersionID, Into: p.job.Into, If: cond})
}

// writeOutcome returns the outcome of a write to bucket, given the write's error. A failed condition means that a client
// or another step of the same job won the race.
func (p *pass) writeOutcome(ctx context.Context, k *keyState, bucket string, change outcome, err error) (outcome, error) {
	if kind := objects.KindOf(err); kind != objects.KindPrecondition && kind != objects.KindNoSuchKey {
		return change, err
	}
	same, err := p.isCurrent(ctx, k, bucket)
	if !same {
		return skipped, err
	}
	return change, nil
}

// hasState reports whether a key of the source has its wanted state. The listing decides most cases.
func (p *pass) hasState(ctx context.Context, k *keyState) (bool, error) {
	switch {
	case k.wanted == nil || k.latest.IsMarker:
		return k.wanted == nil && k.latest.IsMarker, nil
	case k.wanted.VersionID == k.latest.VersionID:
		return true, nil
	case k.wanted.ETag != k.latest.ETag:
		return false, nil
	}
	return p.isCurrent(ctx, k, p.job.Bucket)
}

// isCurrent reads a key from bucket and reports whether it has its wanted state.
func (p *pass) isCurrent(ctx context.Context, k *keyState, bucket string) (bool, error) {
	have, err := p.cfg.Store.Head(ctx, bucket, k.latest.Key, "")
	if objects.KindOf(err) == objects.KindNoSuchKey {
		return k.wanted == nil, nil
	}
	if err != nil || k.wanted == nil {
		return false, err
	}
	want, err := p.cfg.Store.Head(ctx, p.job.Bucket, k.wanted.Key, k.wanted.VersionID)
	return err == nil && reflect.DeepEqual(contentOf(have), contentOf(want)), err
}

// contentOf returns the fields that a revived version shares with its source.
func contentOf(o objects.Info) objects.Info {
	o.Meta.Lock = objects.Lock{}
	return objects.Info{Size: o.Size, ETag: o.ETag, Meta: o.Meta, Checksum: o.Checksum, Parts: o.Parts}
}

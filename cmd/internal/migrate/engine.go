package migrate

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"catena/chain/transport/retry"
	"catena/cmd/internal/copying/imports"
	"catena/cmd/internal/copying/protocol"
	"catena/cmd/internal/copying/s3client"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/migrate/carry"
	"catena/cmd/internal/migrate/drives"
)

// Config configures an Engine.
type Config struct {
	Source *s3client.Client
	// SourceName is the URL under which the server records the source.
	SourceName string
	Target     *imports.Client
	// ReadBack reads Catena as any client would.
	ReadBack *s3client.Client
	Carrier  *carry.Carrier
	// Buckets has the buckets to work on. With AllBuckets, the source's are added.
	Buckets []string
	adminapi.Choices
	// AcceptRemovals lets a pass remove many versions, although the source may have lost them.
	AcceptRemovals bool
	// MinCoded is the size of the smallest object that Catena codes.
	MinCoded int64
	// Concurrency bounds the objects and parts in flight.
	Concurrency int
	// Show receives the sum of all progress each second, and Say a line for the operator. Both are called concurrently.
	Show func(adminapi.Progress)
	Say  func(string)
}

// Engine runs one command: Migrate, Follow, Finish, Verify or DryRun.
type Engine struct {
	Config
	// slots has an element for each object or part in flight.
	slots chan struct{}
	// earlier has the migrations from this source as they were at the start.
	earlier map[string]Record
	// leftovers has those of the last round that belong to no pass.
	leftovers   []adminapi.Leftover
	isFollowing bool
	// drives is nil without SourceDirs.
	drives *drives.Drives
	// condition is what the source has said about itself at the start of the round.
	condition s3client.Condition
	cautioned []string
	// identityLoss is why the round has not carried over the identities, or nil.
	identityLoss atomic.Pointer[carry.RemovalError]

	mu      sync.Mutex
	buckets []*bucket
	notes   []string
	// carried is the last result for the identities.
	carried carry.Result
}

// Record is a migration as the server knows it.
type Record struct {
	imports.Migration
	Progress adminapi.Progress `json:"progress"`
	// Here is Catena's own count of the bucket, which the caller adds. It is nil if it is unknown.
	Here *adminapi.ProgressCount `json:"here,omitempty"`
}

// IsFinished reports whether the bucket is open.
func (r Record) IsFinished() bool { return r.State == protocol.Finished }

// Records returns all migrations.
func Records(ctx context.Context, c *imports.Client, retryFor time.Duration) ([]Record, error) {
	var all []imports.Migration
	err := retry.Do(ctx, retryFor, isBusy, func() (err error) {
		all, err = c.Migrations(ctx)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("list the migrations at %s: %w", c.Endpoint, err)
	}
	records := make([]Record, len(all))
	for i, m := range all {
		r := &records[i]
		if r.Migration = m; len(m.Progress) > 0 {
			if err := json.Unmarshal(m.Progress, &r.Progress); err != nil {
				return nil, fmt.Errorf("read the progress of bucket %s: %w", m.Bucket, err)
			}
		}
		if r.IsFinished() {
			r.Progress.Phase = adminapi.PhaseFinished
		}
	}
	return records, nil
}

// New returns an engine. records is the result of Records.
func New(cfg Config, records []Record) *Engine {
	e := &Engine{Config: cfg, slots: make(chan struct{}, cfg.Concurrency), earlier: map[string]Record{}}
	for _, r := range records {
		if r.Source == cfg.SourceName {
			e.earlier[r.Bucket] = r
		}
	}
	return e
}

func isBusy(err error) bool { return errors.Is(err, imports.ErrRetry) }

// call repeats a call of Catena while that is busy or unreachable.
func (e *Engine) call(ctx context.Context, attempt func() error) error {
	return retry.Do(ctx, e.Source.RetryFor, isBusy, attempt)
}

// note adds each distinct text to the report. Follow also says it at once, since its report may be days away.
func (e *Engine) note(texts ...string) {
	for _, text := range texts {
		e.mu.Lock()
		isNew := !slices.Contains(e.notes, text)
		if isNew {
			e.notes = append(e.notes, text)
		}
		e.mu.Unlock()
		if isNew && e.isFollowing {
			e.Say("note: " + text)
		}
	}
}

// scope returns the names of the buckets that the command covers now.
func (e *Engine) scope(ctx context.Context) ([]string, error) {
	names := slices.Clone(e.Buckets)
	if e.AllBuckets {
		listed, err := e.Source.Buckets(ctx)
		if err != nil {
			return nil, err
		}
		names = append(names, listed...)
		for name := range e.earlier {
			names = append(names, name)
		}
	}
	if len(names) == 0 && len(e.all()) == 0 {
		return nil, errors.New("the source shows no bucket to these keys")
	}
	slices.Sort(names)
	return slices.Compact(names), nil
}

// all returns the buckets that the command has taken on.
func (e *Engine) all() []*bucket {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.Clone(e.buckets)
}

func (e *Engine) add(b *bucket) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.buckets = append(e.buckets, b)
}

// identities carries over or compares users, groups and policies.
func (e *Engine) identities(ctx context.Context, mode carry.Mode) (carry.Result, error) {
	if e.NoIdentities {
		return carry.Result{}, nil
	}
	records, err := Records(ctx, e.Target, e.Source.RetryFor) // another process may have finished a bucket
	if err != nil {
		return carry.Result{}, err
	}
	var finished time.Time
	for _, r := range records {
		if r.Source == e.SourceName && r.Finished.After(finished) {
			finished = r.Finished
		}
	}
	result, err := e.Carrier.Identities(ctx, mode, finished)
	e.note(result.Notes...)
	e.mu.Lock()
	defer e.mu.Unlock()
	e.carried = result
	return result, err
}

// background runs f until stop is called, which waits for it.
func background(ctx context.Context, f func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() { f(ctx) })
	return func() {
		cancel()
		wg.Wait()
	}
}

// every calls f in the background, with a pause before each call.
func every(ctx context.Context, pause time.Duration, f func(context.Context)) (stop func()) {
	return background(ctx, func(ctx context.Context) {
		for retry.Sleep(ctx, pause) == nil {
			f(ctx)
		}
	})
}

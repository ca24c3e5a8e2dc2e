package conversion

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"catena/chain"
	"catena/chain/tablet"
	"catena/chain/transport/retry"
	"catena/s3api/objects"
)

// LeaveStore finds and marks the rows of a code. cluster.Cluster implements it, and documents the methods.
type LeaveStore interface {
	AllBuckets(ctx context.Context) (map[string]tablet.Record, error)
	ForgetCodes(ctx context.Context, bucket string) error
	CodeUsers(ctx context.Context, codes []chain.Code, from []byte) (tablet.CodeUsersResult, error)
	LeaveCode(ctx context.Context, bucket string, v tablet.NamedVersion) error
	FenceTablets(ctx context.Context, fence tablet.CodeFence) error
}

// Remainder is what a pass has found in the codes that are being left. It travels as JSON, so fields must keep their names.
type Remainder struct {
	// Fence is chain.Coding.Fence at the start of the pass, and At its end. At is zero until a pass has succeeded.
	Fence    uint64
	At       time.Time
	Versions tablet.Tally
	// Uploads counts the open uploads by the name of their bucket.
	Uploads map[string]int `json:",omitempty"`
	// Released is the time of the newest release row, or zero.
	Released time.Time `json:",omitzero"`
	// AwaitsLoss is set while the masters would refuse the retirement, because a loss was not released.
	AwaitsLoss bool `json:",omitempty"`
	// Error is why the last pass, or the retirement after it, has failed.
	Error string `json:",omitempty"`
}

// Report is what a node knows about the codes that are being left. It travels as JSON too.
type Report struct {
	// Remainder is nil unless the node's Leaver is in charge. ReleasedBy is when its release rows are due, or zero.
	Remainder  *Remainder `json:",omitempty"`
	ReleasedBy time.Time  `json:",omitzero"`
	Failures   []Failure  `json:",omitempty"`
	Shortage   *Shortage  `json:",omitempty"`
}

func (r *Remainder) isEmpty() bool {
	return r.Versions.Objects == 0 && len(r.Uploads) == 0 && r.Released.IsZero()
}

// Leaver marks the versions of the codes that the map lists as leaving, so that Workers convert them. It retires the codes once no row
// names them. It keeps no durable state. All fields are required.
type Leaver struct {
	Store LeaveStore
	// Map returns the newest map, or nil if this Leaver is not in charge. If two are, that is harmless but wastes work.
	Map func() *chain.Map
	// CheckFence fails unless the groups of a code refuse all new chunks. It returns chain.Coding.Fence. Retire deletes the groups,
	// unless that value has changed.
	CheckFence func(ctx context.Context, code chain.Code) (fence uint64, err error)
	Retire     func(ctx context.Context, code chain.Code, fence uint64) error
	Logger     *slog.Logger

	remainder atomic.Pointer[Remainder]
}

const (
	// maxPassRest limits the rest after a pass over all rows.
	maxPassRest = 5 * time.Minute
	// parallelMarks limits the concurrent commands of a pass. They share syncs, but also delay the writes of clients.
	parallelMarks = 16
)

var errMapIsOld = errors.New("this node's map is older than the fence of the code")

// Remainder returns the result of the last pass, or nil if this Leaver has no work. It is safe for concurrent use.
func (l *Leaver) Remainder() *Remainder { return l.remainder.Load() }

// Run works until ctx ends. It logs errors and retries the work later.
func (l *Leaver) Run(ctx context.Context) {
	for rest := time.Second; retry.Pause(ctx, rest); {
		m, began := l.Map(), time.Now()
		if m == nil || len(m.Coding.Leaving) == 0 {
			l.remainder.Store(nil)
			rest = time.Second
			continue
		}
		err := l.round(ctx, m)
		rest = max(pollEvery, min(restFactor*time.Since(began), maxPassRest))
		if err != nil && ctx.Err() == nil {
			l.report(ctx, m, err)
			rest = min(rest, maxRest) // the round may have waited for a failover
		}
	}
}

// report adds an error to the last result, and logs the first of a series.
func (l *Leaver) report(ctx context.Context, m *chain.Map, err error) {
	left := *cmp.Or(l.Remainder(), &Remainder{})
	if left.Error == "" {
		l.Logger.WarnContext(ctx, "leaving a code failed; retrying later", "err", err)
	}
	if left.Fence != m.Coding.Fence {
		left = Remainder{Fence: m.Coding.Fence}
	}
	left.Error = err.Error()
	l.remainder.Store(&left)
}

// round runs a pass, and retires the codes if that has found nothing. The tablets are fenced only then, so that most late commits
// succeed, and are converted like other versions.
func (l *Leaver) round(ctx context.Context, m *chain.Map) error {
	left, err := l.pass(ctx, m)
	if err == nil && left.isEmpty() && !left.AwaitsLoss {
		left, err = l.retire(ctx, m)
	}
	if err == nil {
		l.remainder.Store(left)
	}
	return err
}

// retire proves that no row names the leaving codes, or ever will, and deletes their groups. The order of its steps is the proof.
// It returns the result of its pass.
func (l *Leaver) retire(ctx context.Context, m *chain.Map) (*Remainder, error) {
	lastChain := slices.Max(slices.Collect(maps.Keys(m.Chains)))
	for _, code := range m.Coding.Leaving {
		fence, err := l.CheckFence(ctx, code)
		if err != nil {
			return nil, err
		}
		if fence != m.Coding.Fence {
			return nil, errMapIsOld
		}
		if err := l.Store.FenceTablets(ctx, tablet.CodeFence{Code: code, LastChain: lastChain}); err != nil {
			return nil, err
		}
	}
	left, err := l.pass(ctx, m)
	if err != nil || !left.isEmpty() {
		return left, err
	}
	for _, code := range m.Coding.Leaving {
		if err := l.Retire(ctx, code, m.Coding.Fence); err != nil {
			return nil, err
		}
		l.Logger.InfoContext(ctx, "code retired", "code", code)
	}
	return left, nil
}

// pass reads all rows. It counts those that name a leaving code, and marks the versions among them.
func (l *Leaver) pass(ctx context.Context, m *chain.Map) (*Remainder, error) {
	names, err := l.prepareBuckets(ctx, m.Coding)
	if err != nil {
		return nil, err
	}
	left := &Remainder{Fence: m.Coding.Fence, Uploads: map[string]int{}, AwaitsLoss: awaitsLoss(m)}
	for from := []byte(nil); left.At.IsZero(); {
		page, err := l.Store.CodeUsers(ctx, m.Coding.Leaving, from)
		if err != nil {
			return nil, err
		}
		if err := l.mark(ctx, page.Users, names); err != nil {
			return nil, err
		}
		left.add(page.Users, names)
		from = page.Next
		if len(from) == 0 {
			left.At = time.Now()
		}
	}
	return left, nil
}

// awaitsLoss reports whether disks that were given up may have shards of a leaving code, or rows that name them.
func awaitsLoss(m *chain.Map) bool {
	return slices.ContainsFunc(m.Losses, func(l chain.Loss) bool {
		return !l.Released && (l.MayHaveRows() || m.Coding.IsLeaving(m.Chains[l.Chain].Shard.Code))
	})
}

// prepareBuckets removes the leaving codes from the settings of buckets, and returns the names of all buckets.
func (l *Leaver) prepareBuckets(ctx context.Context, coding chain.Coding) (map[chain.BucketID]string, error) {
	buckets, err := l.Store.AllBuckets(ctx)
	if err != nil {
		return nil, err
	}
	names := map[chain.BucketID]string{}
	for name, rec := range buckets {
		names[rec.ID] = name
		if !coding.IsLeaving(rec.Coding.Code) {
			continue
		}
		if err := l.Store.ForgetCodes(ctx, name); err != nil && objects.KindOf(err) != objects.KindNoSuchBucket {
			return nil, err
		}
	}
	return names, nil
}

// mark marks the versions of a page. Those of a bucket that is newer than the pass, or that has changed its name, are left to the next one.
func (l *Leaver) mark(ctx context.Context, users []tablet.CodeUser, names map[chain.BucketID]string) error {
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(parallelMarks)
	for _, u := range users {
		if u.Kind != tablet.UserUnmarked || names[u.Bucket] == "" {
			continue
		}
		g.Go(func() error {
			if err := l.Store.LeaveCode(ctx, names[u.Bucket], u.NamedVersion); objects.KindOf(err) != objects.KindNoSuchBucket {
				return err
			}
			return nil
		})
	}
	return g.Wait()
}

// add counts rows. One of an unknown kind counts as a version, so it holds up the retirement too.
func (r *Remainder) add(users []tablet.CodeUser, names map[chain.BucketID]string) {
	for _, u := range users {
		switch u.Kind {
		case tablet.UserUpload:
			r.Uploads[cmp.Or(names[u.Bucket], u.Bucket.String())]++
		case tablet.UserRelease:
			if at := time.UnixMilli(u.Time); at.After(r.Released) {
				r.Released = at
			}
		default:
			r.Versions.Objects, r.Versions.Bytes = r.Versions.Objects+1, r.Versions.Bytes+u.Size
		}
	}
}

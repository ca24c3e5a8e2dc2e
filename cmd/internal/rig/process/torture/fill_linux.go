package torture

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"
)

const (
	fillDisk = 512 << 20
	// fillGrace replaces the server's default. A disk that is no longer nearly full would keep deleted chunks for 15 minutes.
	fillGrace = 2 * time.Second
	// maxAfterFill is the goal for the blocks beyond the reserve, relative to the live bytes.
	maxAfterFill = 1.1
	// spaceReturnsWithin limits the time from the last delete to that goal, beyond the grace. It allows for a busy machine.
	spaceReturnsWithin = 3 * time.Minute
	// maxFillAttempts limits the fills in a row that end with errNoOverlap.
	maxFillAttempts = 4
)

// fillOutcome is the state after a fill and its deletes, once the space has returned.
type fillOutcome struct {
	Live    int64   `json:"live_bytes"`
	Blocks  int64   `json:"block_bytes"`
	Reserve int64   `json:"reserve_bytes"`
	Seconds float64 `json:"returned_s"`
}

// Fill fills the disks in each round, and deletes objects. Their space must return, and all other objects must be intact. Each
// scenario has its own server and an equal share of the rounds.
func Fill(ctx context.Context, cfg Config, rounds int) (Result, error) {
	cfg.Disk, cfg.Grace = cmp.Or(cfg.Disk, fillDisk), cmp.Or(cfg.Grace, fillGrace)
	share := (rounds + len(fillScenarios) - 1) / len(fillScenarios)
	res, completed := spaceResult(cfg), map[string][]fillOutcome{}
	res.Figures["scenarios"], res.Figures["fills_per_scenario"] = completed, share
	res.Summary = fmt.Sprint("the space has returned after each fill, in one process with a release grace of ", cfg.Grace)
	var all []string
	for _, s := range fillScenarios {
		all = append(all, s.name)
	}
	selected, err := selectScenarios(cfg, all)
	for _, s := range fillScenarios {
		if err != nil || !slices.Contains(selected, s.name) || !cfg.hasTime(ctx) {
			continue
		}
		err = withSpaceRun(ctx, cfg, s.quarters, &res, func(r *spaceRun) error {
			outcomes, err := r.fillRounds(ctx, s, share)
			res.Rounds += len(outcomes)
			if err == nil {
				completed[s.name] = outcomes
			}
			return err
		})
		cfg.Seed++
	}
	return res, cmp.Or(err, ctx.Err())
}

func (r *spaceRun) fillRounds(ctx context.Context, s fillScenario, rounds int) (outcomes []fillOutcome, err error) {
	for n := 1; n <= rounds; n++ {
		began := time.Now()
		o, err := r.fillRound(ctx, s)
		for attempt := 1; errors.Is(err, errNoOverlap) && attempt < maxFillAttempts; attempt++ {
			r.logf("%s: %v; repeating it", s.name, err)
			o, err = r.fillRound(ctx, s)
		}
		if err != nil {
			return outcomes, fmt.Errorf("%s, fill %d: %w", s.name, n, err)
		}
		outcomes = append(outcomes, o)
		r.logf("%s, fill %d of %d in %s: %d MiB live, %d MiB of blocks after %.1f s, reserve %d MiB",
			s.name, n, rounds, time.Since(began).Round(time.Second), o.Live>>20, o.Blocks>>20, o.Seconds, o.Reserve>>20)
	}
	return outcomes, nil
}

// fillRound returns errNoOverlap only if all checks have passed.
func (r *spaceRun) fillRound(ctx context.Context, s fillScenario) (o fillOutcome, err error) {
	ctx, cancel := context.WithTimeout(ctx, r.Grace+10*time.Minute)
	defer cancel()
	fillErr := s.fill(r, ctx)
	if fillErr != nil && !errors.Is(fillErr, errNoOverlap) {
		return o, fillErr
	}
	// With more than half, even a store with free space would compact its log.
	if err := r.objects.shrinkBy(ctx, 45); err != nil {
		return o, err
	}
	deleted := time.Now()
	if err := r.waitReplicated(ctx); err != nil {
		return o, err
	}
	if o, err = r.awaitSpace(ctx, deleted); err != nil {
		return o, err
	}
	if err := r.checkNothingLost(ctx); err != nil {
		return o, err
	}
	return o, fillErr
}

// leastSpace returns the smallest free space and the smallest reserve of the stores. All must work.
func (r *spaceRun) leastSpace(ctx context.Context) (free, reserve int64, err error) {
	st, err := r.status(ctx)
	free, reserve = math.MaxInt64, math.MaxInt64
	for _, s := range st.Stores {
		if s.State == "replaced" {
			continue
		}
		if !s.Serves() || s.Space == nil {
			return 0, 0, fmt.Errorf("torture: store %s does not work: %s", s.ID, s.Reason)
		}
		free, reserve = min(free, s.Space.Free), min(reserve, s.Space.Kept)
	}
	return free, reserve, err
}

// awaitSpace waits until every disk that was full meets maxAfterFill.
func (r *spaceRun) awaitSpace(ctx context.Context, deleted time.Time) (o fillOutcome, err error) {
	o.Live = r.objects.live.Load()
	for ; ; time.Sleep(500 * time.Millisecond) {
		if _, o.Reserve, err = r.leastSpace(ctx); err != nil {
			return o, err
		}
		o.Seconds = time.Since(deleted).Round(100 * time.Millisecond).Seconds()
		if o.Blocks, err = r.blocks(); err != nil || float64(o.Blocks-o.Reserve) <= maxAfterFill*float64(o.Live) {
			return o, err
		}
		if time.Since(deleted) > r.Grace+spaceReturnsWithin {
			return o, fmt.Errorf("torture: the space has not returned: %+v", o)
		}
	}
}

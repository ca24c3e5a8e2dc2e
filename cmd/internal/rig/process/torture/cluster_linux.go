package torture

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/load"
)

// roundsPerPair is the default number of rounds for a pair.
const roundsPerPair = 3

// The lengths of a round.
const pairLength, randomLength, shortLength = 30 * time.Second, time.Minute, 12 * time.Second

// roundsPerCluster limits the life of a cluster. The masters wait twice as long after each loss of a
// store before they use it again, so an older cluster would spend most of its time waiting.
const roundsPerCluster = 4

// runPairs runs a round for each pair in turn.
func runPairs(ctx context.Context, cfg Config, rounds int) (Result, error) {
	if err := checkPairs(cfg.Pairs); err != nil {
		return Result{}, err
	}
	t, pairs := newTrial(cfg), cfg.Pairs
	if pairs == nil {
		pairs = allPairs()
	}
	err := t.runRounds(ctx, rounds, roundsPerCluster, func() schedule { return pairSchedule(t.rng, pairs[t.rounds%len(pairs)], pairLength) })
	res := t.result(nil)
	res.Summary += fmt.Sprintf("; each of %d pairs has at least %d rounds", len(pairs), t.rounds/len(pairs))
	return res, err
}

// runRandom runs rounds of a minute with random partitions and faults.
func runRandom(ctx context.Context, cfg Config, rounds int) (Result, error) {
	t := newTrial(cfg)
	err := t.runRounds(ctx, rounds, roundsPerCluster, func() schedule { return randomSchedule(t.rng, randomLength) })
	return t.result(nil), err
}

// runShort runs a few short rounds, for the gate.
func runShort(ctx context.Context, cfg Config, rounds int) (Result, error) {
	t := newTrial(cfg)
	err := t.runRounds(ctx, rounds, roundsPerCluster, func() schedule {
		return pairSchedule(t.rng, shortPairs[t.rounds%len(shortPairs)], shortLength)
	})
	return t.result(nil), err
}

func (t *trial) runRounds(ctx context.Context, rounds, perCluster int, next func() schedule) error {
	for t.rounds < rounds && t.hasTime(ctx) {
		last := min(t.rounds+perCluster, rounds)
		err := t.withCluster(ctx, fiveHosts, func() error {
			err := t.grow(ctx)
			var before adminapi.Status
			if err == nil && t.Splits {
				before, err = t.cluster.AnyStatus(ctx, 0)
			}
			for err == nil && t.rounds < last && t.hasTime(ctx) {
				s := next()
				if err = t.round(ctx, s); err != nil {
					err = fmt.Errorf("%s: %w", s.name, err)
				}
			}
			if err == nil && t.Splits {
				err = t.checkSplits(ctx, before.Tablets)
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	if t.rounds > 0 && t.verdict.MultiChunk == 0 {
		return errors.New("torture: no object with several chunks was acknowledged")
	}
	return ctx.Err()
}

// checkSplits returns an error unless there are more tablets than before the rounds.
func (t *trial) checkSplits(ctx context.Context, before int) error {
	now, err := t.cluster.AnyStatus(ctx, 0)
	if err != nil {
		return err
	}
	if now.Tablets <= before {
		return errors.New("torture: no tablet has split")
	}
	t.logf("%d tablets have split into %d", before, now.Tablets)
	return nil
}

func (t *trial) round(ctx context.Context, s schedule) error {
	if n := s.wrongClocks(); n > 0 {
		t.versions.AllowClockError(n, slices.Max(clockJumps))
	}
	if t.events != nil {
		t.events.SetAway(t.rounds%roundsPerCluster != 1)
	}
	return t.roundWith(ctx, s, t.newLoad(normalPause, false), func() error { return perform(ctx, t.cluster, s) })
}

// roundWith runs a load while inject performs the schedule, and checks it once the cluster has healed.
func (t *trial) roundWith(ctx context.Context, s schedule, l *load.Load, inject func() error) error {
	t.cluster.Logf("begin %s", s.name)
	if err := t.under(ctx, l, t.cluster.Gateways(), inject); err != nil {
		return err
	}
	v, ended := l.Verdict(), time.Now()
	if err := t.cluster.WaitHealed(ctx); err != nil {
		return err
	}
	if err := t.waitWritable(ctx, t.cluster.Gateways()); err != nil {
		return err
	}
	healed := time.Since(ended)
	t.versions.EndClockError()
	if err := t.check(ctx, l); err != nil {
		return err
	}
	if err := checkEnough(v, s.length); err != nil {
		return err
	}
	t.rounds++
	t.logf("round %d, %s: %d acked, %d reads, %d listings, %d failed, healed after %s",
		t.rounds, s.name, v.Acked, v.Reads, v.Lists, v.Failed, healed.Round(100*time.Millisecond))
	return nil
}

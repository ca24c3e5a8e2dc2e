package torture

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"catena/chain/transport/retry"
	"catena/cmd/internal/manage/adminapi"
)

// This file compares the status of a coded cluster with what the scenario has done to it.

// shardTruth is what a scenario knows without asking the cluster.
type shardTruth struct {
	// gone has the ids of the stores whose disks are gone. A store is added once a status has shown its loss.
	gone []string
	// missing is the number of those disks that have no replacement yet.
	missing int
	// codedBytes is the size of the coded objects that exist throughout.
	codedBytes int64
}

// check returns an error if a status claims more health than the truth allows. It may claim less, as after a restart.
func (t *shardTruth) check(st *adminapi.Status) error {
	c := st.Coding
	for _, s := range st.Stores {
		switch {
		case !s.Serves():
		case slices.Contains(t.gone, s.ID):
			return fmt.Errorf("%w: it shows the lost store %s as working", errStatus, s.ID)
		case (c.Degraded == 0 || c.Margin >= int(shardCode.M)) && s.Space != nil && s.Space.ChunkBytes < t.shardBytes():
			return fmt.Errorf("%w: it shows all groups as complete, but store %s has %d of %d bytes", errStatus, s.ID, s.Space.ChunkBytes, t.shardBytes())
		}
	}
	switch {
	case t.missing == 0:
	case c.Degraded < c.Groups || c.Margin > t.margin() || !slices.Contains(c.Unwritable, shardCode) || t.margin() < 0 && c.Unreadable < c.Groups:
		return fmt.Errorf("%w: %d disks are missing, but it has %+v", errStatus, t.missing, *c)
	case c.Uncounted == 0 && c.BytesBelow < t.codedBytes:
		return fmt.Errorf("%w: it counts %d bytes that lack shards, but there are at least %d", errStatus, c.BytesBelow, t.codedBytes)
	}
	return nil
}

// shardBytes returns the least size of the shards on a complete store.
func (t *shardTruth) shardBytes() int64 { return t.codedBytes / int64(shardCode.K) }

func (t *shardTruth) margin() int { return int(shardCode.M) - t.missing }

// isShown reports whether a status has exactly the truth's losses.
func (t *shardTruth) isShown(st *adminapi.Status) bool {
	serving := 0
	for _, s := range st.Stores {
		if s.Serves() {
			serving++
		}
	}
	c := st.Coding
	return serving == shardCode.Width()-t.missing && c.Groups > 0 && c.Margin == t.margin() && (c.Uncounted == 0 && c.Unreadable == 0 || c.Margin < 0)
}

// isComplete reports whether a status shows all shards, copies and voters.
func isComplete(st *adminapi.Status) bool {
	return new(shardTruth).isShown(st) && st.Below == 0 && st.VotersReady == 2*int(shardCode.M)+1
}

var errNoLeader = errors.New("the status has no leader, or no code")

// observe returns a status that agrees with the truth.
func (l *shardLoss) observe(ctx context.Context) (st adminapi.Status, err error) {
	err = l.cluster.Poll(ctx, "a node reports the status", probePatience, func(ctx context.Context) (err error) {
		if st, err = adminapi.OpStatus.Call(ctx, l.gateway.Admin(), nil); err == nil && (st.Leader == "" || st.Coding == nil) {
			return errNoLeader
		}
		return err
	})
	if err != nil {
		return st, err
	}
	l.statuses++
	return st, l.truth.check(&st)
}

// observeUntil observes the cluster until it has reached a goal.
func (l *shardLoss) observeUntil(ctx context.Context, what string, within time.Duration, reached goal) error {
	for began := time.Now(); time.Since(began) < within; retry.Pause(ctx, observeEvery) {
		if st, err := l.observe(ctx); err != nil || reached(&st) {
			return err
		}
	}
	return fmt.Errorf("torture: the status does not show %s after %s", what, within)
}

// observeDuring observes the cluster while f runs.
func (l *shardLoss) observeDuring(ctx context.Context, f func() error) error {
	result := make(chan error, 1)
	go func() { result <- f() }()
	for {
		if _, err := l.observe(ctx); err != nil {
			return errors.Join(err, <-result)
		}
		select {
		case err := <-result:
			return err
		case <-time.After(observeEvery):
		}
	}
}

func (l *shardLoss) awaitComplete(ctx context.Context) error {
	return l.observeUntil(ctx, "a complete cluster", changeWithin, isComplete)
}

// awaitLoss waits until the status shows that more disks are gone. All later ones must agree.
func (l *shardLoss) awaitLoss(ctx context.Context, disks ...hostDisk) error {
	next, began := l.truth, time.Now()
	for _, d := range disks {
		next.gone, next.missing = append(next.gone, d.Store.String()), next.missing+1
	}
	if err := l.observeUntil(ctx, "the loss", probePatience, next.isShown); err != nil {
		return err
	}
	l.truth = next
	l.logf("  the status shows the loss after %s", time.Since(began).Round(100*time.Millisecond))
	return nil
}

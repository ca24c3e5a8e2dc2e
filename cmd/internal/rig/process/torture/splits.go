package torture

import (
	"context"
	"errors"
	"slices"
	"time"

	"catena/chain"
	"catena/cmd/internal/manage/adminapi"
)

const (
	// splitWithin is how long a round waits for a split or a move. A store scans its rows at least once in that time.
	splitWithin = 45 * time.Second
	// preferFor is how long a round waits only for the less-tested event, split or move.
	preferFor = 10 * time.Second
	// splitDuration is about how long a split takes.
	splitDuration = 400 * time.Millisecond
)

// errNoSplit is returned by a run with Config.Splits that has missed its aim.
var errNoSplit = errors.New("torture: the faults did not hit both a split and a move of a tablet")

// stores returns the number of directories of a single process. The children of splits need spare ones to move to.
func (c *Config) stores() int {
	if c.Splits {
		return max(5, c.Code.Width())
	}
	return max(3, c.Code.Width())
}

// awaitSplitOrMove blocks until a tablet is splitting or moving. Both become rare as tablets multiply, so the run ends with the first
// round that sees neither.
func (r *run) awaitSplitOrMove(ctx context.Context) {
	splits, began := r.splitsBegun(ctx), time.Now()
	for ; ctx.Err() == nil && time.Since(began) < splitWithin; time.Sleep(20 * time.Millisecond) {
		before := splits
		wantsMove, takesAny := r.res.Moves < r.res.Splits, time.Since(began) > preferFor
		if splits = r.splitsBegun(ctx); splits > before && (!wantsMove || takesAny) {
			r.res.Splits++
			time.Sleep(time.Duration(r.rng.Int64N(int64(splitDuration))))
			return
		}
		if (wantsMove || takesAny) && r.isMovingTablet(ctx) {
			r.res.Moves++
			return
		}
	}
	r.Until = time.Now()
}

func (r *run) splitsBegun(ctx context.Context) float64 {
	n, _ := r.srv.Metric(ctx, `catena_master_changes_total{kind="begin_split"}`) // it is missing before the first
	return n
}

func (r *run) isMovingTablet(ctx context.Context) bool {
	plan, err := adminapi.OpPlan.Call(ctx, r.srv.AdminClient(), adminapi.PlanRequest{})
	return err == nil && slices.ContainsFunc(plan.Moves, func(m adminapi.Move) bool {
		return m.Running && m.From != "" && m.Kind == chain.KindIndex.String()
	})
}

package torture

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"catena/chain"
	"catena/chain/tablet"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/load"
)

// This file implements Config.Repairs.

// roundsPerRepair is the number of faults that hit the refill of one store.
const roundsPerRepair = 4

// errNoRepair is returned by a run with Config.Repairs that has missed its aim.
var errNoRepair = errors.New("torture: the faults did not hit both the copy of a tablet and that of chunks")

// fillTablets stores inline objects, so that a tablet's copy under the cap outlasts a round. Only fsck checks them.
func (r *run) fillTablets(ctx context.Context) error {
	const buckets, objects = 3, 50
	body := make([]byte, tablet.MaxInline)
	for b := range buckets {
		bucket := fmt.Sprint("rows", b)
		if err := r.sdk.MakeBucket(ctx, bucket); err != nil {
			return err
		}
		for i := range objects {
			if _, err := r.gateway().Write(ctx, load.Write{Path: fmt.Sprint(bucket, "/", i), Body: body}); err != nil {
				return err
			}
		}
	}
	return nil
}

// continueRepair changes the share and the cap. In the first round of a repair, it also empties the next store.
func (r *run) continueRepair(ctx context.Context) error {
	begins := r.res.Rounds%roundsPerRepair == 1 // the first round only writes
	if begins {
		if err := r.endRepair(ctx); err != nil {
			return err
		}
	}
	err := r.command(ctx, "repair", "set", "--share", fmt.Sprint(1+r.rng.IntN(100)), "--cap", fmt.Sprint(1+r.rng.IntN(2), "MiB"))
	if err != nil || !begins {
		return err
	}
	r.srv.Kill()
	if err := os.RemoveAll(filepath.Join(r.dirs[r.res.Rounds/roundsPerRepair%len(r.dirs)], "store")); err != nil {
		return err
	}
	return r.start(ctx)
}

// endRepair lifts the cap, and checks all copies once they are complete.
func (r *run) endRepair(ctx context.Context) error {
	if err := r.command(ctx, "repair", "set", "--cap", "none"); err != nil {
		return err
	}
	if err := r.waitReplicated(ctx); err != nil {
		return err
	}
	return r.command(ctx, "fsck", "--full-speed")
}

// awaitCopy waits for the planned copies to begin, and counts the kinds that run.
func (r *run) awaitCopy(ctx context.Context) {
	for began := time.Now(); time.Since(began) < preferFor; time.Sleep(20 * time.Millisecond) {
		plan, err := adminapi.OpPlan.Call(ctx, r.srv.AdminClient(), adminapi.PlanRequest{})
		if err != nil || len(plan.Moves) == 0 {
			return
		}
		isTablet := func(m adminapi.Move) bool { return m.Running && m.Kind == chain.KindIndex.String() }
		hitsTablet := slices.ContainsFunc(plan.Moves, isTablet)
		hitsChunks := slices.ContainsFunc(plan.Moves, func(m adminapi.Move) bool { return m.Running && !isTablet(m) })
		if hitsTablet {
			r.res.TabletCopies++
		}
		if hitsChunks {
			r.res.ChunkCopies++
		}
		if hitsTablet || hitsChunks {
			return
		}
	}
}

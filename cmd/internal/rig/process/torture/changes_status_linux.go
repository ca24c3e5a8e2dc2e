package torture

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"catena/chain"
	"catena/chain/transport/retry"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/load"
	"catena/cmd/internal/rig/process/harness"
	"catena/cmd/internal/rig/replicas"
)

// This file checks the status against the contents of stopped stores.

// errStatus is wrapped by the errors for a status that the cluster contradicts.
var errStatus = errors.New("torture: the status is wrong")

// reportsWithin is how long the masters may take to learn the size of a store that no longer changes.
const reportsWithin = 3 * time.Second

// audit restarts the cluster, and checks its last status against the contents of the stores. If atRest is set, no copy runs, so the
// numbers must be equal, and the running nodes must have listed the same chunks.
func (c *change) audit(ctx context.Context, atRest bool) (harness.Audit, error) {
	if atRest {
		retry.Pause(ctx, reportsWithin)
	}
	a, err := c.cluster.Audit(ctx, c.lost)
	if err != nil {
		return a, err
	}
	st, n := &a.Status, a.Census
	c.logf("  audit: the status has %d chunks with %d bytes below the factor; the stores have %d with %d, of which joiners lack %d with %d",
		st.ChunksBelow, st.BytesBelow, n.Below.Chunks, n.Below.Bytes, n.Uncopied.Chunks, n.Uncopied.Bytes)
	if !c.hadLoad {
		n.Partial = replicas.Amount{} // no write has failed, so a member that lacks a chunk is incomplete
	}
	if err := checkCounts(st, n); err != nil || !atRest {
		return a, err
	}
	return a, errors.Join(checkStoreCounts(st, n), a.Live.CheckEqual(a.Stopped))
}

// checkCounts returns an error unless the status counts between what joiners still lack and what the members lack. The joiners have
// continued since the status. Chunks of failed writes need not count.
func checkCounts(st *adminapi.Status, n replicas.Census) error {
	least := replicas.Amount{Chunks: n.Uncopied.Chunks - n.Partial.Chunks, Bytes: n.Uncopied.Bytes - n.Partial.Bytes}
	return checkBelow(st, replicas.Range{Min: least, Max: n.Below})
}

func checkStoreCounts(st *adminapi.Status, n replicas.Census) error {
	for _, s := range st.Stores {
		id, err := chain.ParseID128(s.ID)
		if err != nil {
			return err
		}
		if s.Serves() && s.Space != nil && int64(s.Space.Chunks) != n.Stores[id].Chunks {
			return fmt.Errorf("%w: it counts %d chunks on store %s, which has %d", errStatus, s.Space.Chunks, s.ID, n.Stores[id].Chunks)
		}
	}
	return nil
}

// auditRepair audits the status while a host is lost, during the repair, and as soon as the status claims full redundancy.
func (c *change) auditRepair(ctx context.Context) error {
	c.logf("%s (%s):", c.name, c.victim.Name)
	if err := c.capRepairs(ctx, c.Data/64); err != nil {
		return err
	}
	if err := c.loseHost(ctx); err != nil {
		return err
	}
	lost, err := c.audit(ctx, true)
	if err != nil {
		return err
	}
	if lost.Census.Below.Chunks == 0 {
		return fmt.Errorf("%w: the lost host had no chunk", harness.ErrNotFired)
	}
	c.figures["chunks_below"], c.figures["bytes_below"] = lost.Census.Below.Chunks, lost.Census.Below.Bytes
	if err := c.cluster.Poll(ctx, "the lost host is to be removed", probePatience, c.removeVictim); err != nil {
		return err
	}
	for _, isDue := range []goal{
		func(st *adminapi.Status) bool { return st.ChunksBelow < lost.Status.ChunksBelow },
		func(st *adminapi.Status) bool { return st.Below == 0 },
	} {
		if err := c.observeUntil(ctx, isDue); err != nil {
			return err
		}
		if _, err := c.audit(ctx, false); err != nil {
			return err
		}
	}
	return c.waitSpread(ctx)
}

// auditRepairUnderLoad fails a disk, and then audits the status each time the missing bytes drop by a third.
// The users pause only for the audits, so the joiners have received new chunks beside the old ones.
func (c *change) auditRepairUnderLoad(ctx context.Context) error {
	c.logf("%s (%s):", c.name, c.victim.Name)
	if err := c.capRepairs(ctx, c.Data/64); err != nil {
		return err
	}
	c.hadLoad = true
	return c.withUsers(ctx, []load.Gateway{c.gateway.Gateway()}, steadyBody, func(u *users) error {
		retry.Pause(ctx, restPeriod)
		if _, err := c.failDisk(ctx); err != nil {
			return err
		}
		sawJoiner := false
		for limit := int64(math.MaxInt64); limit > 0; {
			if err := c.observeUntil(ctx, func(st *adminapi.Status) bool { return st.Uncounted == 0 && st.BytesBelow <= limit }); err != nil {
				return err
			}
			u.stop()
			a, err := c.audit(ctx, false)
			if err != nil {
				return err
			}
			u.start(ctx)
			limit = a.Status.BytesBelow * 2 / 3
			sawJoiner = sawJoiner || a.Census.Uncopied != a.Census.Below
		}
		if !sawJoiner {
			return fmt.Errorf("%w: no audit found a chunk on a joiner", harness.ErrNotFired)
		}
		return nil
	})
}

func (c *change) observeUntil(ctx context.Context, reached goal) error {
	for began := time.Now(); time.Since(began) < changeWithin; {
		if st, _, err := c.observe(ctx); err != nil || reached(&st) {
			return err
		}
	}
	return fmt.Errorf("torture: the repair has not ended after %s", changeWithin)
}

package torture

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"catena/chain/transport/retry"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/load"
	"catena/cmd/internal/rig/process/harness"
)

// This file follows the repair of a coded cluster. It either interrupts the repair, or measures it.

// killsPerStage is the number of kills that are planned for the rebuild, and for the conversions.
const killsPerStage = 3

// killPlan has the fractions of a stage after which a process is killed, in ascending order. Unlike times, they suit any machine.
type killPlan struct {
	at   []float64
	done int
}

// newKillPlan returns a plan whose first kill is due early, so that even a short stage gets one.
func newKillPlan(rng *rand.Rand) *killPlan {
	p := &killPlan{at: []float64{rng.Float64() / 10}}
	for len(p.at) < killsPerStage {
		p.at = append(p.at, rng.Float64())
	}
	slices.Sort(p.at)
	return p
}

// isDue reports whether a running stage has passed the next fraction, and counts the kill.
func (p *killPlan) isDue(progress float64) bool {
	if p.done == len(p.at) || progress <= p.at[p.done] {
		return false
	}
	p.done++
	return true
}

// aimEvery is the pause between two looks at the progress of a repair.
const aimEvery = 30 * time.Millisecond

// repairWithKills replaces the lost disks, and kills processes until all shards are rebuilt and the given objects are converted.
func (l *shardLoss) repairWithKills(ctx context.Context, replicated []load.Object) error {
	if err := l.capRepairs(ctx, l.Data/8); err != nil {
		return err
	}
	if err := l.replace(ctx, l.lost...); err != nil {
		return err
	}
	rebuild, conversion, total := newKillPlan(l.rng), newKillPlan(l.rng), len(replicated)
	for began := time.Now(); time.Since(began) < changeWithin; retry.Pause(ctx, aimEvery) {
		st, err := l.observe(ctx)
		if err != nil {
			return err
		}
		if left, err := l.coded.update(ctx, l.gateway.Admin(), replicated); err == nil { // a tablet may still be recovering from a kill
			replicated = left
		}
		// The copies of replicated objects may still be missing. They end sooner without the users.
		if len(replicated) == 0 && l.truth.isShown(&st) && st.Unwritable == 0 {
			return l.reportKills(rebuild.done, conversion.done, time.Since(began))
		}
		if st.Coding.Rebuilding > 0 && rebuild.isDue(float64(l.restoredBytes(&st))/float64(l.truth.shardBytes()*int64(len(l.lost)))) ||
			len(replicated) > 0 && conversion.isDue(1-float64(len(replicated))/float64(total)) {
			if err := l.killOne(ctx); err != nil {
				return err
			}
		}
	}
	return fmt.Errorf("torture: the repair has not ended after %s; %d objects are not converted", changeWithin, len(replicated))
}

// restoredBytes returns the size of the chunks on the stores that the cluster did not have at first.
func (l *shardLoss) restoredBytes(st *adminapi.Status) (n int64) {
	for _, s := range st.Stores {
		if s.Space != nil && !slices.ContainsFunc(l.disks, func(d hostDisk) bool { return d.Store.String() == s.ID }) {
			n += s.Space.ChunkBytes
		}
	}
	return n
}

// killOne kills a random process, and starts it again.
func (l *shardLoss) killOne(ctx context.Context) error {
	n, killed := l.cluster.Nodes[l.rng.IntN(len(l.cluster.Nodes))], time.Now()
	if err := n.Kill(); err != nil {
		return err
	}
	err := restart(ctx, n)
	l.downtimes = append(l.downtimes, downtime{killed, time.Now()})
	return err
}

func (l *shardLoss) reportKills(inRebuild, inConversion int, took time.Duration) error {
	l.figures["kills_in_rebuild"], l.figures["kills_in_conversion"] = inRebuild, inConversion
	l.logf("  repaired after %s, with %d kills during the rebuild and %d during the conversions", took.Round(time.Second), inRebuild, inConversion)
	if min(inRebuild, inConversion) == 0 {
		return fmt.Errorf("%w: a stage of the repair was too short for a kill: raise -data", harness.ErrNotFired)
	}
	return nil
}

// measureRepairs repairs one store without clients, whose reads would count as those of the repair. Then it repairs one under load.
func (l *shardLoss) measureRepairs(ctx context.Context) error {
	if err := l.measureIdleRepair(ctx); err != nil {
		return err
	}
	return l.underLoad(ctx, func(*users) error {
		retry.Pause(ctx, restPeriod)
		_, err := l.repairOne(ctx, 1, "under_load")
		return err
	})
}

// maxExtraReads is what a repair may read beside K bytes for each that it restores, such as rows and messages.
const maxExtraReads = 0.1

func (l *shardLoss) measureIdleRepair(ctx context.Context) error {
	r, err := l.repairOne(ctx, 0, "idle")
	if err != nil {
		return err
	}
	ratio, goal := float64(r.read)/float64(r.restored), float64(shardCode.K)*(1+maxExtraReads)
	l.figures["read_per_restored"] = ratio
	l.logf("  the process has read %.2f bytes for each that it has restored", ratio)
	if ratio > goal {
		return fmt.Errorf("torture: the repair has read %.2f bytes for each that it has restored, the limit is %.1f", ratio, goal)
	}
	return nil
}

// storeRepair describes the repair of one store, from the moment at which its replacement is in use.
type storeRepair struct {
	began, ended time.Time
	// read is what the process has read meanwhile, and restored the size of the new store's chunks.
	read, restored int64
}

// repairOne loses and replaces a disk. It records the figures of the repair under a name.
func (l *shardLoss) repairOne(ctx context.Context, disk int, name string) (r storeRepair, err error) {
	if err := l.lose(ctx, disk); err != nil {
		return r, err
	}
	readBefore, err := l.gateway.BytesRead()
	if err == nil {
		err = l.replace(ctx, disk)
	}
	if err == nil {
		err = l.observeUntil(ctx, "the end of the repair", changeWithin, func(st *adminapi.Status) bool { return r.note(st, l.disks[disk].Store.String()) })
	}
	if err != nil {
		return r, err
	}
	if r.read, err = l.gateway.BytesRead(); err != nil {
		return r, err
	}
	r.read -= readBefore
	l.reportRepair(&r, name)
	return r, l.awaitComplete(ctx)
}

// note records a status, and reports whether the successor of a store has all its shards.
func (r *storeRepair) note(st *adminapi.Status, lost string) bool {
	i := slices.IndexFunc(st.Stores, func(s adminapi.Store) bool { return s.Replaces == lost && s.Space != nil })
	if i < 0 {
		return false
	}
	if r.ended, r.restored = time.Now(), st.Stores[i].Space.ChunkBytes; r.began.IsZero() {
		r.began = r.ended
	}
	return st.Coding.Degraded == 0
}

func (l *shardLoss) reportRepair(r *storeRepair, name string) {
	took := r.ended.Sub(r.began)
	l.figures[name] = figures{"restored_bytes": r.restored, "duration_ms": took.Milliseconds()}
	l.logf("  %s: %d MiB restored in %s", name, r.restored>>20, took.Round(100*time.Millisecond))
}

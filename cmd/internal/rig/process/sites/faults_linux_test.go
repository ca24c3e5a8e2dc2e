package sites

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/rig/process/loopfs"
)

// fault harms a trial for a while, fails the test if that had no effect, and ends the harm.
type fault struct {
	name   string
	inject func()
}

func (x *trial) faults() []fault {
	oneSource := func() machine { return x.sources[x.rng.IntN(len(x.sources))] }
	all := []fault{
		{name: "kill a source", inject: func() { x.kill(oneSource()) }},
		{name: "kill the target", inject: func() { x.kill(x.target) }},
		{name: "cut the power of the source", inject: func() { x.cutPower(x.sources...) }},
		{name: "cut the link", inject: func() { x.harmLink(linkIsCut, x.pause) }},
		{name: "lose replies", inject: func() { x.harmLink(linkLosesReplies, x.pause) }},
		{name: "throttle", inject: func() { x.harmLink(linkThrottles, x.pause) }},
		{name: "fill the target", inject: x.fillTarget},
		{name: "throttle, and cut the power of a source", inject: func() { x.harmLink(linkThrottles, func() { x.cutPower(oneSource()) }) }},
	}
	if len(x.sources) > 1 {
		all = append(all, fault{name: "go on without each source", inject: x.missEachSource})
	}
	if x.catena == nil { // the claims about another store rely on its own durability, which is not under test
		return all
	}
	return append(all,
		fault{name: "cut the power of the target", inject: func() { x.cutPower(x.target) }},
		fault{name: "cut the power of both", inject: func() { x.cutPower(append([]machine{x.target}, x.sources...)...) }})
}

func (x *trial) pause() { time.Sleep(time.Duration(x.rng.Int64N(int64(8 * time.Second)))) }

func (x *trial) kill(m machine) {
	m.Kill()
	x.restart(m)
}

// missEachSource makes the other gateways take over the rows, the comparisons and the catalog.
func (x *trial) missEachSource() {
	for i, m := range x.sources {
		x.hosts[i].run("status --wait 3m")
		m.Kill()
		x.pause()
		x.awaitClaim()
		x.restart(m)
	}
}

// cutPower kills first, because a sync during loopfs.FS.PowerCut may lie. What was not synced is lost all the same.
func (x *trial) cutPower(machines ...machine) {
	for _, m := range machines {
		m.Kill()
		require.NoError(x.t, m.disk.PowerCut())
	}
	for _, m := range machines {
		require.NoError(x.t, m.disk.Unmount(x.t.Context()))
		require.NoError(x.t, m.disk.Remount(x.t.Context()))
	}
	x.restart(machines...)
}

func (x *trial) restart(machines ...machine) {
	x.pause()
	for _, m := range machines {
		m.relaunch()
	}
	for _, m := range machines {
		m.awaitReady()
	}
}

// grows returns a check that passes once the counter has grown by a few.
func grows(counter *atomic.Int64) func(context.Context) error {
	goal := counter.Load() + 5
	return func(context.Context) error { return expect(counter.Load() >= goal, counter.Load()) }
}

func (x *trial) harmLink(condition int32, meanwhile func()) {
	x.link.condition.Store(condition)
	x.await("the link fails requests", grows(&x.link.harmed))
	meanwhile()
	x.link.condition.Store(linkWorks)
}

func (x *trial) fillTarget() {
	ballast, err := x.target.disk.Exhaust()
	require.NoError(x.t, err)
	defer ballast.Close()
	refuses := grows(&x.link.full)
	x.await("the target answers with 507", func(ctx context.Context) error {
		require.NoError(x.t, loopfs.TakeFreeBlocks(ballast)) // what the target frees would give it room again
		return refuses(ctx)
	})
	x.pause()
}

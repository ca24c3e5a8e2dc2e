package torture

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"catena/chain"
	"catena/chain/transport/retry"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/process/harness"
)

// The goal is that a host that was down for rebootPeriod is whole again within wholeWithin of its start.
const rebootPeriod, wholeWithin = 8 * time.Second, 10 * time.Second

// measureReboot kills a host under a light load, and measures the stages of its return.
func (c *change) measureReboot(ctx context.Context) error {
	return c.withLightLoad(ctx, func(*users) error {
		if err := c.victim.Kill(); err != nil {
			return err
		}
		retry.Pause(ctx, rebootPeriod)
		if st, _, err := c.observe(ctx); err != nil {
			return err
		} else if st.Below == 0 {
			return fmt.Errorf("%w: no chain misses %s", harness.ErrNotFired, c.victim.Name)
		}
		c.began = time.Now()
		if err := c.victim.Start(); err != nil {
			return err
		}
		if err := c.followReturn(ctx); err != nil {
			return err
		}
		took := time.Since(c.began)
		c.logf("%s (%s): whole %.1f s after its start; goal at most %s: %s",
			c.name, c.victim.Name, took.Seconds(), wholeWithin, c.figures.judge("reboot", took <= wholeWithin))
		return nil
	})
}

// followReturn records when the victim reaches each stage, until no chain is below its factor.
func (c *change) followReturn(ctx context.Context) error {
	note := func(stage string, isReached bool) {
		if key := stage + "_after_s"; isReached && c.figures[key] == nil {
			c.figures[key] = time.Since(c.began).Round(100 * time.Millisecond).Seconds()
			c.logf("  %v s: %s", c.figures[key], stage)
		}
	}
	for time.Since(c.began) < changeWithin {
		st, m, err := c.observe(ctx)
		if err != nil {
			return err
		}
		lacking := map[chain.Kind]bool{}
		for _, cfg := range m.Chains {
			lacking[cfg.Kind] = lacking[cfg.Kind] || len(cfg.Settled) < int(cfg.Factor)
		}
		isAlive := !slices.ContainsFunc(st.Stores, func(s adminapi.Store) bool { return !s.Alive })
		note("stores_alive", isAlive)
		note("first_joiner", hasJoiner(m))
		note("tablets_complete", !lacking[chain.KindIndex])
		note("data_chains_complete", !lacking[chain.KindData])
		if isAlive && st.Below == 0 {
			note("whole", true)
			return nil
		}
	}
	return fmt.Errorf("torture: %s is not whole after %s", c.victim.Name, changeWithin)
}

// returnLate keeps a host down in maintenance, ends that, and starts the host once its replacement has begun.
func (c *change) returnLate(ctx context.Context) (goal, error) {
	const replaceAfter = 10 * time.Second
	run := func(args ...string) func() error {
		return func() error { _, err := c.gateway.Run(ctx, args...); return err }
	}
	isCopying := func(ctx context.Context) (bool, error) {
		plan, err := adminapi.OpPlan.Call(ctx, c.gateway.Admin(), adminapi.PlanRequest{})
		return slices.ContainsFunc(plan.Moves, func(m adminapi.Move) bool { return m.Running }), err
	}
	stayDown := func() error {
		retry.Pause(ctx, 2*replaceAfter)
		copying, err := isCopying(ctx)
		if copying {
			return fmt.Errorf("torture: %s is being replaced during its maintenance", c.victim.Name)
		}
		return err
	}
	awaitReplacement := func() error {
		return c.cluster.Poll(ctx, "the replacement has begun", probePatience, func(ctx context.Context) error {
			if copying, err := isCopying(ctx); copying || err != nil {
				return err
			}
			return errors.New("no copy runs")
		})
	}
	for _, step := range []func() error{
		run("repair", "set", "--cap", "1MiB", "--replace-after", replaceAfter.String()),
		run("node", "maintain", c.victim.Name, "--for", "1h"), c.victim.Kill, stayDown,
		run("node", "maintain", c.victim.Name, "--end"), awaitReplacement, c.victim.Start,
		func() error { retry.Pause(ctx, wholeWithin); return nil },
		run("repair", "set", "--share", "80", "--cap", "none", "--replace-after", "default"),
	} {
		if err := step(); err != nil {
			return nil, err
		}
	}
	return func(st *adminapi.Status) bool { return replicasOn(st, onHost(c.victim)) > 0 }, nil
}

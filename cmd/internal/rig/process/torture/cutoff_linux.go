package torture

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"catena/chain/transport/retry"
	"catena/cmd/internal/rig/process/harness"
	"catena/s3api/objects"
)

// restartAfterCut is the time from the cut to the restart. The masters have not noticed the cut by then.
const restartAfterCut = 300 * time.Millisecond

// runCutOff cuts one follower of three hosts off, and restarts the other. It measures the pause of writers, and how long the
// host that is cut off takes to refuse a request.
func runCutOff(ctx context.Context, cfg Config, rounds int) (Result, error) {
	t := newTrial(cfg)
	t.args = nil // with a short day, the expiry workers would poll during the measurement
	var pauses, refusals []int64
	err := t.withCluster(ctx, hosts(3, harness.RoleServer, 1), func() error {
		if err := t.cluster.MakeBuckets(ctx); err != nil {
			return err
		}
		if err := t.cluster.Grow(ctx); err != nil {
			return err
		}
		for t.rounds < rounds && t.hasTime(ctx) {
			pause, refusal, err := t.cutAndRestart(ctx)
			if err != nil {
				return err
			}
			t.rounds++
			t.logf("round %d: writers paused for %d ms; the host that was cut off answered after %d ms", t.rounds, pause, refusal)
			pauses, refusals = append(pauses, pause), append(refusals, refusal)
		}
		return nil
	})
	return t.result(map[string]any{"pause_ms": pauses, "refusal_ms": refusals}), err
}

// cutAndRestart runs one round under load, and returns both times in milliseconds from the cut.
func (t *trial) cutAndRestart(ctx context.Context) (pause, refusal int64, err error) {
	c := t.cluster
	leader, err := c.Leader(ctx)
	if err != nil {
		return 0, 0, err
	}
	followers := slices.DeleteFunc(slices.Clone(c.Nodes), func(n *harness.Node) bool { return n == leader })
	cutOff, restarted := followers[t.rounds%2], followers[1-t.rounds%2]
	p := probe{leader.Gateway(), probeValue(t.rounds)}
	for _, bucket := range c.Buckets {
		if err := p.prepare(ctx, bucket); err != nil {
			return 0, 0, err
		}
	}
	l := t.newLoad(lightPause, false)
	err = t.under(ctx, l, c.Gateways(), func() error {
		retry.Pause(ctx, between(t.rng, time.Second, 2*time.Second)) // faults must not be in step with heartbeats and leases
		if err := c.Partition(ctx, harness.Cut{Side: []*harness.Node{cutOff}, In: true, Out: true}); err != nil {
			return err
		}
		begin := time.Now()
		var refused error
		var asked sync.WaitGroup
		defer asked.Wait()
		asked.Go(func() {
			refused = cutOff.Gateway().Put(ctx, c.Buckets[0]+"/probe/refused", p.value)
			refusal = time.Since(begin).Milliseconds()
		})
		retry.Pause(ctx, restartAfterCut)
		if err := restarted.Kill(); err != nil {
			return err
		}
		if err := restarted.Start(); err != nil {
			return err
		}
		got, err := p.measure(ctx, begin, map[string][]string{"": c.Buckets})
		if err != nil {
			return err
		}
		pause = got[""][opPut]
		asked.Wait()
		if err := checkCutOff(ctx, cutOff, refused); err != nil {
			return err
		}
		if _, err := c.Reconnect(ctx); err != nil {
			return err
		}
		return c.WaitSettled(ctx)
	})
	if err != nil {
		return 0, 0, err
	}
	return pause, refusal, t.check(ctx, l)
}

// checkCutOff returns an error unless a host that is cut off has refused a write, is not ready, and begins its status with the cause.
func checkCutOff(ctx context.Context, n *harness.Node, refused error) error {
	if kind := objects.KindOf(refused); kind != objects.KindUnavailable && kind != objects.KindUnknown {
		return fmt.Errorf("torture: a write through %s, which is cut off, has returned: %v", n.Name, refused)
	}
	if out, err := n.Run(ctx, "healthcheck"); err == nil {
		return fmt.Errorf("torture: %s is cut off, but ready: %s", n.Name, out)
	}
	if out, err := n.Run(ctx, "status", "--chains"); !strings.Contains(strings.SplitN(out, "\n", 2)[0], "cut off") {
		return fmt.Errorf("torture: the status of %s does not begin with its cut: %v\n%s", n.Name, err, out)
	}
	return nil
}

package torture

import (
	"context"
	"slices"
	"time"

	"catena/chain/transport/retry"
	"catena/cmd/internal/rig/process/harness"
)

// separateRoles is a cluster in which the masters can stop alone.
var separateRoles = slices.Concat(hosts(3, harness.RoleMaster, 1), hosts(4, harness.RoleObjectd, 1), hosts(2, harness.RoleS3API, 0))

// healAfterMajority bounds the time from the start of a majority of the masters until the chains of a
// dead node accept writes. New masters wait 10 s for a store that they have not heard from.
const healAfterMajority = 30 * time.Second

// outage is a run in which all masters stop.
type outage struct {
	*trial
	masters []*harness.Node
	// seconds has the measured times.
	seconds map[string]any
}

// runMastersDown stops all masters, loses a store meanwhile, and finally moves all hosts to new addresses.
func runMastersDown(ctx context.Context, cfg Config, _ int) (Result, error) {
	o := &outage{trial: newTrial(cfg), seconds: map[string]any{"masters_down_s": cfg.Length.Seconds()}}
	err := o.withCluster(ctx, separateRoles, func() error {
		o.masters = o.cluster.WithCommand(harness.RoleMaster)
		for _, step := range []func(context.Context) error{o.grow, o.serveWithoutMasters, o.loseStore, o.moveAll} {
			if err := step(ctx); err != nil {
				return err
			}
		}
		o.rounds++
		return nil
	})
	return o.result(o.seconds), err
}

func (o *outage) note(figure, what string, begin time.Time) {
	took := time.Since(begin).Round(10 * time.Millisecond)
	o.seconds[figure] = took.Seconds()
	o.logf("%s after %s", what, took)
}

func each(nodes []*harness.Node, f func(*harness.Node) error) error {
	for _, n := range nodes {
		if err := f(n); err != nil {
			return err
		}
	}
	return nil
}

// serveWithoutMasters stops the masters under load, and restarts a gateway after half of the time. No
// request may fail.
func (o *outage) serveWithoutMasters(ctx context.Context) error {
	l, gateways := o.newLoad(normalPause, true), o.cluster.Gateways()
	restarted := o.cluster.WithCommand(harness.RoleS3API)[1]
	half := func() error { retry.Pause(ctx, o.Length/2); return nil }
	err := o.under(ctx, l, gateways[:1], func() error {
		err := o.under(ctx, l, gateways[1:], func() error {
			retry.Pause(ctx, 2*time.Second)
			if err := each(o.masters, (*harness.Node).Stop); err != nil {
				return err
			}
			return half()
		})
		if err != nil {
			return err
		}
		if err := o.restart(ctx, restarted); err != nil {
			return err
		}
		return o.under(ctx, l, gateways[1:], half)
	})
	if err != nil {
		return err
	}
	o.logf("%d writes and %d reads in %s without masters", l.Verdict().Acked, l.Verdict().Reads, o.Length)
	return checkNoFailure(l.Verdict(), o.Length)
}

func (o *outage) restart(ctx context.Context, gateway *harness.Node) error {
	if err := gateway.Stop(); err != nil {
		return err
	}
	begin := time.Now()
	if err := gateway.Start(); err != nil {
		return err
	}
	if err := gateway.WaitReady(ctx); err != nil {
		return err
	}
	o.note("gateway_start_s", "a gateway is ready without masters", begin)
	return nil
}

// loseStore kills a storage node while the masters are down, and then starts two of the three.
func (o *outage) loseStore(ctx context.Context) error {
	c, l := o.cluster, o.newLoad(normalPause, false)
	victim := anyOf(o.rng, c.WithCommand(harness.RoleObjectd))
	o.rng.Shuffle(len(o.masters), func(i, j int) { o.masters[i], o.masters[j] = o.masters[j], o.masters[i] })
	err := o.under(ctx, l, c.Gateways(), func() error {
		retry.Pause(ctx, time.Second)
		if err := victim.Kill(); err != nil {
			return err
		}
		retry.Pause(ctx, 5*time.Second)
		begin := time.Now()
		if err := each(o.masters[:2], (*harness.Node).Start); err != nil {
			return err
		}
		if err := c.WaitWithout(ctx, victim, healAfterMajority); err != nil {
			return err
		}
		if err := o.waitWritable(ctx, c.Gateways()[:1]); err != nil {
			return err
		}
		o.note("heal_s", "with two masters, the chains of "+victim.Name+" accept writes", begin)
		return each([]*harness.Node{o.masters[2], victim}, (*harness.Node).Start)
	})
	if err != nil {
		return err
	}
	return o.check(ctx, l)
}

// moveAll stops all nodes and starts them with other addresses. No request may fail once they are ready.
func (o *outage) moveAll(ctx context.Context) error {
	c := o.cluster
	if err := each(c.Nodes, (*harness.Node).Stop); err != nil {
		return err
	}
	if err := c.Readdress(ctx); err != nil {
		return err
	}
	begin := time.Now()
	if err := each(c.Nodes, (*harness.Node).Start); err != nil {
		return err
	}
	if err := c.WaitHealed(ctx); err != nil {
		return err
	}
	o.note("readdress_s", "the cluster has formed with new addresses", begin)
	const length = 5 * time.Second
	l := o.newLoad(normalPause, true)
	if err := o.under(ctx, l, c.Gateways(), func() error { retry.Pause(ctx, length); return nil }); err != nil {
		return err
	}
	if err := checkNoFailure(l.Verdict(), length); err != nil {
		return err
	}
	return o.check(ctx, l)
}

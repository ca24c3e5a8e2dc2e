package torture

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"catena/chain"
	"catena/chain/transport/retry"
	"catena/cmd/internal/rig/process/harness"
)

// rollingClusters has the nodes of each scenario of a rolling restart.
var rollingClusters = map[string][]harness.Spec{"roles": separateRoles, "servers": hosts(4, harness.RoleServer, 1)}

// upgradeSuffix ends the names of the scenarios that begin with Config.OldBinary.
const upgradeSuffix = "-upgrade"

// largeBody lets some uploads of the users have several parts.
const largeBody = 6 << 20

// runRolling restarts every process in turn under load. With Config.OldBinary, each restart is an upgrade.
func runRolling(ctx context.Context, cfg Config, rounds int) (Result, error) {
	t, names := newTrial(cfg), slices.Sorted(maps.Keys(rollingClusters))
	t.Data = 0
	if t.firstBinary = cfg.OldBinary; t.firstBinary != "" {
		for i := range names {
			names[i] += upgradeSuffix
		}
	}
	return t.runScenarios(ctx, rounds, names, func(name string) (f figures, err error) {
		err = t.withCluster(ctx, rollingClusters[strings.TrimSuffix(name, upgradeSuffix)], func() error {
			if err := t.grow(ctx); err != nil {
				return err
			}
			f, err = t.restartUnderLoad(ctx, name)
			return err
		})
		return f, err
	})
}

func (t *trial) restartUnderLoad(ctx context.Context, name string) (f figures, err error) {
	// The clients of this load never retry, so they can check that no read is stale while leases change hands.
	l, gateways := t.newLoad(lightPause, true), t.cluster.Gateways()
	err = t.under(ctx, l, gateways, func() error {
		return t.withUsers(ctx, gateways, largeBody, func(u *users) (err error) {
			f, err = t.restartAll(ctx, name, u)
			return err
		})
	})
	if err != nil {
		return nil, err
	}
	return f, t.check(ctx, l)
}

// restPeriod is how long the load runs on a complete cluster between two steps.
const restPeriod = 2 * time.Second

func (t *trial) restartAll(ctx context.Context, name string, u *users) (figures, error) {
	retry.Pause(ctx, restPeriod)
	for _, n := range t.cluster.Nodes {
		if err := t.restart(ctx, n, u); err != nil {
			return nil, err
		}
	}
	before, err := t.cluster.AwaitStatus(ctx)
	if err == nil && t.firstBinary != "" {
		err = t.upgrade(ctx, before.Feature)
	}
	if err != nil {
		return nil, err
	}
	f, text := u.figures()
	f["first_feature_level"] = before.Feature
	t.logf("%s: %d processes restarted; %s", name, len(t.cluster.Nodes), text)
	return f, nil
}

// restart stops a node with SIGTERM, starts the new binary, and waits as an operator should before the next node.
func (t *trial) restart(ctx context.Context, n *harness.Node, u *users) error {
	leader, err := t.cluster.Leader(ctx)
	if err != nil {
		return err
	}
	began := time.Now()
	if err := n.Stop(); err != nil {
		return err
	}
	stopped := time.Since(began)
	n.Binary = t.Binary
	if err := n.Start(); err != nil {
		return err
	}
	if err := t.cluster.WaitHealed(ctx); err != nil {
		return err
	}
	healed := time.Since(began)
	retry.Pause(ctx, restPeriod)
	t.logf("  %s (leader %s): stopped after %s, healed after %s, slowest operation %s",
		n.Name, leader.Name, stopped.Round(time.Millisecond), healed.Round(100*time.Millisecond), slowest(u.between(began, time.Now())))
	return u.failure()
}

// upgrade raises the feature level, and checks that the cluster has the newest one.
func (t *trial) upgrade(ctx context.Context, from uint32) error {
	if from == chain.NewestFeature {
		return fmt.Errorf("torture: the old binary already has feature level %d: use an older one", from)
	}
	out, err := t.cluster.Nodes[0].Run(ctx, "upgrade")
	if err != nil {
		return err
	}
	t.logf("  %s", out)
	retry.Pause(ctx, restPeriod)
	st, err := t.cluster.AwaitStatus(ctx)
	if err == nil && st.Feature != chain.NewestFeature {
		err = fmt.Errorf("torture: the feature level is %d after the upgrade, want %d", st.Feature, chain.NewestFeature)
	}
	return err
}

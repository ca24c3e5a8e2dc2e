package torture

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"catena/chain"
	"catena/chain/transport/retry"
	"catena/cmd/internal/node/datadir"
	"catena/cmd/internal/rig/process/harness"
)

// growVictims has the index of the host that each scenario removes. The second host has a voter, and the first one founded the cluster.
var growVictims = map[string]int{"remove-first": 0, "remove-second": 1}

// growingHosts is a single process with three directories, and the hosts that join it.
var growingHosts = slices.Concat(hosts(1, harness.RoleServer, 3), hosts(1, harness.RoleServer, 2), hosts(2, harness.RoleServer, 1))

// changeWithin limits the wait for a change of the cluster.
const changeWithin = 15 * time.Minute

// runGrow lets a single process with data grow to four hosts under load, and then removes one of them.
func runGrow(ctx context.Context, cfg Config, rounds int) (Result, error) {
	t := newTrial(cfg)
	t.beginsAlone, t.diskSizes = true, diskSizesFor(cfg.Data)
	return t.runScenarios(ctx, rounds, slices.Sorted(maps.Keys(growVictims)), func(name string) (f figures, err error) {
		err = t.withCluster(ctx, growingHosts, func() error {
			if err := t.makeBuckets(ctx); err != nil {
				return err
			}
			if err := t.fill(ctx); err != nil {
				return err
			}
			l := t.newLoad(lightPause, true)
			err := t.under(ctx, l, t.cluster.Gateways(), func() (err error) {
				f, err = t.growAndShrink(ctx, name)
				return err
			})
			if err != nil {
				return err
			}
			return t.check(ctx, l)
		})
		return f, err
	})
}

// diskSizesFor returns a size with which one disk has room for all data, the load, and its spare space.
func diskSizesFor(data int64) []int64 { return []int64{2*data + 4<<30} }

func (t *trial) growAndShrink(ctx context.Context, name string) (f figures, err error) {
	c := t.cluster
	first, victim := c.Nodes[0], c.Nodes[growVictims[name]]
	retry.Pause(ctx, restPeriod)
	if err := first.Stop(); err != nil {
		return nil, err
	}
	first.Alone = false
	if err := c.Found(ctx); err != nil {
		return nil, err
	}
	// The users begin with the first host, and move to the others when that one refuses connections.
	err = t.withUsers(ctx, c.Gateways(), largeBody, func(u *users) error {
		began := time.Now()
		if err := c.Join(ctx, c.Nodes[1:]...); err != nil {
			return err
		}
		if err := t.waitSpread(ctx); err != nil {
			return err
		}
		grown := time.Now()
		if err := t.removeHost(ctx, victim); err != nil {
			return err
		}
		grow, remove := grown.Sub(began).Round(time.Second), time.Since(grown).Round(time.Second)
		var text string
		f, text = u.figures()
		f["grow_s"], f["remove_s"] = grow.Seconds(), remove.Seconds()
		t.logf("%s: four hosts after %s, %s removed and empty after %s more; %s", name, grow, victim.Name, remove, text)
		return nil
	})
	return f, err
}

// waitSpread waits until every host has replicas, each chain is on as many hosts as possible, and no replica moves.
func (t *trial) waitSpread(ctx context.Context) error {
	err := t.cluster.Poll(ctx, "the copies are on distinct hosts", changeWithin, func(context.Context) error {
		m, err := t.cluster.Map()
		if err != nil {
			return err
		}
		return checkSpread(m, t.cluster.Select(func(n *harness.Node) bool { return n.HasStore() && n != t.drained }))
	})
	if err != nil {
		return err
	}
	return t.cluster.WaitSettled(ctx)
}

// checkSpread uses the disks of the hosts, so it does not rely on the failure domains that the masters have recorded.
func checkSpread(m *chain.Map, nodes []*harness.Node) error {
	idle := slices.Clone(nodes)
	for id, cfg := range m.Chains {
		holds := func(n *harness.Node) bool { return n.Holds(cfg.Serving...) }
		others := slices.DeleteFunc(slices.Clone(nodes), holds)
		if holders := len(nodes) - len(others); len(cfg.Serving) != int(cfg.Factor) || holders != min(len(cfg.Serving), len(nodes)) {
			return fmt.Errorf("chain %d has %d members on %d hosts in use: %v", id, len(cfg.Serving), holders, cfg.Serving)
		}
		idle = slices.DeleteFunc(idle, holds)
	}
	if len(idle) > 0 {
		return fmt.Errorf("%s has no replica", idle[0].Name)
	}
	return nil
}

// removeHost removes a running host with one command, and checks that its disks are empty afterwards.
func (t *trial) removeHost(ctx context.Context, n *harness.Node) error {
	c := t.cluster
	c.Retire(n)
	cctx, cancel := context.WithTimeout(ctx, changeWithin)
	defer cancel()
	if _, err := c.Nodes[0].Run(cctx, "node", "remove", n.Name, "--wait"); err != nil {
		return err
	}
	err := c.Poll(ctx, "the disks of "+n.Name+" are empty", time.Minute, func(context.Context) (err error) {
		for _, d := range n.Disks {
			err = errors.Join(err, checkEmpty(d.Dir()))
		}
		return err
	})
	if err != nil {
		return err
	}
	return t.waitSpread(ctx)
}

// checkEmpty returns an error if a data directory has a file with contents. The lock may stay, and so may the identity, which
// makes later starts refuse.
func checkEmpty(dir string) error {
	return filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || path == filepath.Join(dir, datadir.FileName) || path == filepath.Join(dir, datadir.LockName) {
			return err
		}
		info, err := d.Info()
		if err == nil && info.Size() > 0 {
			err = fmt.Errorf("%s has %d bytes", path, info.Size())
		}
		return err
	})
}

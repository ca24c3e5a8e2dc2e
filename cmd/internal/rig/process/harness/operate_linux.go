package harness

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"catena/chain"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/replicas"
)

// This file implements an operator's actions on a running cluster.

// Run runs a command of the node's binary on its host, against its daemon, and returns the standard output.
func (n *Node) Run(ctx context.Context, args ...string) (string, error) {
	return n.RunWith(ctx, nil, args...)
}

// RunWith is like Run, with more variables.
func (n *Node) RunWith(ctx context.Context, env []string, args ...string) (string, error) {
	n.c.Logf("run on %s: catena %s", n.Name, strings.Join(args, " "))
	cmd := n.listeners().operator(ctx, append(n.Wrap(n.Binary), args...))
	cmd.Env = append(cmd.Env, env...)
	out, err := Output(cmd)
	return strings.TrimSpace(out), err
}

// Join starts nodes with a new token, and waits until they are ready.
func (c *Cluster) Join(ctx context.Context, nodes ...*Node) error {
	var join string
	err := c.Poll(ctx, "a token is created", time.Minute, func(ctx context.Context) error {
		var errs []error
		for _, n := range c.Nodes { // only one with a voter succeeds
			if _, err := n.running(); err != nil {
				continue
			}
			token, err := n.Run(ctx, "token", "create")
			if join = token + "@" + n.IP; err == nil {
				return nil
			}
			errs = append(errs, err)
		}
		return errors.Join(append(errs, errors.New("no node has created one"))...)
	})
	if err != nil {
		return err
	}
	for _, n := range nodes {
		n.join = join
		if err := n.Start(); err != nil {
			return err
		}
	}
	return c.waitReady(ctx)
}

func (c *Cluster) waitReady(ctx context.Context) error {
	for _, n := range c.Nodes {
		if err := n.WaitReady(ctx); err != nil {
			return err
		}
		if err := n.ReadIdentities(); err != nil {
			return err
		}
	}
	return nil
}

// Retire takes a node out of c.Nodes, so that no check expects it any more. Its daemon may go on running.
func (c *Cluster) Retire(n *Node) {
	c.Nodes = slices.DeleteFunc(c.Nodes, func(o *Node) bool { return o == n })
}

// Audit is a status, and what the stores contained a moment later.
type Audit struct {
	Status adminapi.Status
	// Map has the version that Status names.
	Map    *chain.Map
	Census replicas.Census
	// Live is what the nodes listed just before the status. Stopped is the source of Census.
	Live, Stopped *replicas.Snapshot
}

// Audit takes a status, kills all daemons at once, counts what their stores contain, and starts them again. No client may write
// meanwhile. It skips the stores in lost.
func (c *Cluster) Audit(ctx context.Context, lost []string) (a Audit, err error) {
	if err := c.waitReady(ctx); err != nil {
		return a, err
	}
	err = c.Poll(ctx, "a node has stored the map of the status", time.Minute, func(ctx context.Context) (err error) {
		if a.Live, err = c.Snapshot(ctx, nil, lost); err != nil {
			return err
		}
		if a.Status, a.Map, err = c.Observe(ctx); err == nil && a.Map.Version != a.Status.MapVersion {
			err = fmt.Errorf("it has version %d instead of %d", a.Map.Version, a.Status.MapVersion)
		}
		return err
	})
	if err != nil {
		return a, err
	}
	c.killAll()
	c.Logf("killed all to count their chunks")
	if a.Stopped, err = c.snapshotStopped(a.Map); err != nil {
		return a, err
	}
	a.Census = a.Stopped.Count()
	for _, n := range c.Nodes {
		if err := n.Start(); err != nil {
			return a, err
		}
	}
	return a, c.waitReady(ctx)
}

// Observe returns a status, and the newest stored map a moment later.
func (c *Cluster) Observe(ctx context.Context) (adminapi.Status, *chain.Map, error) {
	st, _, err := c.status(ctx)
	if err != nil {
		return st, nil, err
	}
	m, err := c.Map()
	return st, m, err
}

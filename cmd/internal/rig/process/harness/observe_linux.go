package harness

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"time"

	"catena/chain"
	"catena/cmd/internal/base/dirfile"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/node/network"
	"catena/cmd/internal/rig/replicas"
)

// healWithin exceeds the longest time for which the masters give no joiners to a store that flaps.
const healWithin = 7 * time.Minute

// Poll is like the function Poll. It fails at once if a daemon has ended by itself.
func (c *Cluster) Poll(ctx context.Context, what string, within time.Duration, check func(context.Context) error) error {
	return Poll(ctx, what, within, func(ctx context.Context) error {
		for _, n := range c.Nodes {
			if _, err := n.running(); errors.Is(err, ErrEnded) {
				return err
			}
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		return check(ctx)
	})
}

// status returns the status from the first node that knows a leader.
func (c *Cluster) status(ctx context.Context) (adminapi.Status, *Node, error) {
	return c.firstStatus(ctx, 0, true)
}

// AwaitStatus returns a status with a leader. It retries, because a busy machine may delay the answers of a healthy cluster.
func (c *Cluster) AwaitStatus(ctx context.Context) (st adminapi.Status, err error) {
	err = c.Poll(ctx, "a node knows the leader", time.Minute, func(ctx context.Context) (err error) {
		st, _, err = c.status(ctx)
		return err
	})
	return st, err
}

// AnyStatus returns the status from a node that responds, even if it knows no leader. turn selects the node that is asked first.
func (c *Cluster) AnyStatus(ctx context.Context, turn int) (adminapi.Status, error) {
	st, _, err := c.firstStatus(ctx, turn, false)
	return st, err
}

// firstStatus asks a further node whenever one fails or takes 2 s, because a node that is cut off never answers. It still waits for
// the slow ones: on a busy machine, each optional count of a status may use up its second.
func (c *Cluster) firstStatus(ctx context.Context, turn int, needsLeader bool) (adminapi.Status, *Node, error) {
	ctx, cancel := context.WithTimeout(ctx, checkWithin)
	defer cancel()
	answers := make(chan statusAnswer, len(c.Nodes))
	var errs []error
	for asked := 0; len(errs) < len(c.Nodes); asked++ {
		var late <-chan time.Time
		if asked < len(c.Nodes) {
			c.Nodes[(turn+asked)%len(c.Nodes)].askStatus(ctx, answers)
			late = time.After(2 * time.Second)
		}
		select {
		case <-late:
		case a := <-answers:
			if a.err == nil && needsLeader && (a.status.Leader == "" || a.status.Factor == 0) {
				a.err = errors.New("no leader")
			}
			if a.err == nil {
				return a.status, a.node, nil
			}
			errs = append(errs, fmt.Errorf("status of %s: %w", a.node.Name, a.err))
		}
	}
	return adminapi.Status{}, nil, errors.Join(errs...)
}

type statusAnswer struct {
	node   *Node
	status adminapi.Status
	err    error
}

// askStatus returns at once, and sends one answer later.
func (n *Node) askStatus(ctx context.Context, answers chan<- statusAnswer) {
	admin := n.Admin()
	go func() {
		st, err := adminapi.OpStatus.Call(ctx, admin, nil)
		answers <- statusAnswer{node: n, status: st, err: err}
	}()
}

// Leader returns the node of the leading master.
func (c *Cluster) Leader(ctx context.Context) (*Node, error) {
	st, err := c.AwaitStatus(ctx)
	if err != nil {
		return nil, err
	}
	for _, n := range c.Nodes {
		if n.Has(st.Leader) {
			return n, nil
		}
	}
	return nil, fmt.Errorf("harness: no node has the leader %s", st.Leader)
}

// LogStatus adds the status to harness.log.
func (c *Cluster) LogStatus(ctx context.Context) {
	st, _, err := c.status(ctx)
	text, _ := json.MarshalIndent(st, "", " ") // it was decoded from JSON
	c.Logf("status (%v): %s", err, text)
}

// Map returns the newest map that a node has stored.
func (c *Cluster) Map() (*chain.Map, error) {
	var newest *chain.Map
	for _, n := range c.Select((*Node).HasStore) {
		m, err := network.ReadMap(dirfile.OS{}, n.Disks[0].Dir(), c.id)
		if errors.Is(err, fs.ErrNotExist) {
			continue // it has not joined yet
		}
		if err != nil {
			return nil, fmt.Errorf("harness: map of %s: %w", n.Name, err)
		}
		if newest == nil || m.Version > newest.Version {
			newest = m
		}
	}
	if newest == nil {
		return nil, errors.New("harness: no node has stored a map")
	}
	return newest, nil
}

// WaitHealed waits until all nodes are ready, every chain has its members, and the masters have their
// voters.
func (c *Cluster) WaitHealed(ctx context.Context) error {
	return c.Poll(ctx, "the cluster has healed", healWithin, func(ctx context.Context) error {
		_, err := c.checkHealed(ctx)
		return err
	})
}

// WaitSettled is like WaitHealed, but also waits until replicas have stopped moving.
func (c *Cluster) WaitSettled(ctx context.Context) error {
	var version uint64
	var since time.Time
	return c.Poll(ctx, "the cluster has settled", healWithin, func(ctx context.Context) error {
		st, err := c.checkHealed(ctx)
		if err != nil {
			return err
		}
		if st.MapVersion != version {
			version, since = st.MapVersion, time.Now()
		}
		if st.Above > 0 || time.Since(since) < 2*time.Second {
			return fmt.Errorf("the map still changes; %d chains are above their factor; plan: %q", st.Above, st.Plan)
		}
		return nil
	})
}

func (c *Cluster) checkHealed(ctx context.Context) (adminapi.Status, error) {
	st, _, err := c.status(ctx)
	if err != nil {
		return st, err
	}
	alive, wanted := 0, 0
	for _, n := range c.Select((*Node).HasStore) {
		wanted += len(n.Disks)
	}
	for _, s := range st.Stores {
		if s.Alive {
			alive++
		}
	}
	if st.Factor != factor || st.Below > 0 || st.VotersReady < 3 || alive < wanted {
		return st, fmt.Errorf("%d chains are below the factor of %d, %d voters are ready, %d stores are alive; plan: %q",
			st.Below, st.Factor, st.VotersReady, alive, st.Plan)
	}
	for _, n := range c.Nodes {
		p, err := n.running()
		if err != nil {
			return st, err
		}
		if err := p.CheckReady(ctx); err != nil {
			return st, fmt.Errorf("%s is not ready: %w", n.Name, err)
		}
	}
	return st, nil
}

// WaitWithout waits until every chain can commit without the node.
func (c *Cluster) WaitWithout(ctx context.Context, n *Node, within time.Duration) error {
	return c.Poll(ctx, "the chains go on without "+n.Name, within, func(context.Context) error {
		m, err := c.Map()
		if err != nil {
			return err
		}
		for id, cfg := range m.Chains {
			if n.Holds(cfg.Serving...) || !cfg.Writable() {
				return fmt.Errorf("chain %d has the members %v", id, cfg.Serving)
			}
		}
		return nil
	})
}

// openStores opens the stores of nodes that are down.
func openStores(m *chain.Map, nodes ...*Node) (*replicas.Stores, error) {
	var dirs []string
	for _, n := range nodes {
		for _, d := range n.Disks {
			if n.HasStore() {
				dirs = append(dirs, filepath.Join(d.Dir(), "store"))
			}
		}
	}
	return replicas.Open(m, dirs...)
}

// BucketIDs returns the id of each bucket, which selects its tablet. No API shows it, so BucketIDs stops
// the first node, reads its store and starts it again. It must be called before Grow.
func (c *Cluster) BucketIDs(ctx context.Context) (map[string]chain.BucketID, error) {
	if err := errors.Join(c.Nodes[0].Stop(), c.Nodes[0].ReadIdentities()); err != nil {
		return nil, err
	}
	m, err := c.Map()
	if err != nil {
		return nil, err
	}
	stores, err := openStores(m, c.Nodes[0])
	if err != nil {
		return nil, err
	}
	ids := map[string]chain.BucketID{}
	for _, name := range c.Buckets {
		rec, err := stores.Bucket(name)
		if err != nil {
			return nil, errors.Join(err, stores.Close())
		}
		ids[name] = rec.ID
	}
	if err := stores.Close(); err != nil {
		return nil, err
	}
	return ids, c.Found(ctx)
}

// Compare waits until the cluster has settled, kills it, and compares its replicas. It returns the
// number of their rows and chunks. It compares the chunks of c.Buckets and moreBuckets.
func (c *Cluster) Compare(ctx context.Context, moreBuckets ...string) (items int, err error) {
	if err := c.WaitSettled(ctx); err != nil {
		return 0, err
	}
	c.Logf("kill all and compare the replicas")
	c.killAll()
	m, err := c.Map()
	if err != nil {
		return 0, err
	}
	stores, err := openStores(m, c.Nodes...)
	if err != nil {
		return 0, err
	}
	items, err = stores.Compare(slices.Concat(c.Buckets, moreBuckets)...)
	return items, errors.Join(err, stores.Close())
}

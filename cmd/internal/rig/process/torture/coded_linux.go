package torture

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"catena/chain"
	"catena/cmd/internal/rig/load"
	"catena/cmd/internal/rig/process/harness"
	"catena/master/state"
)

// This file implements Config.Code for clusters.

// codedStock is the size of the coded objects that a cluster has before its first fault, unless Config.Data applies.
const codedStock = 64 << 20

// withDisksFor gives each host enough disks for three hosts to hold a group. The fourth can then be drained.
func withDisksFor(code chain.Code, nodes []harness.Spec) []harness.Spec {
	nodes = slices.Clone(nodes)
	for i := range nodes {
		nodes[i].Disks = max(nodes[i].Disks, (code.Width()+2)/3)
	}
	return nodes
}

// codedWriter returns a client that adds an object of a size that is coded, about every other second.
func codedWriter(timeout time.Duration) load.Client {
	return load.Client{
		Mix: load.Mix{load.Add: 1}, Timeout: timeout,
		Size:  func(rng *rand.Rand) int64 { return chain.DefaultBound + rng.Int64N(2<<20) },
		Pause: func(rng *rand.Rand, _ time.Duration) time.Duration { return between(rng, time.Second, 3*time.Second) },
	}
}

// joinAll joins all nodes. With a code, it makes that the default, and waits for its groups.
func (t *trial) joinAll(ctx context.Context) error {
	if err := t.cluster.Grow(ctx); err != nil || t.Code.IsZero() {
		return err
	}
	if needed := state.FactorFor(t.Code); needed > state.FactorFor(chain.Code{}) {
		if _, err := t.cluster.Nodes[0].Run(ctx, "factor", fmt.Sprint(needed)); err != nil {
			return err
		}
	}
	if _, err := t.cluster.Nodes[0].Run(ctx, "coding", "enable", t.Code.String(), "--default"); err != nil {
		return err
	}
	err := t.cluster.Poll(ctx, "coding groups exist", changeWithin, func(ctx context.Context) error {
		st, _, err := t.cluster.Observe(ctx)
		if err == nil && (st.Coding == nil || st.Coding.Groups == 0) {
			err = errors.New("there are none")
		}
		return err
	})
	if err != nil {
		return err
	}
	return t.cluster.WaitSettled(ctx)
}

func (t *trial) firstGateway() *harness.Node { return t.cluster.Select((*harness.Node).HasGateway)[0] }

// codedFrom returns a size from which all objects must be coded. A cluster keeps the bound of the release that has founded it.
func (t *trial) codedFrom() int64 {
	if t.firstBinary != "" {
		return chain.MinCoded
	}
	return chain.DefaultBound
}

// awaitCoded waits until the objects are coded.
func (t *trial) awaitCoded(ctx context.Context, objects []load.Object) error {
	return t.cluster.Poll(ctx, "all large objects are coded", changeWithin, func(ctx context.Context) error {
		replicated, err := t.coded.update(ctx, t.firstGateway().Admin(), objects)
		if err == nil && len(replicated) > 0 {
			err = fmt.Errorf("%d are not, such as %s/%s", len(replicated), replicated[0].Bucket, replicated[0].Key)
		}
		return err
	})
}

// checkShards waits for the conversion of the objects that faults have left replicated. Reads skip the parity shards, so
// fsck has to check these.
func (t *trial) checkShards(ctx context.Context) error {
	if t.Code.IsZero() {
		return nil
	}
	for _, l := range t.loads {
		if err := t.awaitCoded(ctx, l.Objects(t.codedFrom())); err != nil {
			return err
		}
	}
	if err := t.cluster.WaitSettled(ctx); err != nil {
		return err
	}
	return runFsck(ctx, t.firstGateway())
}

func runFsck(ctx context.Context, n *harness.Node) error {
	ctx, cancel := context.WithTimeout(ctx, changeWithin)
	defer cancel()
	_, err := n.Run(ctx, "fsck", "--full-speed")
	return err
}

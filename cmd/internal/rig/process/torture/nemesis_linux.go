package torture

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"catena/chain/transport/retry"
	"catena/cmd/internal/rig/process/harness"
)

// nemesis performs the events of one round.
type nemesis struct {
	cluster *harness.Cluster
	// leader is the last known one, and dropped counts packets. Only the partitions use them.
	leader  *harness.Node
	dropped int

	mu sync.Mutex
	// busy has the nodes with a fault in progress, and the spared ones.
	busy map[*harness.Node]bool
}

// perform runs a schedule on a healthy cluster. Afterwards all nodes run and can reach each other.
// The spared nodes suffer only partitions.
func perform(ctx context.Context, c *harness.Cluster, s schedule, spared ...*harness.Node) error {
	leader, err := c.Leader(ctx)
	if err != nil {
		return err
	}
	n := &nemesis{cluster: c, leader: leader, busy: map[*harness.Node]bool{}}
	for _, node := range spared {
		n.busy[node] = true
	}
	begin := time.Now()
	errs := make([]error, len(s.faults)+1)
	var wg sync.WaitGroup
	for i, e := range s.faults {
		wg.Go(func() {
			retry.Pause(ctx, e.at)
			errs[i] = n.fault(ctx, e)
		})
	}
	for _, e := range s.partitions {
		retry.Pause(ctx, e.at-time.Since(begin))
		if err := n.partition(ctx, e); err != nil {
			errs[len(s.faults)] = fmt.Errorf("partition %s: %w", e.name, err)
			break
		}
	}
	wg.Wait()
	retry.Pause(ctx, s.length-time.Since(begin))
	// One partition of a random round may drop nothing, because its victim is down.
	if n.dropped == 0 {
		errs = append(errs, fmt.Errorf("%w: no packet was dropped", harness.ErrNotFired))
	}
	return errors.Join(errs...)
}

func anyOf[T any](rng *rand.Rand, from []T) T { return from[rng.IntN(len(from))] }

// side returns the nodes that a partition separates from the others.
func (n *nemesis) side(ctx context.Context, rng *rand.Rand, victim string) []*harness.Node {
	lctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	// Earlier events of a random round may have left no leader.
	if leader, err := n.cluster.Leader(lctx); err == nil {
		n.leader = leader
	}
	stores := n.cluster.Select((*harness.Node).HasStore)
	rng.Shuffle(len(stores), func(i, j int) { stores[i], stores[j] = stores[j], stores[i] })
	switch victim {
	case victimLeader:
		return []*harness.Node{n.leader}
	case victimGateway:
		return n.cluster.WithCommand(harness.RoleS3API)
	case victimStorage:
		return slices.DeleteFunc(stores, func(s *harness.Node) bool { return s == n.leader })[:1]
	}
	return stores[:len(stores)/2]
}

func (n *nemesis) partition(ctx context.Context, e event) error {
	rng, end := rand.New(rand.NewPCG(e.seed, 0)), time.Now().Add(e.length)
	victim, manner, _ := strings.Cut(e.name, "-")
	cut := harness.Cut{Side: n.side(ctx, rng, victim), In: true, Out: true}
	if manner == oneWay {
		cut.In = rng.IntN(2) == 0
		// No node needs to dial a gateway, so blocking only that may drop nothing.
		cut.Out, cut.Dials = !cut.In, rng.IntN(3) == 0 && !(cut.In && victim == victimGateway)
	}
	for first := true; first || time.Now().Before(end); first = false {
		closed, open := time.Until(end), time.Duration(0)
		if manner == flapping {
			closed, open = between(rng, 300*time.Millisecond, 5*time.Second), between(rng, 300*time.Millisecond, 3*time.Second)
		}
		if err := n.cluster.Partition(ctx, cut); err != nil {
			return err
		}
		retry.Pause(ctx, min(closed, time.Until(end)))
		packets, err := n.cluster.Reconnect(ctx)
		if err != nil {
			return err
		}
		n.dropped += packets
		retry.Pause(ctx, min(open, time.Until(end)))
	}
	return nil
}

// claim reserves a random node that can suffer the fault and has no other one.
func (n *nemesis) claim(rng *rand.Rand, fault string) (node *harness.Node, release func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	needsStore := fault == faultPower // a node that is only a gateway has no disk
	node = anyOf(rng, n.cluster.Select(func(c *harness.Node) bool { return !n.busy[c] && (c.HasStore() || !needsStore) }))
	n.busy[node] = true
	return node, func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		delete(n.busy, node)
	}
}

// clockJumps lie on both sides of the 5 s by which clocks may differ, and of the 90 s for which a tablet
// remembers commands. All are below the 15 minutes that a signature allows.
var clockJumps = []time.Duration{2 * time.Second, 8 * time.Second, 2 * time.Minute, 10 * time.Minute}

func (n *nemesis) fault(ctx context.Context, e event) (err error) {
	rng := rand.New(rand.NewPCG(e.seed, 0))
	node, release := n.claim(rng, e.name)
	defer release()
	switch e.name {
	case faultPause:
		return node.Pause(ctx, e.length)
	case faultClock:
		return node.JumpClock(ctx, anyOf(rng, clockJumps)*anyOf(rng, []time.Duration{-1, 1}), e.length)
	case faultPower:
		err = node.CutPower(ctx)
	case faultKill:
		err = node.Kill()
	}
	if err != nil {
		return err
	}
	retry.Pause(ctx, e.length)
	return node.Start()
}

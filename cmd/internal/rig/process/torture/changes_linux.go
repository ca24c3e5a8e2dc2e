package torture

import (
	"context"
	"fmt"
	"slices"
	"time"

	"catena/chain/transport/retry"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/load"
	"catena/cmd/internal/rig/process/harness"
)

// changeScenario is a change of a cluster with data.
type changeScenario struct {
	name string
	// disks is the number of disks of each host.
	disks int
	// judgesStatus is set if each status is compared with the stores. That would disturb a measurement, and expects no store to return.
	judgesStatus bool
	// canCode is set if it supports Config.Code.
	canCode bool
	run     func(*change, context.Context) error
}

// changeScenarios has the changes. Only "rebuild" and "counts" have no load.
var changeScenarios = []changeScenario{
	{name: "add-host", disks: 1, judgesStatus: true, canCode: true, run: underLoad((*change).addHost)},
	{name: "drain-host", disks: 1, judgesStatus: true, canCode: true, run: underLoad((*change).drainHost)},
	{name: "replace-host", disks: 1, judgesStatus: true, run: underLoad((*change).replaceHost)},
	{name: "replace-disk", disks: 2, judgesStatus: true, run: underLoad((*change).replaceDisk)},
	{name: "empty-directory", disks: 2, judgesStatus: true, run: underLoad((*change).swapDisk)},
	{name: "late-return", disks: 1, canCode: true, run: underLoad((*change).returnLate)},
	{name: "reboot", disks: 1, canCode: true, run: (*change).measureReboot},
	{name: "rebuild", disks: 1, run: (*change).measureRebuild},
	{name: "counts-under-load", disks: 2, judgesStatus: true, run: (*change).auditRepairUnderLoad},
	{name: "counts", disks: 1, judgesStatus: true, run: (*change).auditRepair},
}

// change is a run of a changeScenario.
type change struct {
	*trial
	changeScenario
	figures figures
	// victim is the host that the change concerns, and gateway the node that gets requests and commands.
	victim, gateway *harness.Node
	// began is when the measurement began, and faulted when stores were last lost.
	began, faulted time.Time
	// lost has the ids of the stores that were lost.
	lost []string
	// hadLoad is set once clients have written; some of their writes may have failed.
	hadLoad  bool
	observer observer
}

// runChanges changes the hosts and disks of clusters with data, and checks and measures the repairs.
func runChanges(ctx context.Context, cfg Config, rounds int) (Result, error) {
	t := newTrial(cfg)
	// No chunk may be removed between a status and the count of the stores' contents.
	t.args, t.diskSizes = []string{"--release-grace", "1h"}, diskSizesFor(cfg.Data)
	// Cached copies of the disks would take gigabytes. A virtual machine can stall its disk while it returns such memory to its host.
	t.directIO = true
	var names []string
	all := slices.DeleteFunc(slices.Clone(changeScenarios), func(s changeScenario) bool { return !s.canCode && !cfg.Code.IsZero() })
	for _, s := range all {
		names = append(names, s.name)
	}
	return t.runScenarios(ctx, rounds, names, func(name string) (figures, error) {
		c := &change{trial: t, changeScenario: all[slices.Index(names, name)], figures: figures{}}
		c.judgesStatus = c.judgesStatus && cfg.Code.IsZero() // a census cannot tell which shards are missing
		return c.figures, t.withCluster(ctx, slices.Concat(hosts(4, harness.RoleServer, c.disks), hosts(1, harness.RoleS3API, 0)), func() error {
			if err := c.prepare(ctx); err != nil {
				return err
			}
			if err := c.run(c, ctx); err != nil {
				return err
			}
			if c.judgesStatus {
				c.reportStatuses()
			}
			return t.check(ctx, t.loads[0])
		})
	})
}

func (c *change) prepare(ctx context.Context) error {
	for _, step := range []func(context.Context) error{c.joinAll, c.cluster.MakeBuckets, c.waitSpread, c.fill, c.cluster.WaitSettled} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	c.victim, c.gateway = c.cluster.Nodes[c.rng.IntN(4)], c.cluster.Nodes[4]
	return nil
}

// goal reports whether a status shows the result of a change. The replicas may still move.
type goal func(*adminapi.Status) bool

// withLightLoad calls f while users send requests to the gateway. Their bodies are small, unless some must be coded.
func (c *change) withLightLoad(ctx context.Context, f func(*users) error) error {
	maxSize := int64(steadyBody)
	if !c.Code.IsZero() {
		maxSize = largeBody
	}
	c.hadLoad = true
	return c.withUsers(ctx, []load.Gateway{c.gateway.Gateway()}, maxSize, func(u *users) error {
		retry.Pause(ctx, restPeriod)
		return f(u)
	})
}

// steadyBody is the size of the largest bodies of the users during a change.
const steadyBody = 512 << 10

// underLoad returns a scenario that begins a change while users send requests, follows it to its end, and audits the result.
func underLoad(begin func(*change, context.Context) (goal, error)) func(*change, context.Context) error {
	return func(c *change, ctx context.Context) error {
		_, err := c.audit(ctx, true)
		if err == nil {
			err = c.cluster.WaitSettled(ctx)
		}
		if err != nil {
			return err
		}
		err = c.withLightLoad(ctx, func(u *users) error {
			c.began = time.Now()
			reached, err := begin(c, ctx)
			if err != nil {
				return err
			}
			course, err := c.follow(ctx, reached)
			if err == nil {
				c.reportCourse(course, u)
			}
			return err
		})
		if err != nil {
			return err
		}
		if err := c.waitSpread(ctx); err != nil {
			return err
		}
		_, err = c.audit(ctx, true)
		return err
	}
}

// replicasOn returns the number of replicas that a status shows on some disks.
func replicasOn(st *adminapi.Status, keep func(*adminapi.Store) bool) (n int) {
	for i := range st.Stores {
		if keep(&st.Stores[i]) {
			n += st.Stores[i].Replicas
		}
	}
	return n
}

func onHost(n *harness.Node) func(*adminapi.Store) bool {
	return func(s *adminapi.Store) bool { return n.Has(s.ID) }
}

// addHost needs no command.
func (c *change) addHost(ctx context.Context) (goal, error) {
	n, err := c.cluster.AddNode(ctx, harness.Spec{Command: harness.RoleServer})
	if err != nil {
		return nil, err
	}
	return func(st *adminapi.Status) bool { return replicasOn(st, onHost(n)) > 0 }, c.cluster.Join(ctx, n)
}

func (c *change) drainHost(ctx context.Context) (goal, error) {
	c.drained = c.victim
	_, err := c.gateway.Run(ctx, "node", "drain", c.victim.Name)
	return func(st *adminapi.Status) bool { return replicasOn(st, onHost(c.victim)) == 0 }, err
}

func (c *change) replaceHost(ctx context.Context) (goal, error) {
	if err := c.loseHost(ctx); err != nil {
		return nil, err
	}
	reached, err := c.addHost(ctx)
	if err != nil {
		return nil, err
	}
	return reached, c.removeVictim(ctx)
}

// lossPeriod is how long the cluster is observed without a lost host. The failover ends well before that.
const lossPeriod = 7 * time.Second

// loseHost kills the victim for good, and waits until its chains go on without it.
func (c *change) loseHost(ctx context.Context) error {
	if err := c.victim.Kill(); err != nil {
		return err
	}
	c.cluster.Retire(c.victim)
	c.noteLoss(c.victim.Disks...)
	for time.Since(c.faulted) < lossPeriod {
		if _, _, err := c.observe(ctx); err != nil {
			return err
		}
	}
	return c.cluster.WaitWithout(ctx, c.victim, probePatience)
}

func (c *change) noteLoss(disks ...*harness.Disk) {
	c.faulted = time.Now()
	for _, d := range disks {
		c.lost = append(c.lost, d.Store.String())
	}
}

// removeVictim ends the wait for a lost host.
func (c *change) removeVictim(ctx context.Context) error {
	_, err := c.gateway.Run(ctx, "node", "remove", c.victim.Name)
	return err
}

// failDisk makes a disk of the victim fail, and waits until the status shows that.
func (c *change) failDisk(ctx context.Context) (*harness.Disk, error) {
	d := c.victim.Disks[c.rng.IntN(len(c.victim.Disks))]
	if err := c.victim.FailDisk(d); err != nil {
		return nil, err
	}
	c.noteLoss(d)
	for time.Since(c.faulted) < probePatience {
		st, m, err := c.observe(ctx)
		if err != nil {
			return nil, err
		}
		// If the disk held the leading master, its replicas leave their chains only after an election.
		isShownServing := slices.ContainsFunc(st.Stores, func(s adminapi.Store) bool { return s.ID == d.Store.String() && s.Serves() })
		if !isShownServing && !hasMemberOn(m, d.Store) {
			return d, nil
		}
	}
	return nil, fmt.Errorf("torture: the failed disk at %s still serves after %s", d.Mount, probePatience)
}

func (c *change) replaceDisk(ctx context.Context) (goal, error) {
	old, err := c.failDisk(ctx)
	if err != nil {
		return nil, err
	}
	d, err := c.victim.AddDisk(ctx, "")
	if err != nil {
		return nil, err
	}
	if _, err := c.victim.Run(ctx, "store", "replace", old.Store.String(), d.Dir()); err != nil {
		return nil, err
	}
	return c.waitReplaced(ctx, old)
}

// swapDisk mounts an empty disk in the place of the failed one, and gives no command.
func (c *change) swapDisk(ctx context.Context) (goal, error) {
	old, err := c.failDisk(ctx)
	if err != nil {
		return nil, err
	}
	if err := old.Unmount(ctx); err != nil {
		return nil, err
	}
	if _, err := c.victim.AddDisk(ctx, old.Mount); err != nil {
		return nil, err
	}
	return c.waitReplaced(ctx, old)
}

// useWithin is how soon a server must use a new disk.
const useWithin = time.Minute

// waitReplaced waits until the status shows a successor of a store.
func (c *change) waitReplaced(ctx context.Context, old *harness.Disk) (goal, error) {
	isSuccessor := func(s *adminapi.Store) bool { return s.Replaces == old.Store.String() }
	for began := time.Now(); time.Since(began) < useWithin; {
		st, _, err := c.observe(ctx)
		if err != nil {
			return nil, err
		}
		if slices.ContainsFunc(st.Stores, func(s adminapi.Store) bool { return isSuccessor(&s) }) {
			c.figures["in_use_after_s"] = time.Since(began).Round(100 * time.Millisecond).Seconds()
			c.logf("%s: the new disk is in use after %v s", c.name, c.figures["in_use_after_s"])
			return func(st *adminapi.Status) bool { return replicasOn(st, isSuccessor) > 0 }, c.victim.ReadIdentities()
		}
	}
	return nil, fmt.Errorf("torture: the new disk is not in use after %s", useWithin)
}

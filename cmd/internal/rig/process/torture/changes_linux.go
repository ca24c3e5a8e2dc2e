package torture

import (
	"context"
	"fmt"
	"slices"
	"time"

	"catena/cmd/internal/admin"
	"catena/cmd/internal/rig/load"
	"catena/cmd/internal/rig/process/harness"
)

// changeScenario is a change of a cluster with data.
type changeScenario struct {
	name string
	// disks is the number of disks of each host.
	disks int
	// isTimed is set if it judges the speed, and otherwise it judges each status. Listing the stores for that raised the p99
	// before a change by half, which would lower the ratio.
	isTimed bool
	run     func(*change, context.Context) error
}

// changeScenarios has the changes. Only "rebuild" and "counts" have no load.
var changeScenarios = []changeScenario{
	{"add-host", 1, true, underLoad((*change).addHost)},
	{"drain-host", 1, true, underLoad((*change).drainHost)},
	{"replace-host", 1, true, underLoad((*change).replaceHost)},
	{"replace-disk", 2, true, underLoad((*change).replaceDisk)},
	{"empty-directory", 2, true, underLoad((*change).swapDisk)},
	{"rebuild", 1, true, (*change).measureRebuild},
	{"add-host-status", 1, false, underLoad((*change).addHost)},
	{"drain-host-status", 1, false, underLoad((*change).drainHost)},
	{"replace-host-status", 1, false, underLoad((*change).replaceHost)},
	{"replace-disk-status", 2, false, underLoad((*change).replaceDisk)},
	{"empty-directory-status", 2, false, underLoad((*change).swapDisk)},
	{"counts-under-load", 2, false, (*change).auditRepairUnderLoad},
	{"counts", 1, false, (*change).auditRepair},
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
	t.args, t.diskSize = []string{"--release-grace", "1h"}, diskSizeFor(cfg.Data)
	// Cached copies of the disks would take gigabytes. A virtual machine can stall its disk while it returns such memory to its host.
	t.directIO = true
	var names []string
	for _, s := range changeScenarios {
		names = append(names, s.name)
	}
	return t.runScenarios(ctx, rounds, names, func(name string) (figures, error) {
		c := &change{trial: t, changeScenario: changeScenarios[slices.Index(names, name)], figures: figures{}}
		return c.figures, t.withCluster(ctx, slices.Concat(hosts(4, harness.RoleServer, c.disks), hosts(1, harness.RoleS3API, 0)), func() error {
			if err := c.prepare(ctx); err != nil {
				return err
			}
			if err := c.run(c, ctx); err != nil {
				return err
			}
			if !c.isTimed {
				c.reportStatuses()
			}
			return t.check(ctx, t.loads[0])
		})
	})
}

func (c *change) prepare(ctx context.Context) error {
	for _, step := range []func(context.Context) error{c.cluster.Grow, c.cluster.MakeBuckets, c.waitSpread, c.fill, c.cluster.WaitSettled} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	c.victim, c.gateway = c.cluster.Nodes[c.rng.IntN(4)], c.cluster.Nodes[4]
	return nil
}

// goal reports whether a status shows the result of a change. The replicas may still move.
type goal func(*admin.Status) bool

// baselinePeriod is how long the users' latency is measured before a change.
const baselinePeriod = time.Minute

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
		c.hadLoad = true
		err = c.withUsers(ctx, []load.Gateway{c.gateway.Gateway()}, steadyBody, func(u *users) error {
			if c.isTimed {
				return c.measure(ctx, u, begin)
			}
			return c.watch(ctx, u, begin)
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

// perform begins a change, and follows it to its end.
func (c *change) perform(ctx context.Context, begin func(*change, context.Context) (goal, error)) (course, error) {
	c.began = time.Now()
	reached, err := begin(c, ctx)
	if err != nil {
		return course{}, err
	}
	return c.follow(ctx, reached)
}

// watch performs a change without judging its speed.
func (c *change) watch(ctx context.Context, u *users, begin func(*change, context.Context) (goal, error)) error {
	harness.Sleep(ctx, restPeriod)
	course, err := c.perform(ctx, begin)
	if err == nil {
		c.reportCourse(course, u)
	}
	return err
}

// measure compares the users' latency before and during a change.
func (c *change) measure(ctx context.Context, u *users, begin func(*change, context.Context) (goal, error)) error {
	var before []load.Operation
	var course course
	var cpuAtChange cpuTimes
	cpuAtStart := readCPUTimes()
	stalls, err := recordStalls(ctx, c.Work, func() (err error) {
		if before, err = c.baseline(ctx, u); err != nil {
			return err
		}
		cpuAtChange = readCPUTimes()
		course, err = c.perform(ctx, begin)
		return err
	})
	if err != nil {
		return err
	}
	c.report(course, before, u)
	c.reportStalls(stalls, before, u.between(c.began, course.ended))
	c.reportSteal(cpuAtChange.stealPercentSince(cpuAtStart), readCPUTimes().stealPercentSince(cpuAtChange))
	return nil
}

func (c *change) reportSteal(before, during float64) {
	c.figures["steal_before_percent"], c.figures["steal_during_percent"] = before, during
	c.logf("  CPU steal time: %.1f %% before the change, %.1f %% during it", before, during)
}

func (c *change) reportStalls(stalls []stall, before, during []load.Operation) {
	slowdown := float64(p99(outsideStalls(during, stalls))) / float64(max(p99(outsideStalls(before, stalls)), 1))
	c.figures["disk_stalls"], c.figures["p99_ratio_outside_stalls"] = len(stalls), slowdown
	for _, s := range stalls {
		c.logf("  stall of %s at %+.1f s", s.to.Sub(s.from).Round(time.Millisecond), s.from.Sub(c.began).Seconds())
	}
	c.logf("  the machine's disk stalled %d times; outside these stalls, the ratio of the p99 is %.2f", len(stalls), slowdown)
}

// baseline returns the users' operations in a period without a change. It asks for the status as often as follow does, because that takes processor time too.
func (c *change) baseline(ctx context.Context, u *users) ([]load.Operation, error) {
	harness.Sleep(ctx, restPeriod)
	began := time.Now()
	for time.Since(began) < baselinePeriod {
		if _, _, err := c.observe(ctx); err != nil {
			return nil, err
		}
	}
	return u.between(began, time.Now()), nil
}

// replicasOn returns the number of replicas that a status shows on some disks.
func replicasOn(st *admin.Status, keep func(*admin.Store) bool) (n int) {
	for i := range st.Stores {
		if keep(&st.Stores[i]) {
			n += st.Stores[i].Replicas
		}
	}
	return n
}

func onHost(n *harness.Node) func(*admin.Store) bool {
	return func(s *admin.Store) bool { return n.Has(s.ID) }
}

// addHost needs no command.
func (c *change) addHost(ctx context.Context) (goal, error) {
	n, err := c.cluster.AddNode(ctx, harness.Spec{Command: harness.RoleServer})
	if err != nil {
		return nil, err
	}
	return func(st *admin.Status) bool { return replicasOn(st, onHost(n)) > 0 }, c.cluster.Join(ctx, n)
}

func (c *change) drainHost(ctx context.Context) (goal, error) {
	c.drained = c.victim
	_, err := c.gateway.Run(ctx, "node", "drain", c.victim.Name)
	return func(st *admin.Status) bool { return replicasOn(st, onHost(c.victim)) == 0 }, err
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
		isShownServing := slices.ContainsFunc(st.Stores, func(s admin.Store) bool { return s.ID == d.Store.String() && s.Serves() })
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
	isSuccessor := func(s *admin.Store) bool { return s.Replaces == old.Store.String() }
	for began := time.Now(); time.Since(began) < useWithin; {
		st, _, err := c.observe(ctx)
		if err != nil {
			return nil, err
		}
		if slices.ContainsFunc(st.Stores, func(s admin.Store) bool { return isSuccessor(&s) }) {
			c.figures["in_use_after_s"] = time.Since(began).Round(100 * time.Millisecond).Seconds()
			c.logf("%s: the new disk is in use after %v s", c.name, c.figures["in_use_after_s"])
			return func(st *admin.Status) bool { return replicasOn(st, isSuccessor) > 0 }, c.victim.ReadIdentities()
		}
	}
	return nil, fmt.Errorf("torture: the new disk is not in use after %s", useWithin)
}

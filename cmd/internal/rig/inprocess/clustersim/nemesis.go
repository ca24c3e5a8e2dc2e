package clustersim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"
)

// Nemesis injects faults into a cluster under load: power cuts, kills, restarts, and disks that
// fail, are pulled out, return, or are replaced. It stays within the faults that the cluster must
// survive. Only one disk is lost at a time, and the next one only when all chains are fully
// replicated again. Power cuts and kills happen at any time, even while a disk is being filled.
type Nemesis struct {
	C   *Cluster
	Rng *rand.Rand
	// Log logs the faults; may be nil.
	Log func(format string, args ...any)
	// Load starts clients against a process and returns a function to stop them, which can be
	// called several times. Check is called after each fault, on a running process without clients.
	Load  func(*Process) (stop func())
	Check func(context.Context, *Process) error
	// OnReplicated is called when all chains are fully replicated.
	OnReplicated func(context.Context, *Process) error

	// Done has the number of faults of each kind. Ten rounds include every kind.
	Done map[Fault]int

	// missing is the disk that failed or was pulled out.
	missing *Disk
	// next has the next faults in random order.
	next []int
	// pull and replace choose how a disk is lost and restored.
	pull, replace alternator
}

// alternator alternates between true and false, starting with a random value.
type alternator struct{ started, last bool }

func (a *alternator) next(rng *rand.Rand) bool {
	if !a.started {
		a.started, a.last = true, rng.IntN(2) == 0
	}
	a.last = !a.last
	return a.last
}

// Fault is a kind of fault that a Nemesis causes or ends.
type Fault string

// The kinds of faults.
const (
	FaultPowerCut     Fault = "power cut"
	FaultRestart      Fault = "restart"
	FaultDiskFails    Fault = "disk fails"
	FaultDiskPulled   Fault = "disk pulled out"
	FaultDiskReplaced Fault = "disk replaced"
	FaultDiskReturns  Fault = "disk comes back"
)

// Faults has all kinds.
var Faults = []Fault{FaultPowerCut, FaultRestart, FaultDiskFails, FaultDiskPulled, FaultDiskReplaced, FaultDiskReturns}

func (n *Nemesis) count(s Fault) {
	if n.Done == nil {
		n.Done = map[Fault]int{}
	}
	n.Done[s]++
}

func (n *Nemesis) log(format string, args ...any) {
	if n.Log != nil {
		n.Log(format, args...)
	}
}

// Round injects the next fault under load and checks the data. A process must be running, and is
// running afterwards.
func (n *Nemesis) Round(ctx context.Context) error {
	if n.missing == nil && n.Rng.IntN(3) == 0 {
		if err := n.waitReplicated(ctx); err != nil {
			return err
		}
	}
	p := n.C.Process()
	stop := n.Load(p)
	defer stop()
	n.sleep(500)
	if err := n.inject(ctx, p, stop); err != nil {
		return err
	}
	stop()
	if n.C.Process() == nil {
		if err := n.C.Start(ctx); err != nil {
			return fmt.Errorf("clustersim: start: %w", err)
		}
	}
	return n.Check(ctx, n.C.Process())
}

// End restores a missing disk.
func (n *Nemesis) End(ctx context.Context) error {
	if n.missing != nil {
		if err := n.restore(func() {}); err != nil {
			return err
		}
		return n.C.Start(ctx)
	}
	return nil
}

func (n *Nemesis) sleep(ms int) { time.Sleep(time.Duration(n.Rng.IntN(ms)) * time.Millisecond) }

// waitReplicated waits until the cluster can survive the loss of any disk.
func (n *Nemesis) waitReplicated(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	if err := n.C.Process().WaitReplicated(ctx); err != nil {
		return err
	}
	return n.OnReplicated(ctx, n.C.Process())
}

// inject injects the next fault. The process may have ended afterwards.
func (n *Nemesis) inject(ctx context.Context, p *Process, stop func()) error {
	if len(n.next) == 0 {
		n.next = n.Rng.Perm(10)
	}
	k := n.next[0]
	n.next = n.next[1:]
	switch {
	case k < 4:
		return n.cut(p)
	case k < 5:
		n.log("restart")
		n.count(FaultRestart)
		stop()
		return n.C.Stop()
	case n.missing != nil:
		return n.restore(stop)
	default:
		return n.lose(ctx, p, stop)
	}
}

// cut cuts the power after a random number of calls, or after three seconds.
func (n *Nemesis) cut(p *Process) error {
	n.count(FaultPowerCut)
	percent := []int{0, 20, 50, 80, 100}[n.Rng.IntN(5)]
	calls := 1 + n.Rng.IntN(600)
	n.log("power cut after %d calls, %d%% survive", calls, percent)
	if err := n.C.PowerCutAfter(calls, percent, n.Rng.Uint64()); err != nil {
		return err
	}
	select {
	case <-p.Context().Done():
		return n.C.Reap()
	case <-time.After(3 * time.Second):
		return n.C.PowerCut(percent, n.Rng.Uint64())
	}
}

// lose makes a disk fail, or stops the process and pulls the disk out. First it waits until all
// chains are fully replicated.
func (n *Nemesis) lose(ctx context.Context, p *Process, stop func()) error {
	if err := n.waitReplicated(ctx); err != nil {
		return err
	}
	disks := n.C.Disks()
	d := disks[n.Rng.IntN(len(disks))]
	n.missing = d
	if n.pull.next(n.Rng) {
		n.log("disk %s is pulled out", d.Name)
		n.count(FaultDiskPulled)
		stop()
		if err := n.C.Stop(); err != nil {
			return err
		}
		return n.C.PullOut(d)
	}
	i := n.Rng.IntN(200)
	n.log("disk %s fails after %d calls", d.Name, i)
	d.FailAfter(i)
	for range 3000 {
		if d.Hits() > 0 {
			break
		}
		time.Sleep(10 * time.Millisecond)
	}
	if d.Hits() == 0 {
		return fmt.Errorf("clustersim: disk %s did not fail within 30 s: nothing was tested", d.Name)
	}
	n.count(FaultDiskFails)
	began := time.Now()
	if err := p.WaitWriting(ctx); err != nil {
		return err
	}
	if took := time.Since(began); took > 2*time.Second {
		return fmt.Errorf("clustersim: writes resumed %s after disk %s failed, want at most 2s", took, d.Name)
	}
	n.sleep(1000)
	return nil
}

// restore stops the process, and puts the missing disk back or replaces it with an empty one.
func (n *Nemesis) restore(stop func()) error {
	d := n.missing
	n.missing = nil
	if n.Rng.IntN(2) == 0 {
		stop()
		if err := n.C.Stop(); err != nil {
			return err
		}
	} else if err := n.C.PowerCut(n.Rng.IntN(101), n.Rng.Uint64()); err != nil {
		return err
	}
	if n.replace.next(n.Rng) {
		n.log("disk %s is replaced", d.Name)
		n.count(FaultDiskReplaced)
		_, err := n.C.Replace(d)
		return err
	}
	n.log("disk %s comes back", d.Name)
	n.count(FaultDiskReturns)
	return n.C.PutBack(d)
}

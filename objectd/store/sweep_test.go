package store

import (
	"flag"
	"fmt"
	"regexp"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
	"catena/objectd/vfs"
)

var sweepsAll = flag.Bool("store.sweep", false, "fail every call in the fault sweeps, instead of a sample")

const (
	// sweepSamples is how many calls of each operation fail without -store.sweep.
	sweepSamples = 4
	// sweepHealthyRuns is the number of consecutive runs without a new call that end a full sweep. Their background work differs.
	sweepHealthyRuns = 10
	// sweepAttempts limits the runs that may lack a sampled call.
	sweepAttempts = 500
)

// sweepStride returns the distance between the calls that a sweep fails: 1 with -store.sweep, and otherwise sampled.
func sweepStride(sampled int) int {
	if *sweepsAll {
		return 1
	}
	return sampled
}

// callClass is a kind of call to a kind of file, whose name has no digits.
type callClass struct {
	kind vfs.OpKind
	file string
}

var digits = regexp.MustCompile(`\d+`)

// callID names the n-th call of a class. Background work shifts the position among all calls, so a sweep by position would miss some.
type callID struct {
	class callClass
	n     int
}

// failingDisk fails a chosen call of any kind. A failed sync also loses its data, as in lossy.
type failingDisk struct {
	mem *vfs.Mem
	// choose selects the call, which is counted from arm. If isSticky is set, all later calls fail too.
	choose   func(callID) bool
	isSticky bool
	// linger is how long background work may take to make that call after the operation has returned.
	linger time.Duration

	mu      sync.Mutex
	isArmed bool
	counts  map[callClass]int
	calls   []callID
	failed  string
}

func (d *failingDisk) before(op vfs.Op) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.isArmed || op.Kind&(vfs.OpWriteBack|vfs.OpUncache) != 0 { // hints cannot fail
		return nil
	}
	class := callClass{op.Kind, digits.ReplaceAllString(op.Name, "")}
	d.counts[class]++
	id := callID{class, d.counts[class]}
	d.calls = append(d.calls, id)
	if d.failed == "" && d.choose(id) {
		d.failed = fmt.Sprintf("call %d of its class (%s)", id.n, op)
	} else if !d.isSticky || d.failed == "" {
		return nil
	}
	if op.Kind&(vfs.OpSync|vfs.OpSyncData) != 0 {
		_ = d.mem.FailWriteBack(op.Name) // the file may have been removed
	}
	return vfs.ErrIO
}

func (d *failingDisk) arm(on bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.isArmed, d.counts = on, map[callClass]int{}
}

func (d *failingDisk) hasFailed() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.failed != ""
}

// awaitFault waits up to d.linger for the chosen call. A later one does not fail, because no check would see its effect.
func (d *failingDisk) awaitFault() {
	for start := time.Now(); !d.hasFailed() && time.Since(start) < d.linger; {
		time.Sleep(time.Millisecond)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.isArmed = d.failed != ""
}

// sweptOperation is an operation whose calls fail in turn.
type sweptOperation struct {
	name string
	// prepare returns the disk on which the operation starts, and records its content in the model.
	prepare func(*testing.T, *model) *vfs.Mem
	// online is the operation if it needs an open store, and offline otherwise.
	online  func(*Store, *model) error
	offline func(Config) error
	// isRepair is set if the operation must be repeated after an error. After a success, its result must be durable.
	isRepair bool
	// check replaces the comparison with the model. May be nil.
	check func(*testing.T, *vfs.Mem)
}

// TestFaultSweepOfOperations fails a sample of the file system calls of each operation, or all with -store.sweep.
// Each call fails once alone, and once with all later ones.
// After a restart, and after a power cut, the store must match its model and have no damage.
func TestFaultSweepOfOperations(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	for _, o := range sweptOperations {
		t.Run(o.name, o.sweep)
	}
}

func (o sweptOperation) sweep(t *testing.T) {
	m := newModel()
	start := o.prepare(t, m)
	if *sweepsAll {
		o.failEveryCall(t, start, m)
	} else {
		o.failSample(t, start, m)
	}
}

// failSample fails calls at evenly spaced positions. If a run lacks the chosen call, the next choice is among the calls of that run.
func (o sweptOperation) failSample(t *testing.T, start *vfs.Mem, m *model) {
	healthy := &failingDisk{mem: start.RestartClone(), choose: func(callID) bool { return false }}
	o.try(t, healthy, m.snapshot())
	calls := healthy.calls
	require.NotEmpty(t, calls)
	for i := range sweepSamples {
		for _, isSticky := range []bool{false, true} {
			for attempt := 0; ; attempt++ {
				chosen := calls[len(calls)*(2*i+1)/(2*sweepSamples)]
				d := &failingDisk{mem: start.RestartClone(), choose: func(id callID) bool { return id == chosen }, isSticky: isSticky}
				o.try(t, d, m.snapshot())
				if d.hasFailed() {
					break
				}
				require.Less(t, attempt, sweepAttempts, "no call has failed")
				calls = d.calls
			}
		}
	}
}

// failEveryCall fails, in each run, the first call that has not failed before. So a call that background work makes only
// rarely fails when it first occurs.
func (o sweptOperation) failEveryCall(t *testing.T, start *vfs.Mem, m *model) {
	for _, isSticky := range []bool{false, true} {
		seen := map[callID]bool{}
		isNew := func(id callID) bool {
			defer func() { seen[id] = true }()
			return !seen[id]
		}
		for healthy := 0; healthy < sweepHealthyRuns; {
			// The first run checks the disk as soon as the operation returns.
			d := &failingDisk{mem: start.RestartClone(), choose: isNew, isSticky: isSticky, linger: time.Duration(healthy) * 5 * time.Millisecond}
			o.try(t, d, m.snapshot())
			if healthy++; d.hasFailed() {
				healthy = 0
			}
		}
		require.NotEmpty(t, seen)
		t.Logf("%s: %d calls have failed, sticky %t", o.name, len(seen), isSticky)
	}
}

// try runs the operation once, and checks what it leaves on the disk.
func (o sweptOperation) try(t *testing.T, d *failingDisk, m *model) {
	var event string
	defer func() {
		if t.Failed() {
			t.Logf("%s, sticky %v: %s", d.failed, d.isSticky, event)
		}
	}()
	left, err := o.runOn(t, d, m)
	if d.failed == "" {
		require.NoError(t, err)
	}
	event = fmt.Sprint("power cut after result ", err)
	o.recover(t, left.CrashClone(len(d.calls)%2*50, uint64(len(d.calls))), m.snapshot(), err)
	event = fmt.Sprint("restart after result ", err)
	o.recover(t, left, m, err)
}

// runOn returns the operation's result, and a copy of the disk after the operation and the fault.
func (o sweptOperation) runOn(t *testing.T, d *failingDisk, m *model) (*vfs.Mem, error) {
	defer d.mem.Wipe() // a failed store is never garbage collected
	fs := &vfs.Hook{FS: d.mem, Before: d.before}
	run := func() error { return o.offline(testConfig(fs)) }
	if o.online != nil {
		cfg := testConfig(fs)
		cfg.minDirect = sweptDirect
		s, err := Open(cfg)
		require.NoError(t, err)
		defer s.Close()
		require.NoError(t, s.maintenance.round(duty{})) // the first round is not part of the operation
		run = func() error { return o.online(s, m) }
	}
	d.arm(true)
	defer d.arm(false)
	err := run()
	d.awaitFault()
	return d.mem.RestartClone(), err
}

func (o sweptOperation) recover(t *testing.T, mem *vfs.Mem, m *model, result error) {
	repeats := o.isRepair && result != nil
	if repeats && o.offline != nil {
		require.NoError(t, o.offline(testConfig(mem)))
	}
	if o.check != nil {
		o.check(t, mem)
		return
	}
	s := open(t, mem)
	if repeats && o.online != nil {
		require.NoError(t, o.online(s, m))
	}
	m.verify(t, s)
	require.NoError(t, s.Close())
	report, err := Check(testConfig(mem.CrashClone(0, 1)))
	require.NoError(t, err)
	// A failed sync may leave the second copy of a header only in the page cache. The next Open restores it.
	require.Empty(t, slices.DeleteFunc(report.Findings, func(f Finding) bool { return f.Detail == "one copy is damaged" }))
}

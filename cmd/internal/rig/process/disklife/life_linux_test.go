package disklife

import (
	"context"
	"flag"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"os/signal"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
	"catena/cmd/internal/rig/process/harness"
	"catena/cmd/internal/rig/process/loopfs"
)

var (
	firstSeed = flag.Uint64("seed", 0, "run the life with this seed (default: the short life of the gate, or random ones in a long run)")
	seedCount = flag.Int("seeds", 1, "run this many lives, with consecutive seeds")
	stepCount = flag.Int("steps", 6, "the steps of a life")
)

// The gate runs the first steps of one life.
const shortSeed, shortSteps = 2, 2

// patience only ends a hang.
const patience = 2 * time.Minute

var (
	// catena returns the path of the binary.
	catena func() (string, error)
	// running ends at a signal. The tests then fail, so no server or mount stays behind.
	running context.Context
)

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "disklife")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	running, catena = ctx, sync.OnceValues(func() (string, error) { return harness.Build(ctx, dir) })
	m.Run()
}

// life is a machine, with what its clients and its operator were promised.
type life struct {
	*machine
	ledger
	rng     *rand.Rand
	began   time.Time
	history []string
	// forgetsMount makes the operator try the first start without one disk.
	forgetsMount bool

	// These describe the last step. mustEnd is set if a command has accepted it, and leaving has the disks that it removes.
	mustEnd bool
	leaving []*disk
	// wantedLosses is the protection that the step has asked for, or 0.
	wantedLosses int
	lastOutput   string
}

func newLife(t *testing.T, seed uint64) *life {
	if why := loopfs.MountProblem(); why != "" {
		t.Skip(why)
	}
	require.NoError(t, running.Err())
	l := &life{machine: newMachine(running, t), rng: rand.New(rand.NewPCG(seed, 0)), began: time.Now()}
	t.Cleanup(func() {
		if t.Failed() {
			verbose, _ := l.try("status --verbose") // both only explain the failure
			plain, _ := l.try("status")
			t.Logf("the server's log:\n%s\nits status:\n%s\n%s\nthe last accepted command:\n%s", l.log, verbose, plain, l.lastOutput)
			t.Logf("the life of seed %d:\n%s", seed, strings.Join(l.history, "\n"))
		}
	})
	return l
}

func pick[T any](l *life, from []T) T { return from[l.rng.IntN(len(from))] }

// note adds a line to the history.
func (l *life) note(format string, args ...any) {
	line := fmt.Sprintf("%4.0fs ", time.Since(l.began).Seconds()) + strings.ReplaceAll(fmt.Sprintf(format, args...), l.root+"/", "")
	l.history = append(l.history, line)
	if testing.Verbose() {
		l.t.Log(line)
	}
}

// expect fails the test unless a condition holds, but lets the life go on. It reports each finding once, with the output that shows it.
func (l *life) expect(holds bool, output, format string, args ...any) {
	finding := "  FINDING: " + fmt.Sprintf(format, args...)
	if !holds && !slices.ContainsFunc(l.history, func(line string) bool { return strings.HasSuffix(line, finding) }) {
		l.note("%s", finding)
		l.t.Errorf("%s\n%s", finding, output)
	}
}

// begin starts a new server, which must choose a layout that it does not advise against.
func (l *life) begin(shapes ...shape) {
	l.note("first start with %v", shapes)
	for _, s := range shapes {
		l.disks = append(l.disks, l.newDisk(s))
	}
	if len(shapes) > 2 && l.forgetsMount {
		l.startWithoutMount(l.disks[len(shapes)-1])
	}
	l.start()
	require.Nil(l.t, l.settle(), "a new server is blocked")
	st := l.status()
	advisesChange := st.Usable.Better != nil || st.Layout != nil && st.Layout.IsBetter
	l.expect(!advisesChange, l.plainStatus(), "a new server advises another layout")
	survived, _ := l.claimedLosses()
	require.Equal(l.t, min(len(shapes)-1, 2), survived, "the lost disks that a new server survives")
	l.run("repair set --replace-after 10s")
	require.NoError(l.t, l.gateway().MakeBucket(l.ctx, plainBucket))
	require.NoError(l.t, l.gateway().Versions().CreateBucket(l.ctx, versionedBucket, false))
	l.writeFiles(16)
}

func (l *life) startWithoutMount(d *disk) {
	l.note("  forget to mount %s at first", d)
	l.destroy(d)
	require.ErrorIs(l.t, l.tryStart(), harness.ErrEnded, "the first start has taken a bare mount point for a disk")
	require.Contains(l.t, l.log.String(), "mount")
	l.format(d, d.shape)
}

// finishStep waits for the work of a step. While an obstacle blocks that, it checks the claims, and follows the advice.
func (l *life) finishStep() {
	for round := 0; ; round++ {
		o := l.settle()
		l.checkIntact(o != nil)
		if o == nil {
			break
		}
		l.note("  blocked: %s %s", o.Cause, o.Remedy)
		require.False(l.t, l.mustEnd, "a command has accepted a change that cannot end")
		require.Less(l.t, round, 4, "the advice does not lead around the obstacle")
		text := l.plainStatus()
		cause := o.Cause
		if o.Kind == "disk_away" { // the disk has a finding of its own, and is named only there
			cause = "The repair cannot end until each lost disk is back or replaced."
		}
		l.expect(strings.Contains(text, cause) && strings.Contains(text, "Next: "), text, "the status does not name the obstacle and a next step")
		l.expect(!waitAdvice.MatchString(text), text, "the status advises to wait for work that cannot end")
		if round == 0 {
			l.checkSurvives()
			l.settle()
		}
		l.follow(*o)
	}
	for _, d := range l.leaving {
		require.Nil(l.t, storeOf(l.status(), d), "%s was not removed", d)
		l.forget(d)
	}
	survived, _ := l.claimedLosses()
	require.GreaterOrEqual(l.t, survived, l.wantedLosses, "the files survive less than the operator has asked for")
	l.mustEnd, l.leaving, l.wantedLosses = false, nil, 0
	_, room, _ := strings.Cut(l.plainStatus(), "oom for ")
	room, _, _ = strings.Cut(room, "\n")
	l.note("  settled: %d MiB of files survive %d of %d disks; room for %s", l.size()>>20, survived, len(l.working()), room)
}

func TestRandomLife(t *testing.T) {
	first, steps := *firstSeed, *stepCount
	switch {
	case first == 0 && longtest.Short():
		first, steps = shortSeed, shortSteps
	case first == 0:
		first = uint64(time.Now().Unix())
	}
	for seed := first; seed < first+uint64(*seedCount); seed++ {
		t.Run(fmt.Sprint("seed-", seed), func(t *testing.T) {
			l := newLife(t, seed)
			shapes := make([]shape, pick(l, []int{1, 2, 3, 4, 4, 4, 4, 5, 6}))
			for i := range shapes {
				shapes[i] = l.randomShape()
			}
			l.forgetsMount = l.rng.IntN(3) == 0
			l.begin(shapes...)
			if seed%3 == 0 { // only then do most changes depend on the space
				l.fill(60)
			}
			checks := []func(){l.checkSurvives, l.checkFits} // both after each step would take too long
			for i := range uint64(steps) {
				l.settle()
				l.randomStep()
				l.finishStep()
				checks[(seed+i)%2]()
			}
			l.checkIntact(l.settle() != nil)
		})
	}
}

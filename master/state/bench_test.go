package state

import (
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// situations prepare a fleet for the step that a benchmark repeats.
var situations = []struct {
	name    string
	prepare func(*fleet)
}{
	{"idle", func(*fleet) {}},
	{"host-lost", func(f *fleet) { f.setAlive(false, firstHost()...) }},
	{"host-awaited", func(f *fleet) {
		f.setAlive(false, firstHost()...)
		f.settle()
	}},
	{"host-given-up", func(f *fleet) {
		f.setAlive(false, firstHost()...)
		f.settle()
		f.copyFor(time.Hour)
	}},
	{"host-drained", (*fleet).drainHost},
	{"host-added", func(f *fleet) {
		for range disksPerHost {
			f.execute(Command{AddStore: &AddStore{Store: f.startDisk(len(f.st.Stores))}})
		}
		f.settle()
	}},
}

func benchmarkFleets(b *testing.B, step func(*State, Observed)) {
	for _, disks := range []int{60, 600} {
		for _, code := range layouts {
			b.Run(fleetName(disks, code), func(b *testing.B) {
				whole := newFleet(b, disks, code)
				for _, s := range situations {
					b.Run(s.name, func(b *testing.B) {
						f := whole.clone()
						s.prepare(f)
						began := cpuTime(b)
						for b.Loop() {
							step(f.st, f.obs)
						}
						b.ReportMetric((cpuTime(b)-began).Seconds()*1e3/float64(b.N), "cpu-ms/op")
					})
				}
			})
		}
	}
}

// BenchmarkFailover measures a step without the search for moves.
func BenchmarkFailover(b *testing.B) {
	benchmarkFleets(b, func(st *State, obs Observed) {
		obs.Limits.Rebalance = false
		Next(st, obs)
	})
}

func BenchmarkMoves(b *testing.B) {
	benchmarkFleets(b, func(st *State, obs Observed) { Next(st, obs) })
}

// BenchmarkStatus measures the planner's part of `catena status`.
func BenchmarkStatus(b *testing.B) {
	benchmarkFleets(b, func(st *State, obs Observed) {
		Explain(st, obs)
		Predict(st, obs)
	})
}

func BenchmarkAdvice(b *testing.B) {
	var adviser Adviser
	benchmarkFleets(b, func(st *State, obs Observed) {
		_, err := adviser.Advise(st, obs, LayoutQuery{})
		require.NoError(b, err)
	})
}

// cpuTime includes the garbage collector, and depends less on other processes than the elapsed time does.
func cpuTime(b *testing.B) time.Duration {
	var u syscall.Rusage
	require.NoError(b, syscall.Getrusage(syscall.RUSAGE_SELF, &u))
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

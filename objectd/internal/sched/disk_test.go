package sched

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"catena/chain"

	"github.com/stretchr/testify/require"
)

// hardDisk serves one operation at a time, in their order. All its times are simulated.
type hardDisk struct {
	Disk
	arm      chan struct{}
	settings atomic.Pointer[chain.RepairSettings]
	stop     chan struct{}
	running  sync.WaitGroup
}

func duration(bytes int) time.Duration {
	return 8*time.Millisecond + time.Duration(bytes)*time.Second/150e6
}

func onHardDisk(t *testing.T, name string, s chain.RepairSettings, f func(*testing.T, *hardDisk)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			d := &hardDisk{arm: make(chan struct{}, 1), stop: make(chan struct{})}
			d.settings.Store(&s)
			d.repeat(1, func() int {
				d.Tick(*d.settings.Load())
				time.Sleep(50 * time.Millisecond)
				return 0
			})
			defer d.running.Wait()
			defer close(d.stop)
			f(t, d)
		})
	})
}

// use returns the time that the operation has taken from the disk.
func (d *hardDisk) use(bytes int) int {
	d.arm <- struct{}{}
	time.Sleep(duration(bytes))
	<-d.arm
	return int(duration(bytes))
}

// repeat runs n loops, and sums their results.
func (d *hardDisk) repeat(n int, step func() int) *atomic.Int64 {
	sum := new(atomic.Int64)
	for range n {
		d.running.Go(func() {
			for {
				select {
				case <-d.stop:
					return
				default:
					sum.Add(int64(step()))
				}
			}
		})
	}
	return sum
}

func (d *hardDisk) clientsOf(n, size int, pause time.Duration) *atomic.Int64 {
	return d.repeat(n, func() int {
		time.Sleep(pause)
		d.Enter(SeekCost + size)
		defer d.Leave(SeekCost + size)
		return d.use(size)
	})
}

// write takes one turn, and returns its size.
func (d *hardDisk) write(u Urgency) (size int) {
	w := NewWaiter(func() Urgency { return u })
	d.Ask(w, 0, chain.MaxChunk)
	defer d.End(w, 0)
	select {
	case size = <-w.Turns:
		d.Receive(w, 0, size)
		d.use(size)
	case <-d.stop:
	}
	return size
}

func (d *hardDisk) writes(u Urgency) *atomic.Int64 {
	return d.repeat(16, func() int { return int(duration(d.write(u))) })
}

func (d *hardDisk) reads(u Urgency) *atomic.Int64 {
	return d.repeat(8, func() int {
		defer d.Read(d.stop, u, MaxTurn)()
		return d.use(MaxTurn)
	})
}

// part returns by how much a sum grows in each nanosecond.
func part(sum *atomic.Int64) float64 {
	time.Sleep(2 * time.Second)
	before := sum.Load()
	time.Sleep(20 * time.Second)
	return float64(sum.Load()-before) / float64(20*time.Second)
}

const repair = LastCopy + 1

func TestCopiesGetTheirShareOrWhatClientsLeave(t *testing.T) {
	for name, c := range map[string]struct {
		share         uint8
		urgency       Urgency
		clients, size int
		pause         time.Duration
		want          float64
	}{
		"idle":          {10, Move, 0, 0, 0, 1},
		"light load":    {40, repair, 1, 100, 100 * time.Millisecond, 0.92},
		"one client":    {40, repair, 1, 100, 200 * time.Microsecond, 0.4},
		"many clients":  {40, repair, 16, 100, 0, 0.4},
		"long queue":    {40, repair, 48, 100, 0, 0.4},
		"large objects": {40, repair, 8, 4 << 20, 0, 0.4},
		"low share":     {10, repair, 8, 100, 0, 0.1},
		"high share":    {75, repair, 8, 100, 0, 0.75},
		"last copy":     {40, LastCopy, 8, 100, 0, 0.7},
		"move":          {40, Move, 8, 100, 0, 0.2},
	} {
		for side, start := range map[string]func(*hardDisk, Urgency) *atomic.Int64{"target": (*hardDisk).writes, "source": (*hardDisk).reads} {
			onHardDisk(t, name+"/"+side, chain.RepairSettings{Share: c.share}, func(t *testing.T, d *hardDisk) {
				clients, copies := d.clientsOf(c.clients, c.size, c.pause), start(d, c.urgency)
				got := part(copies)
				require.Greater(t, got, c.want-0.07)
				require.Less(t, got, c.want+0.11) // it depends on the order in which both sides have entered the queue
				require.Greater(t, got+part(clients), 0.95, "the disk was idle")
			})
		}
	}
}

func TestCapChangesWhileCopiesRun(t *testing.T) {
	onHardDisk(t, "repair", chain.RepairSettings{}, func(t *testing.T, d *hardDisk) {
		bytes := d.repeat(16, func() int { return d.write(LastCopy) })
		for _, limit := range []int64{50 << 20, 1 << 20, 100 << 20} {
			d.settings.Store(&chain.RepairSettings{Cap: limit})
			time.Sleep(5 * time.Second)
			require.InEpsilon(t, limit, part(bytes)*1e9, 0.06)
			require.False(t, d.Yields())
		}
	})
	onHardDisk(t, "blocked chain", chain.RepairSettings{Cap: 1 << 20, Share: 1}, func(t *testing.T, d *hardDisk) {
		d.clientsOf(1, 100, 0)
		require.Greater(t, part(d.writes(Blocked)), 0.9)
	})
}

func TestFewestCopiesGoFirst(t *testing.T) {
	onHardDisk(t, "target", chain.RepairSettings{}, func(t *testing.T, d *hardDisk) {
		for _, u := range []Urgency{Move, repair + 1, repair, LastCopy, Blocked} {
			require.Greater(t, part(d.writes(u)), 0.99, "urgency %d", u)
		}
	})
	onHardDisk(t, "source", chain.RepairSettings{}, func(t *testing.T, d *hardDisk) {
		moves := d.reads(Move)
		require.Greater(t, part(d.reads(LastCopy)), 0.9)
		require.Positive(t, part(moves), "their target would take the source for silent")
	})
}

func TestSilentSourceStopsOnlyItsOwnCopies(t *testing.T) {
	onHardDisk(t, "target", chain.RepairSettings{}, func(t *testing.T, d *hardDisk) {
		silent := &Waiter{func() Urgency { return LastCopy }, make(chan int, 100)}
		for id := range uint64(100) {
			d.Ask(silent, id, MaxTurn)
		}
		time.Sleep(patience)
		require.Greater(t, part(d.writes(Move)), 0.99)
		require.Len(t, silent.Turns, 2*minWindow/MaxTurn, "the window of a disk without clients")
	})
}

func TestMovesThatWaitForTheirSourceDelayNoRepair(t *testing.T) {
	onHardDisk(t, "target", chain.RepairSettings{}, func(t *testing.T, d *hardDisk) {
		for range 10 {
			d.Ask(NewWaiter(func() Urgency { return Move }), 0, MaxTurn)
		}
		began := time.Now()
		d.write(repair)
		require.Equal(t, duration(MaxTurn), time.Since(began))
	})
}

// Each reader moves its turn in small reads, as the kernel does.
func TestTwoStreamsAlternateInWholeTurns(t *testing.T) {
	onHardDisk(t, "source", chain.RepairSettings{}, func(t *testing.T, d *hardDisk) {
		var last, seeks atomic.Int64
		stream := func(turn int) *atomic.Int64 {
			return d.repeat(1, func() int {
				defer d.Read(d.stop, repair, turn)()
				for range turn / chain.MaxFrame {
					if last.Swap(int64(turn)) != int64(turn) {
						seeks.Add(1)
					}
					time.Sleep(2 * time.Millisecond)
				}
				return 1
			})
		}
		batches, pages := stream(MaxBatch), stream(MaxTurn)
		time.Sleep(10 * time.Second)
		require.InDelta(t, batches.Load(), pages.Load(), 1)
		require.InDelta(t, 2*batches.Load(), seeks.Load(), 3)
	})
}

func TestAClientWaitsForAtMostTwoBatches(t *testing.T) {
	onHardDisk(t, "target", chain.RepairSettings{}, func(t *testing.T, d *hardDisk) {
		batches := d.repeat(2, func() int {
			size := d.BatchSize()
			end, _ := d.Write(d.stop, func() Urgency { return repair }, size)
			defer end()
			return d.use(size)
		})
		require.Greater(t, part(batches), 0.99)
		for i := range 100 {
			time.Sleep(time.Second)
			began := time.Now()
			d.Enter(SeekCost)
			d.use(100)
			d.Leave(SeekCost)
			limit := duration(maxWindow / 2)
			if i == 0 {
				limit = duration(MaxBatch)
			}
			require.LessOrEqual(t, time.Since(began), 2*limit+duration(100))
		}
	})
}

func TestUrgencyOf(t *testing.T) {
	require.Equal(t, repair, UrgencyOf(&chain.Config{Kind: chain.KindIndex, Factor: 4, MinAck: 2, Serving: make([]chain.ReplicaID, 3)}))
	for members, want := range []Urgency{Blocked, LastCopy, 2, 3, Move, Move} {
		require.Equal(t, want, UrgencyOf(&chain.Config{Factor: 4, MinAck: 1, Serving: make([]chain.ReplicaID, members)}))
	}
}

package master

import (
	"bytes"
	"context"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"catena/chain"
	"catena/chain/longtest"

	"github.com/stretchr/testify/require"
)

// slowDown sets the duration of each sync on the disks.
func slowDown(d time.Duration, disks ...*disk) {
	for _, k := range disks {
		k.slow.Store(int64(d))
	}
}

// ballot is the leader and its Raft term.
type ballot struct {
	leader chain.StoreID
	term   uint64
}

func (w *world) ballot() ballot {
	v := w.srv.leader()
	if v == nil {
		return ballot{}
	}
	return ballot{v.store, v.raft.CurrentTerm()}
}

// TestSlowDisksKeepTheLeader sends commands for some minutes while disks are slow.
func TestSlowDisksKeepTheLeader(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	for name, slow := range map[string]func(leader *disk, all []*disk) []*disk{
		"all":          func(_ *disk, all []*disk) []*disk { return all },
		"the leader's": func(leader *disk, _ []*disk) []*disk { return []*disk{leader} },
		"one follower's": func(leader *disk, all []*disk) []*disk {
			if all[0] == leader {
				return all[1:2]
			}
			return all[:1]
		},
	} {
		for _, took := range []time.Duration{time.Second, 4 * time.Second, 10 * time.Second} {
			t.Run(name+" "+took.String(), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					w := newWorld(t, 3)
					w.start()
					defer w.stop()
					before := w.ballot()
					slowDown(took, slow(w.disk(before.leader), w.disks)...)
					done := make(chan struct{})
					go func() {
						defer close(done)
						for i := range 10 {
							ctx, cancel := context.WithTimeout(t.Context(), 5*took)
							defer cancel()
							// Above the number of stores, the factor changes no chain. Otherwise the next command
							// could outdate a plan of the driver, whose changes would then be refused.
							require.NoError(t, w.srv.SetFactor(ctx, uint8(4+i%2)))
						}
					}()
					for begun := time.Now(); time.Since(begun) < 3*time.Minute; time.Sleep(100 * time.Millisecond) {
						require.Equal(t, before, w.ballot())
					}
					<-done
					require.EqualValues(t, 3, w.metric("catena_master_voters"))
					require.Zero(t, w.metric("catena_master_changes_failed_total"))
					slowDown(0, w.disks...)
					time.Sleep(3 * took) // let running calls finish
				})
			})
		}
	}
}

func TestAVoterThatDiesWhileDisksAreSlowIsReplacedAtOnce(t *testing.T) {
	const took = 3 * time.Second
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 4)
		w.start()
		defer w.stop()
		before := w.ballot()
		slowDown(took, w.disks...)
		go func() { _ = w.srv.SetFactor(t.Context(), 2) }() // an entry is being replicated
		time.Sleep(took + took/2)
		w.fail(before.leader)
		// Both followers finish their write. Then follow the three writes of a candidate, those
		// of a vote, and one entry on both disks. Rarely, the first election is lost and a second one needed.
		elected := w.waitFor("another leader", time.Minute, func() bool { return !w.ballot().leader.IsZero() })
		require.LessOrEqual(t, elected, 12*took)
		require.NotEqual(t, before.leader, w.ballot().leader)
		w.waitFor("the spare directory votes", 30*took, func() bool {
			return len(w.voted()) == 3 && !slices.Contains(w.voted(), before.leader)
		})
		slowDown(0, w.disks...)
		time.Sleep(3 * took)
	})
}

func TestAStartWithSlowDisksNeedsOneElection(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	for _, took := range []time.Duration{50 * time.Millisecond, 250 * time.Millisecond, time.Second, 4 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 3)
			w.start()
			before := w.ballot()
			w.stop()
			slowDown(took, w.disks...)
			begun := time.Now()
			w.start()
			defer w.stop()
			require.LessOrEqual(t, time.Since(begun), 9*took)
			after := w.ballot()
			require.Equal(t, before.term+1, after.term)
			time.Sleep(3 * time.Minute)
			require.Equal(t, after, w.ballot())
			slowDown(0, w.disks...)
			time.Sleep(3 * took)
		})
	}
}

// A leader without a majority steps down by itself only after a minute. Operators' commands used to
// wait for a leader until they timed out, or gave advice that needs one.
func TestALeaderWithoutAMajorityDoesNotCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.start()
		defer w.stop()
		leader := w.ballot().leader
		for _, d := range w.disks {
			if d.id != leader {
				w.fail(d.id)
			}
		}
		synctest.Wait()
		require.Zero(t, w.metric("catena_master_leader"))
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		begun := time.Now()
		require.ErrorIs(t, w.srv.SetFactor(ctx, 2), ErrNoMajority)
		require.ErrorIs(t, w.srv.Force(ctx, Force{Chain: 1, Reason: "test"}), ErrNoMajority)
		_, err := w.srv.PreviewFactor(2)
		require.ErrorIs(t, err, ErrNoMajority)
		require.Zero(t, time.Since(begun))
	})
}

// TestAFailedVoterChangeIsLogged moves a voter to a spare directory while no change is committed
// in time.
func TestAFailedVoterChangeIsLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		w := newWorld(t, 4)
		w.log = slog.New(slog.NewTextHandler(&log, nil))
		w.timing.Apply = 3 * time.Second
		w.start()
		defer w.stop()
		leader := w.ballot().leader
		slowDown(2*time.Second, w.disks...)
		for _, d := range w.disks[:3] {
			if d.id != leader {
				w.fail(d.id)
				break
			}
		}
		w.waitFor("a voter on the spare", 5*time.Minute, func() bool { return len(w.voted()) == 3 && slices.Contains(w.voted(), storeID(4)) })
		slowDown(0, w.disks...)
		time.Sleep(10 * time.Second)
		for _, line := range bytes.Split(log.Bytes(), []byte("\n")) {
			if bytes.Contains(line, []byte("level=INFO")) {
				require.NotContains(t, string(line), "err=")
			}
		}
		require.Contains(t, log.String(), "; will retry")
	})
}

package master

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"catena/chain"
	"catena/chain/longtest"
	"catena/master/raftlog"

	"github.com/stretchr/testify/require"
)

// The tests in this file expect a leader within 10 s, on disks that need up to 0.1 s for a sync.
// Raft's own timeouts are a minute.
const withoutTimeout = 10 * time.Second

// elected waits for a leader.
func (w *world) elected() {
	w.t.Helper()
	w.waitFor("a leader", withoutTimeout, func() bool { return w.srv.leader() != nil })
}

// setVote records in a voter's files that it voted for candidate in the next term.
func (w *world) setVote(d, candidate *disk) {
	l, err := raftlog.Open(raftlog.Config{FS: d.fs(w.t), Voter: d.id.String()})
	require.NoError(w.t, err)
	term, err := l.GetUint64([]byte("CurrentTerm"))
	require.NoError(w.t, err)
	require.NoError(w.t, l.SetUint64([]byte("CurrentTerm"), term+1))
	require.NoError(w.t, l.SetUint64([]byte("LastVoteTerm"), term+1))
	require.NoError(w.t, l.Set([]byte("LastVoteCand"), []byte(serverAddr(candidate.id))))
	require.NoError(w.t, l.Close())
}

// TestARefusedCandidateDoesNotDelayTheElection starts without the disk of a candidate. One
// voter has voted for that candidate. The other one does not know its term, and starts an election
// in the same term.
func TestARefusedCandidateDoesNotDelayTheElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.start()
		w.stop()
		w.setVote(w.disks[1], w.disks[2])
		w.disks = w.disks[:2]
		w.launch()
		defer w.stop()
		w.elected()
	})
}

// TestASplitVoteIsFollowedByAnotherElection makes the two remaining voters candidates at the same
// time. That happens when the process was stopped for longer than Timing.Election.
func TestASplitVoteIsFollowedByAnotherElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.start()
		defer w.stop()
		slowDown(100*time.Millisecond, w.disks...)
		leader := w.ballot().leader
		w.srv.guard.electing.Store(true) // keeps the guard from starting an election
		w.fail(leader)
		for _, v := range w.srv.local.live() {
			go func() { _ = w.srv.local.hub.StartElection(serverAddr(v.store)) }()
		}
		time.Sleep(time.Second)
		require.Nil(t, w.srv.leader(), "each has voted for itself")
		w.srv.guard.electing.Store(false)
		w.elected()
	})
}

// failAtEachStep repeatedly starts masters on disks of different speed. It calls harm a little
// later each time, until the election is over before.
func failAtEachStep(t *testing.T, harm func(w *world, lost int)) {
	for _, slow := range [][]time.Duration{{10, 50, 10}, {10, 100, 50}} {
		for at := 5 * time.Millisecond; at < 200*time.Millisecond; at += 7 * time.Millisecond {
			for lost := range 3 {
				synctest.Test(t, func(t *testing.T) {
					w := newWorld(t, 3)
					w.start()
					w.stop()
					for i, d := range w.disks {
						slowDown(slow[i]*time.Millisecond, d)
					}
					w.launch()
					time.Sleep(at)
					harm(w, lost)
					w.elected()
					w.stop()
					time.Sleep(time.Second) // let running calls finish
				})
			}
		}
	}
}

func TestADiskThatFailsDuringAnElectionCostsNoTimeout(t *testing.T) {
	longtest.Skip(t)
	failAtEachStep(t, func(w *world, lost int) { w.fail(w.disks[lost].id) })
}

// TestAPowerCutDuringAnElectionCostsNoTimeout cuts the power and loses one disk.
func TestAPowerCutDuringAnElectionCostsNoTimeout(t *testing.T) {
	longtest.Skip(t)
	failAtEachStep(t, func(w *world, lost int) {
		var left []*disk
		for i, d := range w.disks {
			if i != lost {
				left = append(left, &disk{id: d.id, mem: d.mem.CrashClone(0, 1)})
			}
		}
		recorded := slices.Clone(w.voted())
		w.stop()
		w.disks, w.recorded = left, recorded
		w.launch()
	})
}

// TestALoneVoterStartsNoElections leaves one voter of three. It cannot win, and each election costs
// writes.
func TestALoneVoterStartsNoElections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.start()
		defer w.stop()
		for _, id := range []chain.StoreID{storeID(1), storeID(2)} {
			w.fail(id)
		}
		time.Sleep(10 * time.Second)
		term := w.srv.local.live()[0].raft.CurrentTerm()
		time.Sleep(30 * time.Second)
		require.Equal(t, term, w.srv.local.live()[0].raft.CurrentTerm())
	})
}

// A leader's disk may fail between its election and its first map. No state is known then, and the driver's
// remaining steps crashed the process.
func TestALeaderMayDieBeforeItsFirstMap(t *testing.T) {
	withNetwork(t, func(t *testing.T, w *world) {
		v := w.srv.leader()
		servers := v.servers()
		for _, live := range w.srv.local.live() {
			live.log.Kill(errDisk)
		}
		synctest.Wait()
		require.Empty(t, w.srv.local.live())
		w.srv.pub.last.Store(nil)
		require.NotPanics(t, func() { (&driver{s: w.srv}).recordNodes(v) })
		require.NotPanics(t, func() { (&driver{s: w.srv}).markStarted(v) })
		require.NotPanics(t, func() { (&driver{s: w.srv}).mostSharing(v, servers) })
	})
}

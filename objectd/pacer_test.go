package objectd

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"catena/chain"
	"catena/chain/index"

	"github.com/stretchr/testify/require"
)

// fakeJoiner records its turns.
type fakeJoiner struct {
	is    urgency
	mu    sync.Mutex
	turns []int
}

func (j *fakeJoiner) urgency() urgency { return j.is }

func (j *fakeJoiner) beginTurn(_ uint64, bytes int) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.turns = append(j.turns, bytes)
}

// take returns the sizes of the turns since the last call.
func (j *fakeJoiner) take() (turns []int) {
	synctest.Wait()
	j.mu.Lock()
	defer j.mu.Unlock()
	turns, j.turns = j.turns, nil
	return turns
}

func TestTurnsOverlapWithoutClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p pacer
		j := &fakeJoiner{is: urgencyMove}
		for id := range uint64(6) {
			p.ask(j, id, chain.MaxChunk)
		}
		require.Equal(t, []int{fastTurn, fastTurn, fastTurn, fastTurn}, j.take())
		p.end(j, 0)
		require.Len(t, j.take(), 1)
		time.Sleep(turnTimeout)
		p.tick()
		require.Len(t, j.take(), 1, "a source that does not respond blocks nobody for long")
	})
}

func TestTurnsYieldToClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p pacer
		move, repair := &fakeJoiner{is: urgencyMove}, &fakeJoiner{is: urgencyRepair}
		p.yield()
		p.ask(move, 1, chain.MaxChunk)
		p.ask(repair, 1, chain.MaxChunk)
		require.Equal(t, []int{slowTurn}, move.take())
		time.Sleep(20 * time.Millisecond)
		p.ask(move, 1, chain.MaxChunk)
		time.Sleep(minRestFactor*20*time.Millisecond - 1)
		require.Empty(t, repair.take())
		time.Sleep(time.Nanosecond)
		require.Equal(t, []int{slowTurn}, repair.take(), "repairs go first")

		time.Sleep(time.Second)
		p.ask(repair, 1, chain.MaxChunk)
		time.Sleep(maxRest)
		require.Len(t, repair.take(), 1, "no load starves a repair")
		require.Empty(t, move.take())

		time.Sleep(busyFor)
		p.tick()
		require.Equal(t, []int{fastTurn}, move.take(), "the clients are gone")
	})
}

func TestUrgentJoinersDoNotRest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p pacer
		repair, last, blocked := &fakeJoiner{is: urgencyRepair}, &fakeJoiner{is: urgencyLastCopy}, &fakeJoiner{is: urgencyBlocked}
		p.yield()
		p.ask(repair, 1, chain.MaxChunk)
		p.ask(last, 1, chain.MaxChunk)
		time.Sleep(10 * time.Millisecond)
		p.ask(repair, 1, chain.MaxChunk)
		time.Sleep(10 * time.Millisecond)
		p.ask(last, 1, chain.MaxChunk)
		require.Equal(t, []int{slowTurn, slowTurn}, last.take())
		p.ask(blocked, 1, chain.MaxChunk)
		p.ask(blocked, 2, chain.MaxChunk)
		require.Equal(t, []int{fastTurn, fastTurn}, blocked.take())
		require.Len(t, repair.take(), 1)
	})
}

func TestPaceAppliesOnlyToChunksThatRest(t *testing.T) {
	var p pacer
	applies := func() bool { _, ok := p.currentPace(); return ok }
	move := &fakeJoiner{is: urgencyMove}
	p.ask(move, snapshotID, 100)
	require.False(t, applies())
	p.ask(move, 1, 100)
	require.True(t, applies())
	p.ask(&fakeJoiner{is: urgencyLastCopy}, 1, 100)
	p.ask(move, 1, 50)
	require.False(t, applies())
}

// Regression: the joiners of a disk alternated, so all their chains changed epochs in the same second.
func TestJoinersFinishOneAfterTheOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p pacer
		first, second, tablet := &fakeJoiner{is: urgencyLastCopy}, &fakeJoiner{is: urgencyLastCopy}, &fakeJoiner{is: urgencyLastCopy}
		p.yield()
		p.ask(first, 1, 100)
		p.ask(second, 1, 100)
		p.ask(first, 2, 200)
		p.end(first, 1)
		require.Equal(t, []int{100, 200}, first.take())
		p.ask(tablet, snapshotID, 300)
		p.end(first, 2)
		require.Equal(t, []int{300}, tablet.take(), "a snapshot must finish before its log is full")
		require.Empty(t, second.take())
		p.end(tablet, snapshotID)
		require.Equal(t, []int{100}, second.take())
	})
}

func TestASilentSourceStarvesNoOtherJoiner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p pacer
		silent, other := &fakeJoiner{is: urgencyLastCopy}, &fakeJoiner{is: urgencyLastCopy}
		p.yield()
		p.ask(silent, 1, 100)
		p.ask(silent, 2, 100)
		p.ask(other, 1, 100)
		time.Sleep(turnTimeout)
		p.yield()
		p.tick()
		require.Len(t, other.take(), 1)
	})
}

func TestLightLoadKeepsANodeBusy(t *testing.T) {
	var l clientLoad
	for i, c := range []struct {
		requests int64
		isBusy   bool
	}{{4, false}, {5, true}, {2, true}, {1, false}, {2, false}} {
		l.requests.Add(c.requests)
		l.check()
		require.Equal(t, c.isBusy, l.isBusy(), "second %d", i)
	}
}

func TestUrgencyOfChains(t *testing.T) {
	for _, c := range []struct {
		serving, factor, minAck uint8
		want                    urgency
	}{{1, 3, 2, urgencyBlocked}, {1, 3, 1, urgencyLastCopy}, {2, 3, 2, urgencyRepair}, {3, 3, 2, urgencyMove}, {1, 1, 1, urgencyMove}} {
		require.Equal(t, c.want, urgencyOf(&chain.Config{Serving: make([]chain.ReplicaID, c.serving), Factor: c.factor, MinAck: c.minAck}), "%+v", c)
	}
}

// A snapshot that is too slow for the writes to its tablet starts over, and might never end.
func TestSnapshotStopsYieldingBeforeItsLogIsFull(t *testing.T) {
	r := &indexReplica{}
	r.conf.Store(&chain.Config{Serving: make([]chain.ReplicaID, 2), Factor: 3, MinAck: 2})
	r.pace.noteAttempt()
	r.pace.hasMore = true
	e := &index.Entry{Payload: make([]byte, 1<<20)}
	for range joinLimits.JoinBytes >> 21 {
		r.pace.noteEntry(e)
	}
	require.Equal(t, urgencyRepair, r.urgency())
	r.pace.noteEntry(e)
	require.Equal(t, urgencyBlocked, r.urgency())
	r.pace.noteAttempt()
	require.Equal(t, urgencyBlocked, r.urgency(), "the second attempt never yields")
}

// Regression: progress was known only in whole chunks, so estimates were wrong by a second in either direction.
func TestUnfinishedChunksCountAsProgress(t *testing.T) {
	var p pacer
	j, other := &fakeJoiner{}, &fakeJoiner{}
	p.ask(j, 1, 1000)
	p.ask(j, 2, 500)
	p.ask(other, 1, 900)
	require.Zero(t, p.received(j))
	p.ask(j, 1, 700)
	p.ask(j, 2, 450)
	p.ask(other, 1, 100)
	require.EqualValues(t, 350, p.received(j))
	p.end(j, 1)
	require.EqualValues(t, 50, p.received(j), "the store counts a finished chunk")
}

// Regression: a rebuild began at the pace of copies, whose turns are shorter. The pace was halved after ten seconds, so all earlier
// estimates were wrong. The turns here are as long as those of a rebuild on two busy cores.
func TestARebuildKeepsItsFirstPace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p pacer
		j, turns := &fakeJoiner{is: urgencyRepair}, 0
		for began := time.Now(); time.Since(began) < 3*paceWindow; turns++ {
			p.yield()
			p.ask(j, rebuildID, slowTurn)
			for len(j.take()) == 0 {
				time.Sleep(ms)
			}
			time.Sleep(22 * ms)
			p.end(j, rebuildID)
		}
		rate, _ := p.currentPace()
		require.EqualValues(t, InitialPace, rate)
		require.InEpsilon(t, InitialPace*3*paceWindow.Seconds(), DecodeCost(int64(turns*slowTurn)), 0.02)
	})
}

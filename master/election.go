package master

import (
	"slices"

	"github.com/hashicorp/raft"
)

// This file starts elections and ends those that no candidate can win. Raft decides who
// becomes the leader. This code only avoids waiting for its timeouts, and only while all
// voters belong to this process. succession.go does so for a leader on another node.

// elect asks the voter with the longest log to become a candidate, unless there is a leader
// or an equally good candidate.
func (g *guard) elect() {
	live := g.s.local.live()
	if slices.ContainsFunc(live, func(v *voter) bool { return v.raft.State() == raft.Leader }) {
		return // even one without a majority: then no candidate can get one
	}
	best := candidate(live)
	if best == nil || !g.s.isLocal(best) || best.raft.State() != raft.Follower || !g.electing.CompareAndSwap(false, true) {
		return
	}
	g.s.tasks.Go(func() {
		defer g.electing.Store(false)
		g.startElection(best)
	})
}

func (g *guard) startElection(v *voter) {
	if err := g.s.local.hub.StartElection(serverAddr(v.store)); err != nil {
		g.s.cfg.Logger.Debug("failed to start an election", "voter", shortID(v.store), "err", err)
	}
}

// candidate returns the voter that can win an election: the one with the longest log. Among
// equals it prefers one that is already a candidate.
func candidate(live []*voter) (best *voter) {
	var term, index uint64
	for _, v := range live {
		if !v.votes() {
			continue
		}
		t, i := v.lastEntry()
		longer := t > term || t == term && i > index
		standing := t == term && i == index && v.raft.State() == raft.Candidate
		if best == nil || longer || standing {
			best, term, index = v, t, i
		}
	}
	return best
}

// An election is lost after lostAfter ticks without progress. That time doubles with each
// lost election in a row, up to maxDoublings times, because a busy machine may need more
// than four ticks to finish one.
const (
	lostAfter    = 4
	maxDoublings = 6
)

// endLostElection makes the candidates step down if none of them can win, so that elect can
// start over. That happens when the other voters have voted for themselves or for a
// candidate that died. Raft would wait for Timing.Election.
func (g *guard) endLostElection() {
	live := g.s.local.live()
	if slices.ContainsFunc(live, func(v *voter) bool { return v.raft.State() == raft.Leader }) {
		g.lostElections = 0
	}
	if g.election.observe(electionProgress(live)) < lostAfter<<min(g.lostElections, maxDoublings) {
		return
	}
	best := candidate(live)
	if best == nil || !g.s.isLocal(best) || !g.s.hasQuorum(best) || !g.electing.CompareAndSwap(false, true) {
		return
	}
	g.election = stallCounter{}
	g.lostElections++
	g.s.tasks.Go(func() {
		defer g.electing.Store(false)
		g.stepDown(live)
	})
}

// electionProgress returns a number that stays the same only while an election makes no progress,
// because each step of an election writes to a disk. It returns 0 if there is no election, or
// while a write is running, because that may take long.
func electionProgress(live []*voter) (progress int) {
	standing := false
	for _, v := range live {
		begun, oldest := v.log.Calls()
		if oldest != 0 || v.raft.State() == raft.Leader {
			return 0
		}
		standing = standing || v.raft.State() == raft.Candidate
		progress += begun
	}
	if !standing {
		return 0
	}
	return progress
}

// stepDown makes all candidates followers in the same new term.
func (g *guard) stepDown(live []*voter) {
	term := uint64(0)
	for _, v := range live {
		term = max(term, v.raft.CurrentTerm()+1)
	}
	g.s.cfg.Logger.Info("no candidate won the election; starting another one", "term", term)
	for _, v := range live {
		if v.raft.State() != raft.Candidate {
			continue
		}
		if err := g.s.local.hub.StepDown(serverAddr(v.store), term); err != nil {
			g.s.cfg.Logger.Debug("failed to make a candidate step down", "voter", shortID(v.store), "err", err)
		}
	}
}

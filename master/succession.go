package master

import (
	"slices"
	"time"

	"catena/chain"

	"github.com/hashicorp/raft"
)

// This file starts an election as soon as a follower knows that the leader on another node is down. Raft's timeouts would delay every
// failover on that node by about a second. An election is always safe, so a false alarm costs only a change of the leader.

// succession is a follower's plan to become a candidate.
type succession struct {
	follower *voter
	leader   raft.ServerID
	// contact is the follower's last contact with the leader.
	contact time.Time
	// rank is the number of running voters that go first. Candidates that start together would split the votes.
	rank int
}

// noteEndedProcess records that a node refuses connections.
func (g *guard) noteEndedProcess(id chain.NodeID) {
	g.s.nodes.lose(id, "its process has ended")
	g.planSuccession(func(at seat) bool { return at.node == id })
}

// noteDeadVoters acts on the dead voters in a node's newest heartbeat.
func (g *guard) noteDeadVoters(id chain.NodeID) {
	o, _ := g.s.nodes.get(id)
	for _, d := range o.dirs {
		if d.Role == RoleDead {
			g.planSuccession(func(at seat) bool { return at == seat{store: d.Store, node: id} })
		}
	}
}

// VoterDied returns a channel that is signaled when a local voter dies. Other nodes should then get a heartbeat at once.
func (s *Server) VoterDied() <-chan struct{} { return s.guard.voterDied }

// planSuccession passes a succession to the guard if isDown returns true for the leader of a local voter.
func (g *guard) planSuccession(isDown func(seat) bool) {
	led := g.s.ledVoter()
	if led == nil {
		return
	}
	_, leader := led.raft.LeaderWithID()
	servers := led.servers()
	isDownLeader := func(sv raft.Server) bool { return sv.ID == leader && isDown(g.s.seatOf(sv)) }
	// A voter that is cut off from the majority cannot win. Its higher term would depose the leader when it returns.
	if !slices.ContainsFunc(servers, isDownLeader) || !g.s.isMajority(led, func(*voter) bool { return true }) {
		return
	}
	running := slices.DeleteFunc(slices.Clone(servers), func(sv raft.Server) bool {
		return sv.Suffrage != raft.Voter || !g.s.runs(g.s.seatOf(sv))
	})
	for rank, sv := range running {
		if v := g.s.local.running(sv.ID); v != nil {
			select {
			case g.successions <- succession{follower: v, leader: leader, contact: v.raft.LastContact(), rank: rank}:
			default:
			}
			return
		}
	}
}

// campaign makes the follower a candidate when its turn comes, unless an earlier one has received its vote.
func (g *guard) campaign(p succession) {
	if !g.electing.CompareAndSwap(false, true) {
		return
	}
	g.s.tasks.Go(func() {
		defer g.electing.Store(false)
		select {
		case <-time.After(time.Duration(p.rank) * g.s.cfg.Timing.Tick):
		case <-g.s.stopping:
			return
		}
		if !p.shouldCampaign() {
			return
		}
		g.s.cfg.Logger.Info("the leading master is down; starting an election", "voter", shortID(p.follower.store))
		g.startElection(p.follower)
	})
}

// shouldCampaign reports whether the follower has no new leader and has granted no vote. A candidate with a shorter log makes it
// forget the old leader, but only a granted vote counts as a contact.
func (p *succession) shouldCampaign() bool {
	r := p.follower.raft
	_, leader := r.LeaderWithID()
	return r.State() == raft.Follower && (leader == p.leader || leader == "" && r.LastContact().Equal(p.contact))
}

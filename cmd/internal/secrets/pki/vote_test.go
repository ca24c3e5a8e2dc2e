package pki

import (
	"errors"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
)

// agreedRound returns a round after which a founds a cluster.
func agreedRound() (round []peerAnswer) {
	peers := []string{"a", "b", "c"}
	for i, name := range peers {
		round = append(round, peerAnswer{peerState: peerState{Process: chain.ID128{byte(i + 1)}, Roles: chain.AllRoles, Peers: peers}, address: name})
	}
	for i := range round {
		round[i].Vote = voteFor(round)
	}
	return round
}

func TestReasonsToWait(t *testing.T) {
	self := agreedRound()[0].peerState
	require.True(t, decide(self, agreedRound()).found)
	require.ErrorContains(t, decide(self, agreedRound()[:1]).wait, "at least two peers")
	for want, change := range map[string]func(r []peerAnswer){
		"c: no such host":                  func(r []peerAnswer) { r[2] = peerAnswer{address: "c", err: errors.New("no such host")} },
		"a and b are the same node":        func(r []peerAnswer) { r[1].Process = r[0].Process },
		"b has another list of peers: b,c": func(r []peerAnswer) { r[1].Peers = []string{"b", "c"} },
		"c: was a member":                  func(r []peerAnswer) { r[2].Veto = "was a member" },
		"c has not reached all peers":      func(r []peerAnswer) { r[2].Vote = chain.ID128{} },
		"a has not reached all peers":      func(r []peerAnswer) { r[2].Process[1]++ },
		"b is about to create":             func(r []peerAnswer) { r[0].Roles = chain.RoleStore },
		"no peer runs":                     func(r []peerAnswer) { r[0].Roles, r[1].Roles, r[2].Roles = 0, 0, 0 },
		"b and c belong to different":      func(r []peerAnswer) { r[1].CA[0], r[2].CA[0] = 1, 2 },
	} {
		round := agreedRound()
		change(round)
		d := decide(self, round)
		require.ErrorContains(t, d.wait, want)
		require.False(t, d.found || len(d.join) > 0, want)
	}
}

// modelHost is a host in TestPeersNeverFormTwoClusters.
type modelHost struct {
	state peerState
	// names maps the peers to hosts, as this host's resolver does.
	names []int
	round []peerAnswer
	// writing is the cluster that it has decided on, but not stored. It answers nobody meanwhile.
	writing chain.ID128
}

// step stores a decision, asks one peer, or ends a round.
func (h *modelHost) step(hosts []modelHost) {
	switch {
	case h.state.isMember():
	case !h.writing.IsZero():
		*h = modelHost{state: peerState{CA: h.writing}}
	case len(h.round) < len(hosts):
		a := peerAnswer{address: h.state.Peers[len(h.round)], err: errors.New("refused")}
		if other := hosts[h.names[len(h.round)]]; other.writing.IsZero() {
			a.peerState, a.err = other.state, nil
		}
		h.round = append(h.round, a)
	default:
		d := decide(h.state, h.round)
		h.state.Vote, h.round = d.vote, nil
		if d.found {
			h.writing = h.state.Process
		} else if len(d.join) > 0 {
			h.writing = d.join[0].CA
		}
	}
}

// Hosts crash, lose their disks and mix up names between any two steps. Once that ends, all must be in one cluster.
func TestPeersNeverFormTwoClusters(t *testing.T) {
	for seed := range uint64(500) {
		rng, hosts := rand.New(rand.NewPCG(seed, 0)), make([]modelHost, 3)
		starts := byte(0)
		startEmpty := func(h *modelHost) {
			starts++
			*h = modelHost{state: peerState{Process: chain.ID128{starts}, Roles: chain.AllRoles, Peers: []string{"a", "b", "c"}}, names: []int{0, 1, 2}}
		}
		for i := range hosts {
			startEmpty(&hosts[i])
		}
		for step := range 600 {
			h := &hosts[rng.IntN(len(hosts))]
			switch fault := rng.IntN(40); {
			case step >= 300 || fault < 2:
				h.names = []int{0, 1, 2}
			case fault == 2:
				h.names = rng.Perm(len(hosts))
			case fault == 3:
				startEmpty(h)
			}
			h.step(hosts)
			for _, other := range hosts {
				if h.state.isMember() && other.state.isMember() && h.state.CA != other.state.CA {
					t.Fatalf("seed %d: two clusters after step %d", seed, step)
				}
			}
		}
		for _, h := range hosts {
			require.True(t, h.state.isMember(), "seed %d", seed)
		}
	}
}

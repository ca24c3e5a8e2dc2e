package state

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
)

// Two members were cut off, and the third restarted before that was noticed. It left, and the chain stayed down until the network healed.
func TestAMemberLeavesOnlyAfterAnotherWasHeard(t *testing.T) {
	s := sceneOnHosts(t, "abc", 3)
	s.set(1, Health{Reason: "its process has ended"})
	s.set(2, Health{Alive: true, Unheard: true})
	s.set(3, Health{Alive: true, Unheard: true})
	s.settleDown()
	require.Len(t, s.cfg(1).Serving, 3)
	require.Equal(t, chain.Second, Explain(s.st, s.observed(nil)).Pauses[1])
	s.set(3, Health{Alive: true})
	s.settleDown()
	require.Len(t, s.cfg(1).Serving, 2)
}

// After a start, a chain of any size looks empty until a store has measured it.
func TestAbsentMembersStayWhileTheSizeIsUnknown(t *testing.T) {
	s := sceneOnHosts(t, "abcd", 3)
	members := s.cfg(1).Serving
	for _, r := range members[:2] {
		s.obs[r.Store] = Health{Reason: "silent", Since: s.now}
	}
	s.now = s.now.Add(startGrace)
	s.round(nil, 100)
	require.Len(t, s.cfg(1).Syncing, 1)
	obs := s.observed(nil)
	require.NotNil(t, newPlanner(s.st, obs).repairer.removeFailed(s.st.Chain(1)))
	obs.Estimates = nil
	require.Nil(t, newPlanner(s.st, obs).repairer.removeFailed(s.st.Chain(1)))
}

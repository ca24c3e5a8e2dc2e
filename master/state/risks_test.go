package state

import (
	"testing"

	"catena/chain"

	"github.com/stretchr/testify/require"
)

// onHosts returns a balanced sim with factor 3, and a store on each of the hosts. A host may be named twice.
func onHosts(t *testing.T, hosts ...string) *sim {
	var disks []disk
	for _, host := range hosts {
		disks = append(disks, disksOn(host, 1)...)
	}
	s := growing(t, disks...)
	s.run()
	s.withNodes()
	return s
}

// checkRisks returns the result of CheckRisks for a proposal.
func (s *sim) checkRisks(p Proposal) error {
	cmds, err := p.Commands(s.st, s.observed(nil))
	require.NoError(s.t, err)
	return p.CheckRisks(s.st, s.observed(nil), cmds)
}

// Regression: an operator removed a working host instead of the lost one, and that was final after six seconds.
func TestARemovalMustLeaveEnoughWorkingHosts(t *testing.T) {
	s := onHosts(t, "a", "b", "c", "d", "d")
	check := func(node byte) error {
		return s.checkRisks(Proposal{Intent: &SetIntent{Node: chain.NodeID{node}, Intent: chain.IntentRemove}})
	}
	require.NoError(t, check(2))
	s.set(1, Health{})
	require.NoError(t, check(1), "the lost host")
	require.ErrorContains(t, check(2), "only 2 working hosts would remain for 3 copies")
	require.NoError(t, s.checkRisks(intent(chain.IntentRemove, 5)), "its host has another store")
	require.NoError(t, s.checkRisks(intent(chain.IntentDrain, 2)), "a drain can be cancelled")

	require.NoError(t, s.propose(intent(chain.IntentDrain, 1, 2)))
	require.Error(t, check(2), "its drain has only begun")
	s.run()
	require.NoError(t, check(2), "it was drained first")
}

// Regression: a dry run showed no plan for a removal that needed confirmation.
func TestARemovalToTooFewHostsCanBePreviewedConfirmedAndRepeated(t *testing.T) {
	s := onHosts(t, "a", "a", "a", "b")
	removal := intent(chain.IntentRemove, 4)
	f, err := Preview(s.st, s.observed(nil), removal)
	require.NoError(t, err)
	require.NotEmpty(t, f.Moves)
	require.Contains(t, f.Notes, "only 1 working host would remain for 3 copies, so files could be unavailable if one fails; the change needs --accept-host-risk")
	require.ErrorContains(t, s.checkRisks(removal), "or finish a drain, or use --accept-host-risk")
	require.NoError(t, s.checkRisks(intent(chain.IntentRemove, 1, 4)), "the log refuses it, and no flag would help")

	removal.AcceptHostRisk = true
	require.NoError(t, s.checkRisks(removal))
	require.NoError(t, s.propose(removal))
	require.NoError(t, s.checkRisks(intent(chain.IntentRemove, 4)))
}

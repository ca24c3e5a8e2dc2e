package state

import (
	"testing"

	"catena/chain"

	"github.com/stretchr/testify/require"
)

// Regression: status and `catena recover` kept asking for a replica of a chain whose replicas were all lost for good.
func TestAChainWithoutReplicasIsExplained(t *testing.T) {
	s := scene(t, 5, 3)
	members := s.cfg(1).Clone().Serving
	for _, r := range members {
		s.set(int(r.Store[0]), Health{Reason: "unplugged"})
	}
	s.round(nil, 100)
	const mayReturn = "One of the replicas that have every acknowledged write must come back: "
	kinds := map[chain.ChainID]string{1: "all accounts, users, access keys, policies, quotas and named keys are lost"}
	for _, c := range s.st.Chains[1:] {
		kinds[c.Config.Chain] = "all objects and versions in a lost tablet's range of keys are lost"
		if c.Config.Kind == chain.KindData {
			kinds[c.Config.Chain] = "the objects of more than 64 KiB with data in a lost data chain are lost"
		}
	}
	p := newPlanner(s.st, s.observed(nil))
	for id, loss := range kinds {
		kinds[id] = p.losses.lossOf(s.st.Chain(id))
		require.Contains(t, kinds[id], loss)
		require.Contains(t, kinds[id], "`catena recover` shows what is lost")
	}
	force := func() string {
		err := CheckForce(s.st, s.observed(nil), 1, members[0], false)
		require.Error(t, err)
		return err.Error()
	}
	const absent = "If all 3 replicas are lost for good, so is the chain's data, and "
	why := Explain(s.st, s.observed(nil)).Waits[1]
	require.Contains(t, why, mayReturn, "they may return")
	require.Contains(t, why, absent+kinds[1])
	require.Equal(t, members[0].String()+" cannot serve: its store is absent: unplugged. "+absent+kinds[1], force())

	for i, r := range members {
		s.offer = append(s.offer, Offer{Store: newStores(1, 10+i)[0], Replaces: r.Store})
	}
	s.round(nil, 100)
	const gone = "All 3 replicas are lost, and no other one is left. Unless an old disk still has the chain's data, "
	why = Explain(s.st, s.observed(nil)).Waits[1]
	require.NotContains(t, why, "must come back")
	require.Contains(t, why, gone+kinds[1])
	require.Equal(t, members[0].String()+" cannot serve: its store was replaced. "+gone+kinds[1], force())
}

// While another replica is left, the advice names it.
func TestTheReplicaForAForcedStartIsNamed(t *testing.T) {
	s, older, newer := moved(t)
	why := func() string { return Explain(s.st, s.observed(nil)).Waits[1] }
	require.Contains(t, why(), "If all 4 replicas are lost for good")
	for _, r := range []chain.ReplicaID{older, newer} {
		s.bringBack(r)
		require.Contains(t, why(), "If they are lost for good, `catena recover` can start the chain from "+r.String()+", without the writes that it lacks")
		require.NoError(t, CheckForce(s.st, s.observed(nil), 1, r, true))
	}
}

func TestForcingTheSystemTabletWarnsOfRevokedKeys(t *testing.T) {
	s, older, _ := moved(t)
	s.bringBack(older)
	require.Contains(t, Explain(s.st, s.observed(nil)).Waits[1], "revoked recently may work again")
	require.Empty(t, newPlanner(s.st, s.observed(nil)).losses.accessWarning(s.st.Chain(2)))
}

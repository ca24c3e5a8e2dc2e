package pki

import (
	"crypto/x509"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/longtest"
	masterstate "catena/master/state"
)

func TestRevokedTokensAdmitNoNode(t *testing.T) {
	for _, kind := range []masterstate.TrustKind{masterstate.RevokeTokens, masterstate.RevokeCA, masterstate.LockNode} {
		synctest.Test(t, func(t *testing.T) {
			c, leader, voter, store := newLedCluster(t)
			old := newToken(t, leader.creds, chain.AllRoles)
			c.order(kind, store)
			_, err := c.join(voter, JoinConfig{Roles: chain.AllRoles, Token: old})
			require.ErrorIs(t, err, ErrTokenForeign, kind)
			_, err = c.join(voter, JoinConfig{Roles: chain.AllRoles, Token: newToken(t, leader.creds, chain.AllRoles)})
			require.NoError(t, err, kind)
			require.NoError(t, JoinConfig{Address: "a:1", Roles: chain.AllRoles, Token: old, Previous: voter.creds}.Validate(), "a node keeps its command line")
		})
	}
}

func TestTheJoinSecretIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, leader, voter, _ := newLedCluster(t)
		leader.secretFile.Store(new(NewSecret("new")))
		c.order(masterstate.RevokeJoinSecrets, nil)
		for _, n := range []*node{leader, voter} { // the voter's file still has the old one
			_, err := c.meet("a:1", "old", n.address)
			require.ErrorContains(t, err, errOtherSecret.Error())
			_, err = c.join(n, JoinConfig{Roles: chain.AllRoles, Token: NewSecret("old").TokenFor(n.creds)})
			require.ErrorContains(t, err, errOtherSecret.Error())
		}
		_, err := c.meet("a:1", "new", leader.address)
		require.NoError(t, err)
	})
}

func TestACopyWithAReplacedKeyIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, leader, voter, store := newLedCluster(t)
		for _, n := range []*node{voter, store} {
			old, oldMap := n.stored(t), n.current.Load()
			c.order(masterstate.ReplaceNodeKey, n)
			c.requireConverged(leader, n)
			n.stop()
			n.current.Store(oldMap)
			clone := c.start(old)
			time.Sleep(settle)
			require.Error(t, clone.ping(leader.self.Node))
			require.Error(t, leader.ping(clone.self.Node))
			clone.requireRefused(t, ErrKeyReplaced)
			_, err := c.join(leader, JoinConfig{Roles: n.self.Roles, Token: newToken(t, leader.creds, chain.AllRoles), Previous: old})
			require.ErrorIs(t, err, ErrRefused, "not even a token brings the old key back")
		}
	})
}

func TestARevokedCAVouchesForNoIdentity(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, leader, voter, store := newLedCluster(t)
		ca, own := voter.creds.current.Load().ca, store.creds.current.Load().subject()
		stranger, successor, promoted := own, own, own
		stranger.Node, successor.key, successor.generation, promoted.Roles = chain.NodeID{9}, publicKey(newKey()), 7, chain.AllRoles
		accepts := func(s subject) bool {
			cert, err := ca.issue(s, time.Now())
			require.NoError(t, err)
			_, err = leader.creds.accept([]*x509.Certificate{cert, ca.cert})
			return err == nil
		}
		results := func() []bool { return []bool{accepts(own), accepts(stranger), accepts(successor), accepts(promoted)} }
		require.Equal(t, []bool{true, true, true, false}, results())
		require.NoError(t, c.masters.apply(masterstate.ChangeTrust{Kind: masterstate.RevokeCA}))
		require.NoError(t, c.masters.fetch(leader))
		require.Equal(t, []bool{true, false, false, false}, results(), "before the others have the next CA")
		time.Sleep(settle)
		c.requireConverged(leader, voter, store)
		require.Equal(t, []bool{true, false, false, false}, results())
	})
}

func TestALockedNodeLosesItsConnectionsAndGetsNoSecret(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, leader, voter, store := newLedCluster(t)
		require.NoError(t, errors.Join(voter.ping(store.self.Node), store.ping(voter.self.Node)))
		c.order(masterstate.LockNode, voter)
		c.requireConverged(leader, store)
		require.Error(t, voter.ping(store.self.Node))
		require.Error(t, store.ping(voter.self.Node))
		voter.requireRefused(t, ErrLocked)
		require.Zero(t, numberOf(voter.creds.current.Load().ca.cert))
		require.Nil(t, leader.validSecret())

		voter.stop()
		c.order(masterstate.UnlockNode, voter)
		voter = c.start(voter.stored(t))
		time.Sleep(settle)
		c.requireConverged(leader, voter, store)
	})
}

func TestARemovedNodeIsRefusedAndLearnsWhy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, leader, voter, store := newLedCluster(t)
		m := &c.masters
		m.with(func() {
			m.st.Nodes, m.st.RemovedNodes, m.withholds = m.st.Nodes[:2], []chain.NodeID{store.self.Node}, true
			m.st.Version++
		})
		time.Sleep(settle)
		require.NoError(t, store.ping(voter.self.Node), "it may finish its requests")
		require.NotNil(t, voter.current.Load().Trust.Gossip.Key)
		time.Sleep(removalGrace)
		require.Error(t, store.ping(voter.self.Node))
		store.requireRefused(t, ErrRemovalWithheld)
		m.with(func() { m.withholds = false })
		time.Sleep(settle)
		store.requireRefused(t, ErrRemoved)

		_, reason := store.askStanding(t.Context(), leader.address, store.creds.current.Load())
		require.ErrorIs(t, reason, ErrRemoved)
		other := c.start(issued(t, leader.creds, 4, chain.RoleStore, time.Now()))
		time.Sleep(settle)
		_, reason = store.askStanding(t.Context(), other.address, store.creds.current.Load())
		require.NoError(t, reason, "only a master can make a node delete its stores")
	})
}

func TestANodeThatWasDownReturns(t *testing.T) {
	ca, key := masterstate.RevokeCA, masterstate.ReplaceNodeKey
	for name, test := range map[string]struct {
		missed                        []masterstate.TrustKind
		isUnrecorded, needsCredential bool
	}{
		"two CAs":            {missed: []masterstate.TrustKind{ca, ca}},
		"the leader's key":   {missed: []masterstate.TrustKind{key, key}},
		"both":               {missed: []masterstate.TrustKind{key, ca}, needsCredential: true},
		"a CA before record": {missed: []masterstate.TrustKind{ca}, isUnrecorded: true, needsCredential: true},
	} {
		for _, hasSecret := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				t.Log(name, hasSecret)
				c, leader, voter, store := newLedCluster(t)
				store.stop()
				if test.isUnrecorded {
					c.masters.with(func() { c.masters.st.Nodes[2].Trust = chain.NodeTrust{} })
				}
				if !hasSecret {
					c.secret, c.token = nil, newToken(t, leader.creds, chain.AllRoles)
				}
				for _, kind := range test.missed {
					c.order(kind, leader)
				}
				store = c.start(store.stored(t))
				time.Sleep(settle)
				if test.needsCredential && !hasSecret {
					require.Error(t, store.ping(leader.self.Node))
					store.stop()
					c.token = newToken(t, leader.creds, chain.AllRoles)
					require.NoError(t, JoinConfig{Address: "a:1", Roles: chain.RoleStore, Token: c.token, Previous: store.creds}.Validate())
					store = c.start(store.stored(t))
					time.Sleep(settle)
				}
				c.requireConverged(leader, voter, store)
			})
		}
	}
}

// Nodes crash and lose what they have not stored, commits fail with either outcome, and the leader changes.
func TestReplacementsSurviveCrashes(t *testing.T) {
	longtest.Skip(t)
	for seed := range uint64(12) {
		synctest.Test(t, func(t *testing.T) {
			t.Log("seed", seed)
			c, leader, voter, store := newLedCluster(t)
			nodes, r, faults := []*node{leader, voter, store}, rand.New(rand.NewPCG(seed, 0)), rand.New(rand.NewPCG(seed, 1))
			failure := errors.New("injected")
			c.masters.with(func() { c.masters.fault = func() error { return []error{failure, nil, nil, nil}[faults.IntN(4)] } })
			for range 25 {
				switch i := r.IntN(3); r.IntN(4) {
				case 0:
					require.NoError(t, c.masters.apply(masterstate.ChangeTrust{Kind: masterstate.RevokeCA}))
				case 1:
					require.NoError(t, c.masters.apply(masterstate.ChangeTrust{Kind: masterstate.ReplaceNodeKey, Node: nodes[i].self.Node}))
				case 2:
					c.masters.with(func() { c.masters.leader = nodes[i%2].self.Node })
				case 3:
					stored := nodes[i].failDisks(t, failure)
					time.Sleep(keyInterval)
					nodes[i].stop()
					nodes[i] = c.start(stored)
				}
				time.Sleep(time.Duration(r.IntN(700)) * time.Millisecond)
			}
			c.masters.with(func() { c.masters.fault = func() error { return nil } })
			time.Sleep(settle)
			c.requireConverged(nodes...)
		})
	}
}

// failDisks makes all later writes fail, and returns what is stored.
func (n *node) failDisks(t *testing.T, err error) *Credentials {
	synctest.Wait()
	stored := n.stored(t)
	for _, dir := range n.disks.Dirs {
		n.fs.setFault(dir, func() error { return err })
	}
	return stored
}

func TestABackupOfAnyCAIsAcceptedOnANode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, leader, voter, _ := newLedCluster(t)
		first, err := leader.creds.CA()
		require.NoError(t, err)
		stale := voter.stored(t)
		c.order(masterstate.RevokeCA, nil)
		second, err := leader.creds.CA()
		require.NoError(t, err)
		for creds, ca := range map[*Credentials]*CA{stale: second, voter.stored(t): first} {
			require.NoError(t, creds.SetCA(*ca))
			got, err := creds.CA()
			require.NoError(t, err)
			require.Equal(t, second, got)
		}
		foreign, err := Temporary()
		require.NoError(t, err)
		require.Error(t, foreign.SetCA(*second))
	})
}

func FuzzStanding(f *testing.F) {
	creds, err := Temporary()
	require.NoError(f, err)
	s, k := creds.current.Load(), &Keeper{cfg: Config{Credentials: creds}}
	f.Add(slices.Concat(s.cert.Raw, s.ca.cert.Raw))
	f.Add(s.ca.cert.Raw)
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, request []byte) {
		require.Contains(t, []string{"", "ca"}, k.standingOf(t.Context(), request))
	})
}

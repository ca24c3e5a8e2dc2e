package state

import (
	"errors"
	"fmt"
	"slices"

	"catena/chain"
)

// The masters only record which secrets count. Package pki creates and checks them, and has the design.

const (
	// maxKeysText limits State.Keys, which every change of the map repeats.
	maxKeysText = 256
	// gossipKeySize is the size of chain.GossipKey.Key.
	gossipKeySize = 32
)

// ChangeTrust changes which secrets the cluster accepts. Kind decides which other fields it uses.
type ChangeTrust struct {
	Kind TrustKind    `json:"kind"`
	Node chain.NodeID `json:"node,omitzero"`
	// Number and Digest identify a CA. Digest alone identifies a join secret.
	Number      uint64                `json:"number,omitempty"`
	Digest      chain.ID128           `json:"digest,omitzero"`
	Gossip      chain.GossipKey       `json:"gossip,omitzero"`
	Credentials chain.NodeCredentials `json:"credentials,omitzero"`
	// From and To are values of State.Keys.
	From string `json:"from,omitempty"`
	To   string `json:"to,omitempty"`
}

// TrustKind is the kind of a ChangeTrust.
type TrustKind string

// The orders of operators.
const (
	RevokeTokens    TrustKind = "revoke_tokens"
	RevokeCA        TrustKind = "revoke_ca"
	RevokeGossipKey TrustKind = "revoke_gossip_key"
	// RevokeJoinSecrets revokes the join secrets of all nodes, except for Digest.
	RevokeJoinSecrets TrustKind = "revoke_join_secrets"
	// ReplaceNodeKey asks Node to replace its key.
	ReplaceNodeKey TrustKind = "replace_node_key"
	// LockNode locks Node out, and revokes all secrets with which it could return as another node.
	LockNode   TrustKind = "lock_node"
	UnlockNode TrustKind = "unlock_node"
)

// The changes with which nodes record new secrets.
const (
	SetCA          TrustKind = "set_ca"
	SetGossipKey   TrustKind = "set_gossip_key"
	SetCredentials TrustKind = "set_credentials"
	SetKeys        TrustKind = "set_keys"
)

// String describes the command without its secrets.
func (c *ChangeTrust) String() string {
	if c.Node.IsZero() {
		return "secrets: " + string(c.Kind)
	}
	return fmt.Sprintf("secrets of node %s: %s", shortID(c.Node), c.Kind)
}

func (k TrustKind) known() bool {
	switch k {
	case RevokeTokens, RevokeCA, RevokeGossipKey, RevokeJoinSecrets, ReplaceNodeKey, LockNode, UnlockNode, SetCA, SetGossipKey, SetCredentials, SetKeys:
		return true
	}
	return false
}

// trustRecords is the part of a State that records which secrets count. Its methods change that State.
//
// Invariant: the counters of chain.Trust only grow, and a revoked join secret stays revoked.
type trustRecords struct {
	trust *chain.Trust
	keys  *string
	// nodes has the records of single nodes, in chain.Node.Trust.
	nodes nodeList
}

func (st *State) trust() trustRecords {
	return trustRecords{trust: &st.Trust, keys: &st.Keys, nodes: st.Nodes}
}

func (tr trustRecords) change(c *ChangeTrust) error {
	switch t := tr.trust; c.Kind {
	case RevokeTokens:
		t.Tokens++
		t.Serial++
	case RevokeCA:
		tr.revokeCA()
	case RevokeGossipKey:
		t.GossipOrders++
	case RevokeJoinSecrets:
		if slices.Contains(t.RevokedSecrets, c.Digest) {
			return errors.New("the join secret of this node is revoked: write a new one to its file")
		}
		if !tr.revokeJoinSecrets(c.Digest) {
			return errors.New("no node uses another valid join secret than this node's file has: write a new one to the file of each host first")
		}
		t.Serial++
	case SetCA:
		if c.Number == 0 || c.Number != t.CANumber || !t.CA.IsZero() {
			return fmt.Errorf("CA %d is not awaited", c.Number)
		}
		t.CA = c.Digest
	case SetGossipKey:
		if c.Gossip.Number <= t.Gossip.Number || len(c.Gossip.Key) != gossipKeySize {
			return fmt.Errorf("gossip key %d is stale or malformed", c.Gossip.Number)
		}
		t.Gossip = c.Gossip
	case SetKeys:
		if len(c.To) > maxKeysText {
			return fmt.Errorf("the record of the keys has %d bytes, maximum is %d", len(c.To), maxKeysText)
		}
		if *tr.keys != c.From && *tr.keys != c.To {
			return errors.New("the keys have changed meanwhile")
		}
		*tr.keys = c.To
	default:
		return tr.changeNode(c)
	}
	return nil
}

func (tr trustRecords) changeNode(c *ChangeTrust) error {
	i := tr.nodes.index(c.Node)
	if i < 0 {
		return fmt.Errorf("node %s is not in the cluster", shortID(c.Node))
	}
	switch n := &tr.nodes[i].Trust; {
	case c.Kind == UnlockNode && tr.trust.IsGone(c.Node):
		return fmt.Errorf("a recovery went on without node %s, so it cannot return; its host can join as a new node, with empty directories", shortID(c.Node))
	case c.Kind == UnlockNode:
		n.Locked = false
	case c.Kind == LockNode && n.Locked: // a repeated order must not revoke the new secrets
	case n.Locked:
		return fmt.Errorf("node %s is locked out", shortID(c.Node))
	case c.Kind == LockNode:
		n.Locked = true
		tr.trust.GossipOrders++
		tr.revokeJoinSecrets(chain.ID128{})
		tr.revokeCA()
	case c.Kind == ReplaceNodeKey:
		n.ReplaceKey = true
	default:
		return setCredentials(n, c.Credentials)
	}
	return nil
}

// revokeCA also ends all tokens, because they depend on the CA key.
func (tr trustRecords) revokeCA() {
	tr.trust.CANumber++
	tr.trust.CA = chain.ID128{}
	tr.trust.Serial++
}

// revokeJoinSecrets reports whether any node had a valid secret other than keep.
func (tr trustRecords) revokeJoinSecrets(keep chain.ID128) (found bool) {
	for _, n := range tr.nodes {
		if s, revoked := n.Trust.JoinSecret, tr.trust.RevokedSecrets; !s.IsZero() && s != keep && !slices.Contains(revoked, s) {
			tr.trust.RevokedSecrets, found = append(slices.Clip(revoked), s), true
		}
	}
	return found
}

// setCredentials never returns to an earlier key, even if a report arrives late.
func setCredentials(n *chain.NodeTrust, c chain.NodeCredentials) error {
	switch {
	case c.Key.IsZero():
		return errors.New("credentials without a key")
	case n.Key.IsZero(), c.Key == n.Key && c.Generation == n.Generation:
	case c.Generation <= n.Generation:
		return errors.New("this key of the node was replaced")
	default:
		n.ReplaceKey = false
	}
	n.NodeCredentials = c
	return nil
}

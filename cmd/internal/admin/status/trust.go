package status

import (
	"fmt"
	"slices"
	"strings"

	"catena/chain"
	"catena/cmd/internal/manage/adminapi"
	"catena/master"
)

// trustOf returns the state of the secrets between nodes, or nil if the cluster cannot replace any. m may be nil.
func trustOf(m *chain.Map, nodes []master.NodeStatus) *adminapi.Trust {
	if m == nil || m.Feature < chain.FeatureSecrets || len(nodes) == 0 || !slices.ContainsFunc(m.Nodes, func(n chain.Node) bool { return !n.Trust.Key.IsZero() }) {
		return nil
	}
	t := m.Trust
	out := &adminapi.Trust{CAs: t.CANumber, Tokens: t.Tokens, GossipKeys: t.Gossip.Number, JoinSecrets: len(t.RevokedSecrets)}
	if t.CANumber > 0 && t.CA.IsZero() {
		out.Pending = append(out.Pending, "the CA is revoked, and the leader of the masters has not created the next one")
	}
	if t.Gossip.Number < m.GossipNumber() {
		out.Pending = append(out.Pending, "the leader of the masters has not created the next gossip key")
	}
	alive := map[chain.NodeID]bool{}
	for _, n := range nodes {
		alive[n.ID] = n.Alive
	}
	if !t.CA.IsZero() && !slices.ContainsFunc(m.Nodes, func(n chain.Node) bool { return n.Voter && alive[n.ID] && n.Trust.Serial == t.Serial }) {
		out.Pending = append(out.Pending, "no running voter has confirmed the key of the CA; if that lasts, start the absent ones, or run `catena secrets replace ca`")
	}
	for _, n := range m.Nodes {
		isAlive := alive[n.ID]
		name := fmt.Sprintf("host %s (%.8s) ", n.Host, n.ID)
		switch r := n.Trust; {
		case r.Locked:
		case r.ReplaceKey && isAlive:
			out.Pending = append(out.Pending, name+"has not replaced its certificate")
		case r.ReplaceKey:
			out.Blocked = append(out.Blocked, name+"is absent, so its old certificate is STILL VALID: start it, or use `catena node lock`")
		case r.Serial < t.Serial && isAlive:
			out.Pending = append(out.Pending, name+"has not confirmed the new secrets")
		case r.Serial < t.Serial && r.Key.IsZero() && t.CANumber > 0:
			out.Blocked = append(out.Blocked, name+"is absent, and has only a certificate of an old CA: start it with a new token or the current join secret")
		case r.Serial < t.Serial:
			out.Blocked = append(out.Blocked, name+"is absent, and accepts the old secrets until it reaches a master: start or remove it")
		case slices.Contains(t.RevokedSecrets, r.JoinSecret):
			out.Blocked = append(out.Blocked, name+"has a revoked join secret: write the new one to its --join-secret-file, or restart it with the new one")
		}
	}
	return out
}

// UnfinishedTrust returns the lines about replacements that are not finished. t may be nil.
func UnfinishedTrust(t *adminapi.Trust) string {
	if t == nil || len(t.Pending)+len(t.Blocked) == 0 {
		return ""
	}
	return "secrets: a replacement is NOT FINISHED\n  " + strings.Join(slices.Concat(t.Pending, t.Blocked), "\n  ") + "\n"
}

package adminapi

import (
	"fmt"

	"catena/master/state"
)

// OpTrust begins to replace a secret between the nodes.
var OpTrust = declare[TrustRequest, struct{}](Route{Path: "/v1/trust"})

// Trust describes the secrets between the nodes.
type Trust struct {
	CAs         uint64   `json:"replaced_cas"`         // how often the CA was replaced
	Tokens      uint64   `json:"token_revocations"`    // how often all tokens were revoked, other than by a new CA
	GossipKeys  uint64   `json:"replaced_gossip_keys"` // how often the gossip key was replaced
	JoinSecrets int      `json:"revoked_join_secrets"` // the number of revoked join secrets
	Pending     []string `json:"pending,omitempty"`    // the steps that the cluster is taking, for people
	Blocked     []string `json:"blocked,omitempty"`    // the steps that need an operator or an absent node, for people
}

// TrustRequest is the body of POST /v1/trust.
type TrustRequest struct {
	// Action is `revoke_tokens`, `revoke_join_secrets`, `revoke_ca`, `revoke_gossip_key`, `replace_node_key`, `lock_node` or `unlock_node`. The
	// status has the progress.
	Action state.TrustKind `json:"action"`
	Node   string          `json:"node,omitempty"` // the id of the node, for the last three
}

// Validate returns an error if the request is malformed.
func (r TrustRequest) Validate() error {
	_, err := r.Command()
	return err
}

// Command returns the masters' command for the request. It accepts only the actions that an operator may order.
func (r TrustRequest) Command() (state.ChangeTrust, error) {
	c := state.ChangeTrust{Kind: r.Action}
	switch r.Action {
	case state.RevokeTokens, state.RevokeCA, state.RevokeGossipKey, state.RevokeJoinSecrets:
		if r.Node != "" {
			return c, fmt.Errorf("%s concerns all nodes, so node must be empty", r.Action)
		}
	case state.ReplaceNodeKey, state.LockNode, state.UnlockNode:
		ids, err := parseIDs("node", r.Node)
		if err != nil {
			return c, err
		}
		c.Node = ids[0]
	default:
		return c, fmt.Errorf("unknown action %.40q", r.Action)
	}
	return c, nil
}

package adminapi

import (
	"fmt"

	"catena/master/state"
)

// OpTrust begins to replace a secret between the nodes.
var OpTrust = declare[TrustRequest, struct{}](Route{Path: "/v1/trust"})

// Trust describes the secrets between the nodes.
type Trust struct {
	// These count the replacements. A new CA also ends all tokens.
	CAs         uint64 `json:"replaced_cas"`
	Tokens      uint64 `json:"token_revocations"`
	GossipKeys  uint64 `json:"replaced_gossip_keys"`
	JoinSecrets int    `json:"revoked_join_secrets"`
	// Pending has the steps of replacements that the cluster is taking, and Blocked those that need an operator or an absent node.
	Pending []string `json:"pending,omitempty"`
	Blocked []string `json:"blocked,omitempty"`
}

// TrustRequest is the body of POST /v1/trust.
type TrustRequest struct {
	Action state.TrustKind `json:"action"`
	// Node is the id of a node, for the actions that concern one.
	Node string `json:"node,omitempty"`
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

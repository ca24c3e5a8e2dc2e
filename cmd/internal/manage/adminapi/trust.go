package adminapi

import (
	"context"
	"net/http"

	"catena/chain"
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

func (a *API) trust(ctx context.Context, access string, body []byte) (any, error) {
	var in TrustRequest
	if err := decodeStrict(body, &in); err != nil {
		return nil, err
	}
	var node chain.NodeID
	switch in.Action {
	case state.RevokeTokens, state.RevokeCA, state.RevokeGossipKey, state.RevokeJoinSecrets:
		if in.Node != "" {
			return nil, fail(http.StatusBadRequest, "bad_request", "%s concerns all nodes, so node must be empty", in.Action)
		}
	case state.ReplaceNodeKey, state.LockNode, state.UnlockNode:
		ids, err := parseIDs("node", in.Node)
		if err != nil {
			return nil, err
		}
		node = ids[0]
	default:
		return nil, fail(http.StatusBadRequest, "bad_request", "unknown action %.40q", in.Action)
	}
	if err := a.cfg.Cluster.ChangeTrust(ctx, state.ChangeTrust{Kind: in.Action, Node: node}); err != nil {
		return nil, err
	}
	a.cfg.Log.Warn("secrets between nodes changed", "action", in.Action, "node", in.Node, "access_key", access)
	return struct{}{}, nil
}

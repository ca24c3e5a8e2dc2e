package adminapi

import (
	"context"
	"net/http"
	"time"

	"catena/chain"
)

// This file has the part of the API that concerns the root's keys and the cluster secret.

// OpKeys returns the state of the admin credentials and the cluster secret on all nodes.
var OpKeys = declare[NoBody, Keys](Route{Path: "/v1/keys", Methods: []string{"GET"}, Parallel: 4})

// OpReplaceKeys replaces the admin credentials or the cluster secret.
var OpReplaceKeys = declare[ReplaceKeysRequest, Keys](Route{Path: "/v1/keys/replace"})

// Keyring is the part of Cluster that concerns the root's keys and the cluster secret.
type Keyring interface {
	Keys(context.Context) (Keys, error)
	// ReplaceKeys returns once the nodes that respond use the new keys. After a Refusal, the old ones stay in force.
	ReplaceKeys(context.Context, ReplaceKeysRequest) (Keys, error)
}

// Keys is the response to both paths. It has no secret.
type Keys struct {
	// Generation rises with each replacement.
	Generation            uint64    `json:"generation"`
	AccessKey             string    `json:"access_key"`
	RootKeysReplaced      time.Time `json:"root_keys_replaced,omitzero"`
	ClusterSecretReplaced time.Time `json:"cluster_secret_replaced,omitzero"`
	// Resealed is set once no record depends on an earlier cluster secret.
	Resealed bool `json:"resealed"`
	// Nodes has the masters and gateways.
	Nodes []NodeKeys `json:"nodes"`
}

// NodeKeys is the state of the keys on one node.
type NodeKeys struct {
	ID         chain.NodeID `json:"id,omitzero"`
	Host       string       `json:"host"`
	Responds   bool         `json:"responds"`
	Generation uint64       `json:"generation"`
	// SealedBy is the id of an outside root key. Locked is set while the node cannot use it.
	SealedBy string `json:"sealed_by,omitempty"`
	Locked   bool   `json:"locked,omitempty"`
	// HasOldPair is set if the node's settings have a replaced pair, which it ignores.
	HasOldPair bool `json:"old_pair_in_settings,omitempty"`
	// Resealed is set once the node's gateway has found all records under its cluster secret.
	Resealed bool   `json:"resealed,omitempty"`
	Error    string `json:"error,omitempty"`
}

// ReplaceKeysRequest is the body of POST /v1/keys/replace. It has either the root's new pair, or ClusterSecret.
type ReplaceKeysRequest struct {
	AccessKey     string `json:"access_key,omitempty"`
	SecretKey     string `json:"secret_key,omitempty"`
	ClusterSecret bool   `json:"cluster_secret,omitempty"`
}

func (a *API) keys(ctx context.Context, _ string, body []byte) (any, error) {
	if len(body) > 0 {
		return nil, fail(http.StatusBadRequest, "bad_request", "%s accepts no body", OpKeys.Path)
	}
	return a.cfg.Cluster.Keys(ctx)
}

func (a *API) replaceKeys(ctx context.Context, access string, body []byte) (any, error) {
	var in ReplaceKeysRequest
	if err := decodeStrict(body, &in); err != nil {
		return nil, err
	}
	if in.ClusterSecret == (in.AccessKey != "" || in.SecretKey != "") {
		return nil, fail(http.StatusBadRequest, "bad_request", "give either access_key and secret_key, or cluster_secret")
	}
	a.cfg.Log.Warn("replacing keys", "root_keys", !in.ClusterSecret, "cluster_secret", in.ClusterSecret, "access_key", access)
	return a.cfg.Cluster.ReplaceKeys(ctx, in)
}

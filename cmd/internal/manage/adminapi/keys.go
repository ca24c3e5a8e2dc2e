package adminapi

import (
	"errors"
	"time"

	"catena/chain"
)

// OpKeys returns the state of the admin credentials and the cluster secret on all nodes.
var OpKeys = declare[NoBody, Keys](Route{Path: "/v1/keys", Methods: []string{"GET"}, Parallel: 4})

// OpReplaceKeys replaces the admin credentials or the cluster secret.
var OpReplaceKeys = declare[ReplaceKeysRequest, Keys](Route{Path: "/v1/keys/replace"})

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

// Validate returns an error if the request is malformed.
func (r ReplaceKeysRequest) Validate() error {
	if r.ClusterSecret == (r.AccessKey != "" || r.SecretKey != "") {
		return errors.New("give either access_key and secret_key, or cluster_secret")
	}
	return nil
}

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

// Keys is the state of the admin credentials and the cluster secret. It has no secret.
type Keys struct {
	Generation            uint64     `json:"generation"`                       // rises with each replacement
	AccessKey             string     `json:"access_key"`                       // the access key of the admin credentials
	RootKeysReplaced      time.Time  `json:"root_keys_replaced,omitzero"`      // when the admin credentials were replaced
	ClusterSecretReplaced time.Time  `json:"cluster_secret_replaced,omitzero"` // when the cluster secret was replaced
	Resealed              bool       `json:"resealed"`                         // true once no record depends on an earlier cluster secret
	Nodes                 []NodeKeys `json:"nodes"`                            // the masters and gateways that are not locked out
}

// NodeKeys is the state of the keys on one node.
type NodeKeys struct {
	ID         chain.NodeID `json:"id,omitzero"`                    // the node
	Host       string       `json:"host"`                           // its host
	Responds   bool         `json:"responds"`                       // if false, only `error` follows
	Generation uint64       `json:"generation"`                     // that of the keys which it uses
	SealedBy   string       `json:"sealed_by,omitempty"`            // the id of the outside KMS root key that seals its keys file
	Locked     bool         `json:"locked,omitempty"`               // true while it cannot open that file
	HasOldPair bool         `json:"old_pair_in_settings,omitempty"` // true if its settings have replaced admin credentials, which it ignores
	Resealed   bool         `json:"resealed,omitempty"`             // true once its gateway has found all records under its cluster secret
	Error      string       `json:"error,omitempty"`                // what fails
}

// ReplaceKeysRequest is the body of POST /v1/keys/replace. It has either the new admin credentials, or `cluster_secret`.
type ReplaceKeysRequest struct {
	AccessKey     string `json:"access_key,omitempty"`     // the access key of the new admin credentials
	SecretKey     string `json:"secret_key,omitempty"`     // their secret key
	ClusterSecret bool   `json:"cluster_secret,omitempty"` // true replaces the cluster secret instead
}

// Validate returns an error if the request is malformed.
func (r ReplaceKeysRequest) Validate() error {
	if r.ClusterSecret == (r.AccessKey != "" || r.SecretKey != "") {
		return errors.New("give either access_key and secret_key, or cluster_secret")
	}
	return nil
}

package adminapi

import (
	"fmt"
	"slices"
	"time"

	"catena/chain"
)

// OpToken creates a join token.
var OpToken = declare[TokenRequest, TokenResponse](Route{Path: "/v1/token"})

// OpUpgrade raises the feature level to the newest one.
var OpUpgrade = declare[UpgradeRequest, UpgradeResponse](Route{Path: "/v1/upgrade"})

// MaxTokenTTL is the longest lifetime of a join token.
const MaxTokenTTL = 30 * 24 * time.Hour

// Node is a daemon of the cluster.
type Node struct {
	ID      string   `json:"id"`
	Host    string   `json:"host"`
	Address string   `json:"address"`
	Roles   []string `json:"roles"`
	// Feature is the highest feature level that its release supports.
	Feature uint32 `json:"feature"`
	Voter   bool   `json:"voter"`
	// Intent and Drained are as in Store, for the node with all its stores.
	Intent  string `json:"intent,omitempty"`
	Drained bool   `json:"drained,omitempty"`
	// Locked is set if it is locked out, and ReplacingKey until it has replaced its key as ordered.
	Locked       bool `json:"locked,omitempty"`
	ReplacingKey bool `json:"replacing_key,omitempty"`
	// MaintenanceUntil is zero unless its host is in maintenance.
	MaintenanceUntil time.Time `json:"maintenance_until,omitzero"`
	// Alive is set if the masters get its heartbeats. Reason is why they do not.
	Alive  bool   `json:"alive"`
	Reason string `json:"reason,omitempty"`
	// Error is why the server could not ask the node about its stores.
	Error string `json:"error,omitempty"`
	// HasLeader is set if the node has responded, and is in contact with a leader of the masters.
	HasLeader bool `json:"has_leader,omitempty"`
	// Unheard is set if the node has responded, although the masters miss its heartbeats.
	Unheard bool `json:"unheard,omitempty"`
	// CannotReach has the ids of the nodes that run, but that it has just failed to connect to.
	CannotReach []string `json:"cannot_reach,omitempty"`
	// MasterDiskFull is set if the node has a master but no stores, and its disk is almost full.
	MasterDiskFull bool `json:"master_disk_full,omitempty"`
	// Ignored and StateDirError are as in Status, for the other nodes.
	Ignored       []IgnoredDir `json:"ignored_dirs,omitempty"`
	StateDirError string       `json:"state_dir_error,omitempty"`
}

// TokenRequest is the body of POST /v1/token.
type TokenRequest struct {
	Seconds int64 `json:"ttl_seconds"`
	// Roles has the roles that the token allows: master, objectd, s3api.
	Roles []string `json:"roles"`
}

// Validate returns an error if the request is malformed.
func (r TokenRequest) Validate() error {
	_, _, err := r.Parse()
	return err
}

// TokenResponse is the response to a TokenRequest.
type TokenResponse struct {
	Token   string    `json:"token"`
	Expires time.Time `json:"expires"`
}

// UpgradeRequest is the optional body of POST /v1/upgrade.
type UpgradeRequest struct {
	// Without has the ids of nodes that are gone for good.
	Without []string `json:"without"`
}

// Validate returns an error if the request is malformed.
func (r UpgradeRequest) Validate() error {
	_, err := r.Nodes()
	return err
}

// Nodes parses the ids in Without.
func (r UpgradeRequest) Nodes() ([]chain.NodeID, error) { return parseIDs("node", r.Without...) }

func (r UpgradeRequest) isEmpty() bool { return len(r.Without) == 0 }

// UpgradeResponse is the response to POST /v1/upgrade. Both levels are equal if the cluster had the newest.
type UpgradeResponse struct {
	From uint32 `json:"from"`
	To   uint32 `json:"to"`
}

// Parse returns the lifetime and the roles of the token, or an error if the request is invalid.
func (r TokenRequest) Parse() (ttl time.Duration, roles chain.Roles, err error) {
	if r.Seconds < 1 || r.Seconds > int64(MaxTokenTTL/time.Second) {
		return 0, 0, fmt.Errorf("the lifetime of a token must be between 1s and %s", MaxTokenTTL)
	}
	known := []chain.Roles{chain.RoleMaster, chain.RoleStore, chain.RoleGateway}
	for _, name := range r.Roles {
		i := slices.IndexFunc(known, func(r chain.Roles) bool { return r.String() == name })
		if i < 0 {
			return 0, 0, fmt.Errorf("unknown role %.20q: want some of %s", name, chain.AllRoles)
		}
		roles |= known[i]
	}
	if roles == 0 {
		return 0, 0, fmt.Errorf("a token needs a role: want some of %s", chain.AllRoles)
	}
	return time.Duration(r.Seconds) * time.Second, roles, nil
}

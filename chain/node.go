package chain

import "strings"

// NodeID identifies a node: one daemon with its directories. It survives restarts and changes of
// address, and the node's certificate names it.
type NodeID = ID128

// Roles is a set of jobs that a node may do.
type Roles uint8

// The roles. A node with RoleMaster may be asked to run a voter.
const (
	RoleMaster Roles = 1 << iota
	RoleStore
	RoleGateway

	AllRoles = RoleMaster | RoleStore | RoleGateway
)

// HasAny reports whether r has one of the roles in o.
func (r Roles) HasAny(o Roles) bool { return r&o != 0 }

// String returns the names of the roles' commands, separated by commas.
func (r Roles) String() string {
	var names []string
	for i, name := range [...]string{"master", "objectd", "s3api"} {
		if r.HasAny(1 << i) {
			names = append(names, name)
		}
	}
	return strings.Join(names, ",")
}

// Node is the master's record of a node.
type Node struct {
	ID NodeID `json:"id"`
	// Host is the name of the node's machine. Nodes with the same Host fail together.
	Host string `json:"host"`
	// Address is the advertised host:port. It is a hint: only the certificate identifies a peer.
	Address string `json:"address"`
	Roles   Roles  `json:"roles"`
	// Feature is the highest feature level that the node's release supports.
	Feature uint32 `json:"feature"`
	// Masters is the number of voters that the node's settings ask for. The largest one applies.
	Masters int `json:"masters,omitempty"`
	// Voter is set from before the node gets a voter until it has none.
	Voter bool `json:"voter,omitempty"`
	// Intent applies to all its stores as well. Only operators change it.
	Intent Intent `json:"intent,omitempty"`
	// Trust does not come from heartbeats either.
	Trust NodeTrust `json:"trust,omitzero"`
}

// Node returns the record of a node, or nil if the map has none.
func (m *Map) Node(id NodeID) *Node {
	for i := range m.Nodes {
		if m.Nodes[i].ID == id {
			return &m.Nodes[i]
		}
	}
	return nil
}

// NodeOf returns the node that has a store. It returns zero if the map does not know.
func (m *Map) NodeOf(id StoreID) NodeID {
	for i := range m.Stores {
		if m.Stores[i].ID == id {
			return m.Stores[i].Node
		}
	}
	return NodeID{}
}

package master

import (
	"errors"
	"reflect"

	"catena/chain"
	"catena/master/state"
)

// This file has the messages between nodes and masters. They travel as JSON on transport.LaneControl. Readers
// ignore unknown fields, so a release may add some.

// The services that a Server offers to other nodes.
const (
	// HeartbeatService takes a Heartbeat and returns an Ack.
	HeartbeatService = "master.heartbeat"
	// OrderService takes an Order and returns an Outcome.
	OrderService = "master.order"

	raftService = "master.raft"
)

// ErrNodeRemoved is the refusal of a heartbeat from a node that was removed. Nodes match this text, so it must not change.
var ErrNodeRemoved = errors.New("this node was removed from the cluster")

// Limits of the encoded requests, in bytes.
const (
	// MaxHeartbeat suffices for a node with 20,000 replicas.
	MaxHeartbeat = 4 << 20
	maxOrder     = 64 << 10
)

// Heartbeat is what a node sends to each node with a voter, several times a second. So a new leader needs no
// time to learn the state of the cluster.
type Heartbeat struct {
	Node chain.Node `json:"node"`
	// Start is a random id of the sender's process, and Seq numbers its heartbeats. A late one is ignored.
	Start uint64 `json:"start"`
	Seq   uint64 `json:"seq"`
	// Stores has the stores whose reports have changed since the receiver last acknowledged them.
	Stores  []StoreReport  `json:"stores,omitempty"`
	Reports []chain.Report `json:"reports,omitempty"`
	// Dirs has the directories that hold, or can hold, a voter.
	Dirs []DirReport `json:"dirs,omitempty"`
}

// StoreReport is the latest state of a store.
type StoreReport struct {
	ID chain.StoreID `json:"id"`
	// Offer is nil for a store that the node lacks.
	Offer *state.Offer `json:"offer,omitempty"`
	// Alive is set while the store works. Otherwise Lost is the reason; it is empty while the store opens.
	Alive *StoreInfo `json:"alive,omitempty"`
	Lost  string     `json:"lost,omitempty"`
	// Broken is set after an I/O error, or if the store's data is damaged.
	Broken bool `json:"broken,omitempty"`
	// WaitsForSpace is set with Lost if the store is open, but its log waits for disk space.
	WaitsForSpace bool `json:"waits_for_space,omitempty"`
}

// DirReport describes the voter of a directory, or its absence.
type DirReport struct {
	VoterStatus
	// Applied is the index of the last log entry that the voter has applied.
	Applied uint64 `json:"applied,omitempty"`
	// Hangs is set while a call to its disk does not return.
	Hangs bool `json:"hangs,omitempty"`
}

// Ack is the reply to a Heartbeat.
type Ack struct {
	// Resend asks for all stores in the next heartbeat, because the node was lost or unknown to the receiver.
	Resend bool `json:"resend,omitempty"`
	// Leader is nil unless the receiver is the leader.
	Leader *LeaderAck `json:"leader,omitempty"`
}

// LeaderAck is what only the leader can tell a node.
type LeaderAck struct {
	Term uint64 `json:"term"`
	// Version is that of the newest map.
	Version uint64 `json:"version"`
	// Members are the node's directories that have a vote, and Wanted those that are about to get one. No other
	// directory of the node needs to run a voter.
	Members []chain.StoreID `json:"members,omitempty"`
	Wanted  []chain.StoreID `json:"wanted,omitempty"`
	// Reset may concern a directory of any node.
	Reset *ResetPermit `json:"reset,omitempty"`
}

// Order is an operator's request to the leader. At most one field is set; without one, it asks for the status.
type Order struct {
	PreviewFactor *uint8 `json:"preview_factor,omitempty"`
	SetFactor     *uint8 `json:"set_factor,omitempty"`
	Force         *Force `json:"force,omitempty"`
	Upgrade       bool   `json:"upgrade,omitempty"`
	// Preview only returns the forecast after a proposal. Apply also carries it out.
	Preview  *state.Proposal    `json:"preview,omitempty"`
	Apply    *state.Proposal    `json:"apply,omitempty"`
	Coding   *CodingOrder       `json:"coding,omitempty"`
	Repair   *state.SetRepair   `json:"repair,omitempty"`
	Maintain *MaintenanceOrder  `json:"maintain,omitempty"`
	Layouts  *state.LayoutQuery `json:"layouts,omitempty"`
	Trust    *state.ChangeTrust `json:"trust,omitempty"`
	Loss     *LossOrder         `json:"loss,omitempty"`
	// Fence asks whether the fence of a code is in force.
	Fence  *chain.Code       `json:"fence,omitempty"`
	Retire *state.RetireCode `json:"retire,omitempty"`

	// Without is state.SetFeature.Without, for Upgrade.
	Without []chain.NodeID `json:"without,omitempty"`
}

// isStatus reports whether the order only asks for the status.
func (o *Order) isStatus() bool { return reflect.ValueOf(*o).IsZero() }

// Outcome is the result of an Order.
type Outcome struct {
	// NotLeader is set if the receiver is not the leader. The order then had no effect.
	NotLeader bool `json:"not_leader,omitempty"`
	// Refused is the reason if the order had no effect. Failed is the error if its outcome is unknown.
	Refused string `json:"refused,omitempty"`
	Failed  string `json:"failed,omitempty"`

	Status *Status            `json:"status,omitempty"`
	Factor state.FactorChange `json:"factor,omitzero"`
	// Forecast is the result of Preview and Apply.
	Forecast *state.Forecast     `json:"forecast,omitempty"`
	Coding   *state.CodingChange `json:"coding,omitempty"`
	Layouts  *state.LayoutAdvice `json:"layouts,omitempty"`
	// Repair is Status.Repair after the change.
	Repair      *chain.RepairSettings `json:"repair,omitempty"`
	Maintenance *MaintenanceOutcome   `json:"maintenance,omitempty"`
	Loss        *LossOutcome          `json:"loss,omitempty"`
	Fence       *state.RetireCode     `json:"fence,omitempty"`
	// Version is that of a map with the change of Trust or Retire.
	Version uint64 `json:"version,omitempty"`
	// From and To are the feature levels before and after an upgrade.
	From uint32 `json:"from,omitempty"`
	To   uint32 `json:"to,omitempty"`
}

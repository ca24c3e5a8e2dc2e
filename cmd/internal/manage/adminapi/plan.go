package adminapi

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"catena/chain"
	"catena/master/state"
)

// OpPlan shows or changes where replicas move.
var OpPlan = declare[PlanRequest, Plan](Route{Path: "/v1/plan"})

// The values of PlanRequest.Action. ActionDrain and ActionRemove are also the intents of stores and nodes.
const (
	ActionDrain  = string(chain.IntentDrain)
	ActionRemove = string(chain.IntentRemove)
	ActionCancel = "cancel"
	ActionAdd    = "add"
	ActionFactor = "factor"
	ActionStop   = "stop"
	ActionResume = "resume"
	ActionRevert = "revert"
)

// PlanRequest is the body of POST /v1/plan. Without an action, it requests the current plan.
type PlanRequest struct {
	Action string `json:"action"`
	// Either Stores or Node is the subject of ActionDrain, ActionRemove and ActionCancel.
	Stores []string `json:"stores,omitempty"`
	Node   string   `json:"node,omitempty"`
	// Add and Factor belong to ActionAdd and ActionFactor, which must be dry runs. Other paths make these changes.
	Add    []ProposedStore `json:"add,omitempty"`
	Factor int             `json:"factor,omitempty"`
	DryRun bool            `json:"dry_run"`
	// AcceptDataLoss confirms ActionRemove for stores that may have writes which a forced start gave up.
	AcceptDataLoss bool `json:"accept_data_loss,omitempty"`
	// AcceptHostRisk confirms a drain, removal or revert after which a host, rack or zone must hold more than M positions of a group.
	// It also confirms a removal that leaves fewer working hosts than the factor.
	AcceptHostRisk bool `json:"accept_host_risk,omitempty"`
}

// ProposedStore is a store that does not exist yet.
type ProposedStore struct {
	Capacity int64  `json:"capacity_bytes"`
	Host     string `json:"host"`
	Zone     string `json:"zone,omitempty"`
	Rack     string `json:"rack,omitempty"`
	Class    string `json:"class,omitempty"`
}

// Plan is all the work that the masters expect to do, assuming that every copy succeeds.
type Plan struct {
	Moves []Move `json:"moves"`
	// Bytes is the amount that the moves still have to copy. Seconds is the estimated time for that, or 0 if it is unknown.
	Bytes   int64 `json:"bytes"`
	Seconds int64 `json:"seconds,omitempty"`
	// Rate and Basis are as in Copies.
	Rate  int64  `json:"bytes_per_second,omitempty"`
	Basis string `json:"basis,omitempty"`
	// Splits describes the tablets that will split.
	Splits []string `json:"splits,omitempty"`
	// NewChains is the number of data chains that will be added.
	NewChains int            `json:"new_chains"`
	Stores    []PlannedStore `json:"stores"`
	// Notes describe what cannot finish and why, or what gets worse.
	Notes []string `json:"notes"`
	// Paused is set if moves are stopped. Moves then lists what resuming would do.
	Paused bool `json:"paused"`
	// Reverts is a human-readable description of what ActionRevert would do.
	Reverts string `json:"reverts,omitempty"`
}

// Move is the copy of a replica to a store.
type Move struct {
	Chain chain.ChainID `json:"chain"`
	Kind  string        `json:"kind"`
	// From is the store that loses the replica. It is empty if the chain gains a member.
	From    string `json:"from,omitempty"`
	To      string `json:"to"`
	Bytes   int64  `json:"bytes"`
	Reason  string `json:"reason"`
	Running bool   `json:"running"`
}

// PlannedStore is what a store holds before and after all moves.
type PlannedStore struct {
	ID            string `json:"id"`
	Capacity      int64  `json:"capacity_bytes"`
	BytesNow      int64  `json:"bytes_now"`
	BytesAfter    int64  `json:"bytes_after"`
	ReplicasNow   int    `json:"replicas_now"`
	ReplicasAfter int    `json:"replicas_after"`
}

// Validate returns an error unless the request has exactly the fields of its action.
func (r *PlanRequest) Validate() error {
	actions := []string{ActionDrain, ActionRemove, ActionCancel, ActionAdd, ActionFactor, ActionStop, ActionResume, ActionRevert}
	hasSubject := r.Action == ActionDrain || r.Action == ActionRemove || r.Action == ActionCancel
	switch {
	case r.Action != "" && !slices.Contains(actions, r.Action):
		return fmt.Errorf("unknown action %.20q: want one of %s", r.Action, strings.Join(actions, ", "))
	case hasSubject != (len(r.Stores) > 0 || r.Node != ""), len(r.Stores) > 0 && r.Node != "":
		return errors.New("drain, remove and cancel need either stores or a node, and other actions take neither")
	case (r.Action == ActionAdd) != (len(r.Add) > 0), len(r.Add) > state.MaxProposedStores:
		return fmt.Errorf("the action add needs 1 to %d stores in the field add, and other actions take none", state.MaxProposedStores)
	case (r.Action == ActionFactor) != (r.Factor != 0), r.Factor < 0:
		return errors.New("the action factor needs a factor of at least 1, and other actions take none")
	case (r.Action == ActionAdd || r.Action == ActionFactor) && !r.DryRun:
		return fmt.Errorf("the action %s needs dry_run: another path makes this change", r.Action)
	}
	for _, s := range r.Add {
		if s.Capacity <= 0 || s.Host == "" || !IsClass(s.Class) {
			return fmt.Errorf("a store to add needs capacity_bytes and a host, and its class must be %s, %s or empty", chain.ClassSSD, chain.ClassHDD)
		}
	}
	_, _, err := r.Subjects()
	return err
}

// Subjects parses the ids in Stores and Node. node is zero if Node is empty.
func (r *PlanRequest) Subjects() (stores []chain.StoreID, node chain.NodeID, err error) {
	if stores, err = parseIDs("store", r.Stores...); err != nil || r.Node == "" {
		return stores, node, err
	}
	nodes, err := parseIDs("node", r.Node)
	if err != nil {
		return nil, node, err
	}
	return stores, nodes[0], nil
}

// parseIDs parses the ids of stores or nodes in a request.
func parseIDs(what string, texts ...string) (ids []chain.ID128, err error) {
	for _, text := range texts {
		id, err := chain.ParseID128(text)
		if err != nil || id.IsZero() {
			return nil, fmt.Errorf("%.40q is not the id of a %s: want 32 hex digits", text, what)
		}
		ids = append(ids, id)
	}
	return ids, nil
}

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

// PlanRequest is the body of POST /v1/plan. A request has only the fields of its action. `{}` requests the current plan. All changes need
// feature level 9.
type PlanRequest struct {
	// Action is `drain`, `remove`, `cancel` (ends either), `stop`, `resume`, `revert`; for dry runs also `add` and `factor`; or empty.
	Action         string          `json:"action"`
	Stores         []string        `json:"stores,omitempty"`           // the ids of the stores to drain, remove or use again
	Node           string          `json:"node,omitempty"`             // instead, the id of a node, with all its stores
	Add            []ProposedStore `json:"add,omitempty"`              // up to 100
	Factor         int             `json:"factor,omitempty"`           // the new factor
	DryRun         bool            `json:"dry_run"`                    // if true, return the plan that would result, and change nothing
	AcceptDataLoss bool            `json:"accept_data_loss,omitempty"` // must be true to remove a store with `given_up_chains`, or its node
	// AcceptHostRisk must be true for a drain, removal or revert after which a host, rack or zone must hold more than M positions of a group. It
	// must also be true to remove an undrained working host if fewer working hosts than the factor would remain. A dry run only adds a note.
	AcceptHostRisk bool `json:"accept_host_risk,omitempty"`
}

// ProposedStore is a store that does not exist yet.
type ProposedStore struct {
	Capacity int64  `json:"capacity_bytes"`  // the size of its disk. The plan subtracts the reserve of a store
	Host     string `json:"host"`            // its host, known or new
	Zone     string `json:"zone,omitempty"`  // the zone of that host
	Rack     string `json:"rack,omitempty"`  // its rack
	Class    string `json:"class,omitempty"` // `ssd`, or `hdd`, which is the default
}

// Plan is all the work that the masters expect to do after the request, assuming that every copy succeeds. Writes and failures change it.
type Plan struct {
	Moves     []Move         `json:"moves"`
	Bytes     int64          `json:"bytes"`                      // what they still have to copy
	Seconds   int64          `json:"seconds,omitempty"`          // the estimated time for that; omitted if it is unknown
	Rate      int64          `json:"bytes_per_second,omitempty"` // as in Copies
	Basis     string         `json:"basis,omitempty"`            // as in Copies
	Splits    []string       `json:"splits,omitempty"`           // the tablets that will split, and why. The moves include those of their children
	NewChains int            `json:"new_chains"`                 // the number of data chains that will be added
	Stores    []PlannedStore `json:"stores"`
	Notes     []string       `json:"notes"`             // what cannot finish and why, or what gets worse, for people
	Paused    bool           `json:"paused"`            // whether an operator has stopped the moves. `moves` then has what `resume` would do
	Reverts   string         `json:"reverts,omitempty"` // what `revert` would do, for people
	// After is the forecast once the work has ended; omitted while the space of a store is unknown. A change that cannot end is refused, also
	// in a dry run, unless it makes nothing worse.
	After *LayoutForecast `json:"after,omitempty"`
}

// Move is the copy of a replica to a store.
type Move struct {
	Chain   chain.ChainID `json:"chain"`          // its number
	Kind    string        `json:"kind"`           // `index`, `data` or `coded`
	From    string        `json:"from,omitempty"` // the store that loses its replica; omitted if the chain gains a member, as in a repair
	To      string        `json:"to"`             // the store that gets a replica
	Bytes   int64         `json:"bytes"`          // the size of the replica
	Reason  string        `json:"reason"`         // for people
	Running bool          `json:"running"`        // whether the copy has begun
}

// PlannedStore is what a store holds before and after all moves.
type PlannedStore struct {
	ID            string `json:"id"`             // the store. A proposed store has an id that exists only in this response
	Capacity      int64  `json:"capacity_bytes"` // as in Store; 0 if it is unknown
	BytesNow      int64  `json:"bytes_now"`      // the size of its replicas
	BytesAfter    int64  `json:"bytes_after"`    // that size after all moves
	ReplicasNow   int    `json:"replicas_now"`   // the number of its replicas
	ReplicasAfter int    `json:"replicas_after"` // that number after all moves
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

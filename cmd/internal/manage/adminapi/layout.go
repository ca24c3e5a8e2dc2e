package adminapi

import (
	"fmt"

	"catena/chain"
	"catena/master/state"
)

// OpLayout compares the present layout with the best one, or moves to that.
var OpLayout = declare[LayoutRequest, Layout](Route{Path: "/v1/layout"})

// LayoutRequest is the body of POST /v1/layout. `{}` changes nothing.
type LayoutRequest struct {
	Survive *int     `json:"survive,omitempty"` // the number of lost disks to survive; without it, the protection never falls
	Without []string `json:"without,omitempty"` // the ids of the stores to do without; the move removes them
	Apply   bool     `json:"apply,omitempty"`   // if true, begin the move. That needs feature level 28, and is safe to repeat
	// AcceptDataLoss is needed as in FactorRequest and PlanRequest.
	AcceptDataLoss bool `json:"accept_data_loss,omitempty"`
	// AcceptHostRisk is needed as in PlanRequest, and if the objects would no longer survive the loss of a host.
	AcceptHostRisk bool `json:"accept_host_risk,omitempty"`
}

// Layout is the response to a LayoutRequest. It describes the cluster before the request.
type Layout struct {
	LayoutAdvice
	Moves   bool     `json:"moves"`             // whether `apply` has work to begin. If not, it keeps the present layout
	Effects []string `json:"effects,omitempty"` // what the move does and costs, for people
	Refusal string   `json:"refusal,omitempty"` // why `apply` would be refused, for people
	Changed bool     `json:"changed"`           // whether this request has begun a move
	Pending string   `json:"pending,omitempty"` // what is left of an earlier move, for people; omitted once that has ended
	Waits   []string `json:"waits,omitempty"`   // what that move waits for, for people
}

// Validate returns an error if the request is malformed.
func (r LayoutRequest) Validate() error {
	if r.Survive != nil && (*r.Survive < 0 || *r.Survive > state.MaxSurvived) {
		return fmt.Errorf("the number of lost disks to survive must be 0 to %d, not %d", state.MaxSurvived, *r.Survive)
	}
	_, err := r.Stores()
	return err
}

// Stores parses the ids in Without.
func (r LayoutRequest) Stores() ([]chain.StoreID, error) { return parseIDs("store", r.Without...) }

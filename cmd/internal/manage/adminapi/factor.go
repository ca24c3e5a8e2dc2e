package adminapi

import "errors"

// OpFactor previews or changes the number of copies.
var OpFactor = declare[FactorRequest, FactorChange](Route{Path: "/v1/factor", Methods: []string{"POST", "PUT"}})

// FactorRequest is the body of POST or PUT /v1/factor.
type FactorRequest struct {
	// From is the factor that the operator saw. If it is no longer current, the request is
	// refused.
	From int `json:"from"`
	To   int `json:"to"`
	// DryRun requests the effects without the change.
	DryRun bool `json:"dry_run"`
	// AcceptDataLoss is required for a factor of 1, and for a lower factor while a store has returned damaged data.
	AcceptDataLoss bool `json:"accept_data_loss"`
}

// Validate returns an error if the request is malformed.
func (r FactorRequest) Validate() error {
	if r.From < 1 || r.To < 1 {
		return errors.New("from and to are required and must be at least 1")
	}
	return nil
}

// FactorChange is the response to a FactorRequest.
type FactorChange struct {
	From int `json:"from"`
	To   int `json:"to"`
	// MinAck is the number of members below which a chain accepts no writes.
	MinAck int `json:"min_ack"`
	// Grow and Shrink are the numbers of chains that gain and lose members.
	Grow   int `json:"chains_to_grow"`
	Shrink int `json:"chains_to_shrink"`
	// Effects describes what will happen.
	Effects []string `json:"effects"`
	// EndsGrowth is set if the factor would otherwise grow by itself.
	EndsGrowth bool `json:"ends_growth,omitempty"`
	// Changed is false for a dry run, and if the factor is already To.
	Changed bool `json:"changed"`
}

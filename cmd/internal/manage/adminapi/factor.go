package adminapi

import "errors"

// OpFactor previews or changes the number of copies.
var OpFactor = declare[FactorRequest, FactorChange](Route{Path: "/v1/factor", Methods: []string{"POST", "PUT"}})

// FactorRequest is the body of POST or PUT /v1/factor.
type FactorRequest struct {
	// From is the factor that you saw. If it is no longer current, the request is refused, unless the factor has risen to `to`.
	From           int  `json:"from"`
	To             int  `json:"to"`               // the new factor
	DryRun         bool `json:"dry_run"`          // if true, return the effects without changing the factor
	AcceptDataLoss bool `json:"accept_data_loss"` // must be true for a factor of 1, and for a lower factor while a store has returned damaged data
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
	From    int      `json:"from"`
	To      int      `json:"to"`
	MinAck  int      `json:"min_ack"`          // the number of serving members below which a chain will accept no writes
	Grow    int      `json:"chains_to_grow"`   // the number of chains that get new members
	Shrink  int      `json:"chains_to_shrink"` // the number of chains that lose members
	Live    int      `json:"live_stores"`      // the number of stores that work now
	Effects []string `json:"effects"`          // sentences that describe the effects, for people
	// After is the forecast with the new factor; omitted while the space of a store is unknown.
	After *LayoutForecast `json:"after,omitempty"`
	// EndsGrowth is true if the factor would otherwise rise by itself. The request ends that, even if the factor is already `to`.
	EndsGrowth bool `json:"ends_growth,omitempty"`
	Changed    bool `json:"changed"` // false for a dry run, and if the factor is already `to`
}

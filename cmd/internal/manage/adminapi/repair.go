package adminapi

import (
	"fmt"

	"catena/master/state"
)

// OpRepair changes the settings of repair.
var OpRepair = declare[RepairRequest, RepairSettings](Route{Path: "/v1/repair"})

// Copies describes the copies that are running or planned. See also [Chunks below the factor](#chunks-below-the-factor).
type Copies struct {
	// Repairs counts running and planned copies that add a missing replica. Those that wait for an absent store are not planned yet.
	Repairs   int   `json:"repairs"`
	Moves     int   `json:"moves"`            // running and planned copies that replace a replica, for a drain or for balance
	Stopped   int   `json:"stopped"`          // moves that wait for `catena plan resume`. No other field includes them
	BytesLeft int64 `json:"bytes_left"`       // the approximate number of bytes left to copy
	Rate      int64 `json:"bytes_per_second"` // the expected average rate
	// Basis is `measured` (the observed rate of the running copies); `measuring` (the rate has not settled yet, so the time is unreliable);
	// `earlier` (the rate of the last copies); `assumed` (100 MiB/s for each store that receives copies); `stalled` (a store has received nothing
	// for 30 seconds).
	Basis string `json:"basis"`
	// Yields reports whether copies have recently waited for clients. The estimate assumes that the current load continues.
	Yields        bool  `json:"yields"`
	RepairSeconds int64 `json:"repair_seconds_left,omitempty"` // the estimated time for the repairs alone
}

// RepairSettings has the [settings of repair](docs/runbook.md#settings-of-repair) that apply, whether chosen or by default.
type RepairSettings struct {
	Share        int   `json:"share_percent"`         // the part of a disk's time that repairs get while clients compete
	Cap          int64 `json:"cap_bytes_per_second"`  // the most that each disk receives for repairs and moves; 0 if there is no limit
	ReplaceAfter int64 `json:"replace_after_seconds"` // how long an absent store or voter is awaited
}

// RepairRequest is the body of POST /v1/repair. It needs feature level 16, and at least one field. A missing field keeps its setting, and 0
// selects the default.
type RepairRequest struct {
	Share        *uint8  `json:"share_percent,omitempty"`         // 1 to 100
	Cap          *int64  `json:"cap_bytes_per_second,omitempty"`  // at least 1,000,000
	ReplaceAfter *uint32 `json:"replace_after_seconds,omitempty"` // 10 seconds to 30 days
}

// Validate returns an error if the request is malformed.
func (r RepairRequest) Validate() error {
	if r == (RepairRequest{}) {
		return fmt.Errorf("the request names no setting; %s shows them", OpStatus.Path)
	}
	return r.Command().Validate()
}

// Command returns the masters' command for the request.
func (r RepairRequest) Command() *state.SetRepair {
	c := &state.SetRepair{Share: r.Share, Cap: r.Cap}
	if r.ReplaceAfter != nil {
		c.ReplaceAfterMs = new(int64(*r.ReplaceAfter) * 1000)
	}
	return c
}

package adminapi

import (
	"fmt"

	"catena/master/state"
)

// OpRepair changes the settings of repair.
var OpRepair = declare[RepairRequest, RepairSettings](Route{Path: "/v1/repair"})

// Copies describes the copies that are running or planned.
type Copies struct {
	// Repairs counts the copies that add a missing replica, and Moves those that replace one. Stopped counts
	// the moves that wait for an operator to resume them. No other field includes those.
	Repairs   int   `json:"repairs"`
	Moves     int   `json:"moves"`
	Stopped   int   `json:"stopped"`
	BytesLeft int64 `json:"bytes_left"`
	// Rate is the expected average in bytes per second. Basis is measured, measuring, earlier, assumed or stalled.
	Rate  int64  `json:"bytes_per_second"`
	Basis string `json:"basis"`
	// Yields is set while copies share their disks with clients.
	Yields bool `json:"yields"`
	// RepairSeconds is the estimated time for the repairs alone.
	RepairSeconds int64 `json:"repair_seconds_left,omitempty"`
}

// RepairSettings are the settings of repair that apply, whether chosen or by default. See chain.RepairSettings.
type RepairSettings struct {
	Share        int   `json:"share_percent"`
	Cap          int64 `json:"cap_bytes_per_second"`
	ReplaceAfter int64 `json:"replace_after_seconds"`
}

// RepairRequest is the body of POST /v1/repair. A nil field keeps its setting, and zero selects the default.
type RepairRequest struct {
	Share        *uint8  `json:"share_percent,omitempty"`
	Cap          *int64  `json:"cap_bytes_per_second,omitempty"`
	ReplaceAfter *uint32 `json:"replace_after_seconds,omitempty"`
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

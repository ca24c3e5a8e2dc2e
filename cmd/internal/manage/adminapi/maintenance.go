package adminapi

import (
	"errors"
	"time"
)

// OpMaintain checks whether a host can stop, and begins or ends its maintenance.
var OpMaintain = declare[MaintenanceRequest, Maintenance](Route{Path: "/v1/maintain"})

// MaintenanceRequest is the body of POST /v1/maintain. It has either Seconds or End.
type MaintenanceRequest struct {
	Host    string `json:"host"`
	Seconds uint32 `json:"seconds,omitempty"`
	End     bool   `json:"end,omitempty"`
	// AcceptOutage begins the maintenance even if the stop is not safe.
	AcceptOutage bool `json:"accept_outage,omitempty"`
	DryRun       bool `json:"dry_run,omitempty"`
}

// Validate returns an error if the request is malformed.
func (r MaintenanceRequest) Validate() error {
	if r.Host == "" || r.End == (r.Seconds > 0) {
		return errors.New("host is required, and either seconds or end")
	}
	return nil
}

// Maintenance is the response to a MaintenanceRequest.
type Maintenance struct {
	Host string `json:"host"`
	// Safe is set if all that the host serves stays available without it. Otherwise Risks has the reasons.
	Safe  bool     `json:"safe"`
	Risks []string `json:"risks"`
	Notes []string `json:"notes"`
	// Changed reports whether the request took effect. Until is zero unless the host is in maintenance afterwards.
	Changed bool      `json:"changed"`
	Until   time.Time `json:"until,omitzero"`
}

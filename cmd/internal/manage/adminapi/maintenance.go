package adminapi

import (
	"errors"
	"time"
)

// OpMaintain checks whether a host can stop, and begins or ends its maintenance.
var OpMaintain = declare[MaintenanceRequest, Maintenance](Route{Path: "/v1/maintain"})

// MaintenanceRequest is the body of POST /v1/maintain. It needs either `seconds` or `end`, and feature level 16 unless it is a dry run.
type MaintenanceRequest struct {
	Host         string `json:"host"`                    // the `host` of a node. The request covers all nodes on it
	Seconds      uint32 `json:"seconds,omitempty"`       // the length of the [maintenance](docs/reference/cluster.md#maintenance) from now, at most 30 days
	End          bool   `json:"end,omitempty"`           // true to end it
	AcceptOutage bool   `json:"accept_outage,omitempty"` // true to begin it even if the stop is not safe
	DryRun       bool   `json:"dry_run,omitempty"`       // true to change nothing
}

// Validate returns an error if the request is malformed.
func (r MaintenanceRequest) Validate() error {
	if r.Host == "" || r.End == (r.Seconds > 0) {
		return errors.New("host is required, and either seconds or end")
	}
	return nil
}

// Maintenance is the response to a MaintenanceRequest. A stop that is not safe also gets status 200: check `safe`.
type Maintenance struct {
	Host string `json:"host"`
	// Safe reports whether its chains and coding groups, the masters and a gateway keep working without the host, and without the others in
	// maintenance.
	Safe    bool      `json:"safe"`
	Risks   []string  `json:"risks"`          // why the stop is not safe
	Notes   []string  `json:"notes"`          // what else to know
	Changed bool      `json:"changed"`        // whether the request began, changed or ended a maintenance
	Until   time.Time `json:"until,omitzero"` // the end of the host's maintenance; omitted if there is none
}

package adminapi

import (
	"context"
	"net/http"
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

func (a *API) maintain(ctx context.Context, access string, body []byte) (any, error) {
	var in MaintenanceRequest
	if err := decodeStrict(body, &in); err != nil {
		return nil, err
	}
	if in.Host == "" || in.End == (in.Seconds > 0) {
		return nil, fail(http.StatusBadRequest, "bad_request", "host is required, and either seconds or end")
	}
	out, err := a.cfg.Cluster.Maintain(ctx, in)
	if out.Changed {
		a.cfg.Log.Info("maintenance changed", "host", in.Host, "seconds", in.Seconds, "safe", out.Safe, "access_key", access)
	}
	return out, err
}

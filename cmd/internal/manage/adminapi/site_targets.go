package adminapi

// OpWaitingTarget enables or discards a target that waits at a site.
var OpWaitingTarget = declare[WaitingTargetRequest, EnabledTarget](Route{Path: "/v1/site/target", Parallel: 2, Replay: ReplayIAM})

// WaitingTarget is a target of replication or events that has come from another site, or that this one had before it became a standby.
// It gets nothing until it is enabled. It holds no secret.
type WaitingTarget struct {
	Name    string   `json:"name"`              // BUCKET@URL for a replication, and NAME:KIND for a target of events
	Address string   `json:"address,omitempty"` // where the server would connect to
	Buckets []string `json:"buckets,omitempty"` // the buckets whose objects or events it would get
	Caution string   `json:"caution,omitempty"` // why enabling it needs `confirmed`
	Problem string   `json:"problem,omitempty"` // why it cannot be enabled
	Held    string   `json:"held,omitempty"`    // why a replication will be held once it is enabled
}

// WaitingTargetRequest names a target that waits. The site must be writable. Enabling has the checks of adding that target.
type WaitingTargetRequest struct {
	Name        string `json:"name"`                // its whole name
	IsConfirmed bool   `json:"confirmed,omitempty"` // enable it despite its caution
	Discard     bool   `json:"discard,omitempty"`   // forget it instead
}

// EnabledTarget is the response to a WaitingTargetRequest.
type EnabledTarget struct {
	Notes []string `json:"notes,omitempty"` // what the operator should know
	Held  string   `json:"held,omitempty"`  // why a replication sends nothing yet
}

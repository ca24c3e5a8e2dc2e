package adminapi

import (
	"fmt"
	"strings"

	"catena/cmd/internal/admin/activity"
	"catena/cmd/internal/base/phrase"
)

// OpTrace returns the requests to S3 since the last equal poll.
var OpTrace = declare[activity.Poll, Trace](Route{Path: "/v1/trace", Parallel: 16, Replay: ReplayTraces})

// Trace is the response to POST /v1/trace.
type Trace struct {
	activity.Batch
	Coverage
}

// Coverage describes which gateways a response includes.
type Coverage struct {
	// Gateways is the number of those that have answered. Missing has a line for each other one.
	Gateways int      `json:"gateways"`
	Missing  []string `json:"missing,omitempty"`
}

// Describe returns the coverage as the end of a sentence.
func (c Coverage) Describe() string {
	switch {
	case len(c.Missing) > 0:
		return fmt.Sprintf("only %d of %s: %s", c.Gateways, phrase.CountOf(c.Gateways+len(c.Missing), "gateway"), strings.Join(c.Missing, "; "))
	case c.Gateways == 0:
		return "nothing, because the cluster has no gateway"
	case c.Gateways == 1:
		return "the only gateway"
	}
	return fmt.Sprintf("all %d gateways", c.Gateways)
}

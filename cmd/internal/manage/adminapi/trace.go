package adminapi

import (
	"fmt"
	"slices"
	"strings"

	"catena/cmd/internal/base/phrase"
)

// OpTrace returns the requests to S3 since the last equal poll.
var OpTrace = declare[Poll, Trace](Route{Path: "/v1/trace", Parallel: 16, Replay: ReplayTraces})

// MaxTraceLimit is the largest Poll.Limit.
const MaxTraceLimit = 2000

// Poll asks for the requests since the last poll with the same fields. The first one begins a watch.
type Poll struct {
	// ID is a random text that the watcher chooses.
	ID string `json:"id"`
	TraceFilter
	// Limit is the number of requests that a gateway keeps between two polls. It keeps the newest.
	Limit int `json:"limit"`
}

// Validate returns an error if the poll is malformed.
func (p Poll) Validate() error {
	if p.ID == "" || len(p.ID) > 64 || p.Limit < 1 || p.Limit > MaxTraceLimit {
		return fmt.Errorf("want an id of 1 to 64 bytes, and a limit of 1 to %d", MaxTraceLimit)
	}
	return p.TraceFilter.Validate()
}

// TraceBatch is the reply to a Poll.
type TraceBatch struct {
	// Requests is in the order in which they ended.
	Requests []*TracedRequest `json:"requests"`
	// Skipped counts the requests above the limit.
	Skipped int `json:"skipped"`
	// Began is set if the poll has begun a watch, so that earlier requests are missing.
	Began bool `json:"began"`
}

// Merge adds the batch of another gateway.
func (b *TraceBatch) Merge(o TraceBatch) {
	b.Requests, b.Skipped, b.Began = append(b.Requests, o.Requests...), b.Skipped+o.Skipped, b.Began || o.Began
	slices.SortStableFunc(b.Requests, func(x, y *TracedRequest) int { return x.Time.Add(x.Duration).Compare(y.Time.Add(y.Duration)) })
}

// Trace is the response to POST /v1/trace.
type Trace struct {
	TraceBatch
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

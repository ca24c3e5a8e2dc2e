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

// Poll asks for the requests since the last poll. The first poll makes all gateways trace. Each equal one within 10 seconds of the last
// returns the requests that have ended since.
type Poll struct {
	ID string `json:"id"` // a random text of up to 64 bytes
	TraceFilter
	Limit int `json:"limit"` // how many requests each gateway keeps between two polls, from 1 to 2,000. It keeps the newest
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
	Requests []*TracedRequest `json:"requests"` // the requests, in the order in which they ended. `catena trace --json` prints one on each line
	Skipped  int              `json:"skipped"`  // the number of requests above the limit
	Began    bool             `json:"began"`    // true if a gateway has only now begun to trace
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
	Gateways int      `json:"gateways"`          // the number of gateways that have answered
	Missing  []string `json:"missing,omitempty"` // a line for each other gateway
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

package adminapi

import (
	"context"
	"net/http"
	"regexp"
	"time"
)

// OpScrub starts or stops a pass of the scrub on every store.
var OpScrub = declare[ScrubRequest, ScrubResponse](Route{Path: "/v1/scrub"})

// Scrubber is the part of Cluster that verifies the stores.
type Scrubber interface {
	// Scrub starts a pass on every working store that does not know the id of a valid request.
	Scrub(context.Context, ScrubRequest) (ScrubResponse, error)
}

// ScrubRequest is the body of POST /v1/scrub.
type ScrubRequest struct {
	ID string `json:"id"`
	// Stop stops all requested passes instead of starting one.
	Stop bool `json:"stop"`
}

// ScrubResponse is the response to a ScrubRequest.
type ScrubResponse struct {
	// Errors has a line for each node with stores that did not accept the request.
	Errors []string `json:"errors"`
}

// Scrub is the status of a store's scrub. It has the fields of scrub.Status.
type Scrub struct {
	Began            time.Time `json:"began,omitzero"`
	Bytes            int64     `json:"bytes"`
	BytesLeft        int64     `json:"bytes_left"`
	Error            string    `json:"error,omitempty"`
	Deadline         time.Time `json:"deadline,omitzero"`
	Next             time.Time `json:"next,omitzero"`
	LastBegan        time.Time `json:"last_began,omitzero"`
	LastEnded        time.Time `json:"last_ended,omitzero"`
	LastBytes        int64     `json:"last_bytes"`
	LastFound        uint64    `json:"last_found"`
	LastDamagedReads uint64    `json:"last_damaged_reads"`
	Requests         []string  `json:"requests,omitempty"`
	Requested        bool      `json:"requested"`
	Stopped          bool      `json:"stopped"`
	Problems         []string  `json:"problems,omitempty"`
}

var scrubID = regexp.MustCompile(`^[0-9A-Za-z]{1,64}$`)

func (a *API) scrub(ctx context.Context, access string, body []byte) (any, error) {
	var in ScrubRequest
	if err := decodeStrict(body, &in); err != nil {
		return nil, err
	}
	if !scrubID.MatchString(in.ID) {
		return nil, fail(http.StatusBadRequest, "bad_request", "id must be 1 to 64 letters and digits")
	}
	a.cfg.Log.Info("scrub requested", "id", in.ID, "stop", in.Stop, "access_key", access)
	return a.cfg.Cluster.Scrub(ctx, in)
}

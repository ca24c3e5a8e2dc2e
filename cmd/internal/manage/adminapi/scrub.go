package adminapi

import (
	"errors"
	"regexp"
	"time"
)

// OpScrub starts or stops a pass of the scrub on every store.
var OpScrub = declare[ScrubRequest, ScrubResponse](Route{Path: "/v1/scrub"})

// ScrubRequest is the body of POST /v1/scrub.
type ScrubRequest struct {
	ID string `json:"id"`
	// Stop stops all requested passes instead of starting one.
	Stop bool `json:"stop"`
}

var scrubID = regexp.MustCompile(`^[0-9A-Za-z]{1,64}$`)

// Validate returns an error if the request is malformed.
func (r ScrubRequest) Validate() error {
	if !scrubID.MatchString(r.ID) {
		return errors.New("id must be 1 to 64 letters and digits")
	}
	return nil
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

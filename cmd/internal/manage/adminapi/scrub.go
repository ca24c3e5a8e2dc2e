package adminapi

import (
	"errors"
	"regexp"
	"time"
)

// OpScrub starts or stops a pass of the scrub on every store.
var OpScrub = declare[ScrubRequest, ScrubResponse](Route{Path: "/v1/scrub"})

// ScrubRequest starts a pass at full speed on every working store. Status shows its progress.
type ScrubRequest struct {
	// ID is 1 to 64 letters and digits, chosen by the client. A store ignores an id that it knows, so the request can be repeated for stores that
	// were away.
	ID   string `json:"id"`
	Stop bool   `json:"stop"` // start no pass, and stop all requested ones. They continue as background passes, unless those are turned off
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
	Errors []string `json:"errors"` // a line for each node with stores that did not accept the request, for people
}

// Scrub is the status of a store's scrub.
type Scrub struct {
	Began            time.Time `json:"began,omitzero"`      // the start of the running pass
	Bytes            int64     `json:"bytes"`               // what that pass has read
	BytesLeft        int64     `json:"bytes_left"`          // an estimate of the rest
	Error            string    `json:"error,omitempty"`     // why the pass cannot continue. It keeps trying
	Deadline         time.Time `json:"deadline,omitzero"`   // when the running background pass is due to end
	Next             time.Time `json:"next,omitzero"`       // when the next pass is due
	IntervalSeconds  int64     `json:"interval_seconds"`    // the time between the starts of two passes, or 0 if only requested ones run
	LastBegan        time.Time `json:"last_began,omitzero"` // the start of the last complete pass. It has verified all data that the store had then
	LastEnded        time.Time `json:"last_ended,omitzero"` // the end of that pass
	LastBytes        int64     `json:"last_bytes"`          // what that pass has read
	LastFound        uint64    `json:"last_found"`          // the number of damaged items that were found during that pass, repaired or not
	LastDamagedReads uint64    `json:"last_damaged_reads"`  // the store's `damaged_reads` when that pass ended
	Requests         []string  `json:"requests,omitempty"`  // the ids of the last 8 requests. Their passes are complete unless `requested` or `stopped` is true
	Requested        bool      `json:"requested"`           // a requested pass is running
	Stopped          bool      `json:"stopped"`             // the latest requested pass was stopped
	Problems         []string  `json:"problems,omitempty"`  // what is still damaged or could not be verified, for people
}

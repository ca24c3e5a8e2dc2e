package adminapi

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"catena/chain"
)

// OpQuarantine lists copies in quarantine.
var OpQuarantine = declare[QuarantineRequest, Quarantine](Route{Path: "/v1/quarantine/list"})

// OpDrop deletes copies in quarantine.
var OpDrop = declare[DropRequest, DropResponse](Route{Path: "/v1/quarantine/drop"})

// MaxListed is the maximum number of copies in one response.
const MaxListed = 10_000

// Selection selects copies in quarantine. A zero field selects all.
type Selection struct {
	Store chain.StoreID
	Chain chain.ChainID
	Chunk chain.ChunkID
}

// Selector is a Selection in a request. An empty or zero field selects all.
type Selector struct {
	Store string        `json:"store"` // 32 hex digits
	Chain chain.ChainID `json:"chain"` // its number
	Chunk string        `json:"chunk"` // `BLOB:ORDINAL`, as in the list
}

// QuarantineRequest is the body of POST /v1/quarantine/list. Fields that are omitted, empty or 0 select everything.
type QuarantineRequest struct {
	Selector
	Max int `json:"max"` // the maximum number of copies to list, up to 10000; 0 means 100
}

// Validate returns an error if the request is malformed.
func (r QuarantineRequest) Validate() error {
	if r.Max < 0 || r.Max > MaxListed {
		return fmt.Errorf("max must be between 0 and %d", MaxListed)
	}
	_, err := r.Parse()
	return err
}

// Quarantine is the response to a QuarantineRequest.
type Quarantine struct {
	Copies      int               `json:"copies"`          // the number of selected copies, listed or not
	Bytes       int64             `json:"bytes"`           // their size. Space that they share with chunks in use is not freed
	BelowFactor []chain.ChainID   `json:"chains_not_full"` // their chains that lack a member. The server drops no copies of these chains by itself
	Listed      []QuarantinedCopy `json:"listed"`          // by store, chain and chunk
}

// QuarantinedCopy is a copy of a chunk that is no longer used.
type QuarantinedCopy struct {
	Store     string        `json:"store"`      // the store that has it
	Chain     chain.ChainID `json:"chain"`      // the chain that it belonged to
	Chunk     string        `json:"chunk"`      // `BLOB:ORDINAL`
	Bytes     int64         `json:"bytes"`      // its size
	Why       string        `json:"why"`        // why it is no longer used, for people
	Since     time.Time     `json:"since"`      // when it was put in quarantine. If an older release did so, this is when the server started
	DropAfter time.Time     `json:"drop_after"` // when it is dropped, if its chain has all its members then
	ChainFull bool          `json:"chain_full"` // whether its chain has all its members
}

// DropRequest is the body of POST /v1/quarantine/drop. `store`, `chain` and `chunk` are as in QuarantineRequest.
type DropRequest struct {
	All bool `json:"all"` // must be true if the other fields select everything, and false otherwise
	Selector
	DryRun bool `json:"dry_run"` // if true, return what would be dropped without dropping it
	// AcceptDataLoss must be true if one of the chains lacks a member. Without it, copies whose tablet is down are kept. Those that objects need
	// always are.
	AcceptDataLoss bool `json:"accept_data_loss"`
}

// Validate returns an error if the request is malformed.
func (r DropRequest) Validate() error {
	s, err := r.Parse()
	if err != nil {
		return err
	}
	if r.All != (s == Selection{}) {
		return errors.New("want either all, or a store, chain or chunk")
	}
	return nil
}

// DropResponse is the response to a DropRequest.
type DropResponse struct {
	Copies      int             `json:"copies"`          // the number of dropped copies; for a dry run, of those that would be dropped
	Bytes       int64           `json:"bytes"`           // their size
	Left        int             `json:"left"`            // the number of copies that were not dropped in time: send the request again
	BelowFactor []chain.ChainID `json:"chains_not_full"` // their chains that lack a member
}

// Parse returns the selection.
func (in Selector) Parse() (s Selection, err error) {
	s.Chain = in.Chain
	if in.Store != "" {
		if s.Store, err = chain.ParseID128(in.Store); err != nil {
			return s, fmt.Errorf("store must be 32 hex digits, not %.40q", in.Store)
		}
	}
	if in.Chunk != "" {
		blob, ordinal, _ := strings.Cut(in.Chunk, ":")
		n, nerr := strconv.ParseUint(ordinal, 10, 32)
		if s.Chunk.Blob, err = chain.ParseID128(blob); err != nil || nerr != nil {
			return s, fmt.Errorf("chunk must be BLOB:ORDINAL, not %.60q", in.Chunk)
		}
		s.Chunk.Ordinal = uint32(n)
	}
	return s, nil
}

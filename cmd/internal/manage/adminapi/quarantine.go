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
	Store string        `json:"store"`
	Chain chain.ChainID `json:"chain"`
	Chunk string        `json:"chunk"`
}

// QuarantineRequest is the body of POST /v1/quarantine/list.
type QuarantineRequest struct {
	Selector
	// Max bounds the list; 100 when 0.
	Max int `json:"max"`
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
	// Copies is the number of selected copies, listed or not, and Bytes their size.
	Copies int   `json:"copies"`
	Bytes  int64 `json:"bytes"`
	// BelowFactor lists the copies' chains that lack a member.
	BelowFactor []chain.ChainID `json:"chains_not_full"`
	// Listed holds the first copies, ordered by store, chain and chunk.
	Listed []QuarantinedCopy `json:"listed"`
}

// QuarantinedCopy is a copy of a chunk that is no longer used.
type QuarantinedCopy struct {
	Store string        `json:"store"`
	Chain chain.ChainID `json:"chain"`
	Chunk string        `json:"chunk"`
	Bytes int64         `json:"bytes"`
	// Why is the reason for the quarantine, for people. Since is when it began.
	Why   string    `json:"why"`
	Since time.Time `json:"since"`
	// DropAfter is when the copy is dropped. While its chain lacks a member
	// (ChainFull is false), it is kept longer.
	DropAfter time.Time `json:"drop_after"`
	ChainFull bool      `json:"chain_full"`
}

// DropRequest is the body of POST /v1/quarantine/drop.
type DropRequest struct {
	// All must be true if the Selector is empty, and false otherwise.
	All bool `json:"all"`
	Selector
	// DryRun reports what would be dropped, without dropping it.
	DryRun bool `json:"dry_run"`
	// AcceptDataLoss is required while a chain of the copies lacks a member.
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
	// Copies is the number of dropped copies and Bytes their size; for a dry run, of
	// those that would be dropped.
	Copies int   `json:"copies"`
	Bytes  int64 `json:"bytes"`
	// Left is the number of copies that were not dropped in time. Repeat the request
	// for them.
	Left int `json:"left"`
	// BelowFactor lists the copies' chains that lack a member.
	BelowFactor []chain.ChainID `json:"chains_not_full"`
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

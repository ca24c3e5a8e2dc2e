package adminapi

import (
	"context"
	"fmt"
	"net/http"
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

// Quarantined lists and drops copies in quarantine. Its methods may be called from
// any goroutine. They may wait for a disk that hangs after ctx has ended.
type Quarantined interface {
	// Quarantine counts the selected copies and lists the first max.
	Quarantine(ctx context.Context, s Selection, max int) (Quarantine, error)
	// DropQuarantined deletes the selected copies. It returns nil even if ctx ends first;
	// Quarantine then still counts the rest. It keeps copies that objects need, and unless
	// acceptLoss is set, those for which that is unknown. It then returns a *Refusal.
	DropQuarantined(ctx context.Context, s Selection, acceptLoss bool) error
}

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

func (in Selector) parse() (s Selection, err error) {
	s.Chain = in.Chain
	if in.Store != "" {
		if s.Store, err = chain.ParseID128(in.Store); err != nil {
			return s, fail(http.StatusBadRequest, "bad_request", "store must be 32 hex digits, not %.40q", in.Store)
		}
	}
	if in.Chunk != "" {
		blob, ordinal, _ := strings.Cut(in.Chunk, ":")
		n, nerr := strconv.ParseUint(ordinal, 10, 32)
		if s.Chunk.Blob, err = chain.ParseID128(blob); err != nil || nerr != nil {
			return s, fail(http.StatusBadRequest, "bad_request", "chunk must be BLOB:ORDINAL, not %.60q", in.Chunk)
		}
		s.Chunk.Ordinal = uint32(n)
	}
	return s, nil
}

func (a *API) quarantine(ctx context.Context, _ string, body []byte) (any, error) {
	var in QuarantineRequest
	if err := decodeStrict(body, &in); err != nil {
		return nil, err
	}
	if in.Max < 0 || in.Max > MaxListed {
		return nil, fail(http.StatusBadRequest, "bad_request", "max must be between 0 and %d", MaxListed)
	}
	if in.Max == 0 {
		in.Max = 100
	}
	s, err := in.parse()
	if err != nil {
		return nil, err
	}
	return a.cfg.Cluster.Quarantine(ctx, s, in.Max)
}

func (a *API) drop(ctx context.Context, access string, body []byte) (any, error) {
	var in DropRequest
	if err := decodeStrict(body, &in); err != nil {
		return nil, err
	}
	s, err := in.parse()
	if err != nil {
		return nil, err
	}
	if in.All != (s == Selection{}) {
		return nil, fail(http.StatusBadRequest, "bad_request", "want either all, or a store, chain or chunk")
	}
	before, err := a.cfg.Cluster.Quarantine(ctx, s, 0)
	if err != nil {
		return nil, err
	}
	out := DropResponse{Copies: before.Copies, Bytes: before.Bytes, BelowFactor: before.BelowFactor}
	switch {
	case in.DryRun || before.Copies == 0:
		return out, nil
	case len(before.BelowFactor) > 0 && !in.AcceptDataLoss:
		return nil, &Refusal{fmt.Sprintf("chain %d lacks a member, so a copy in quarantine may be the last one of a chunk (chains that lack a member: %d). "+
			"Wait until they have all members, or confirm with --i-accept-data-loss", before.BelowFactor[0], len(before.BelowFactor))}
	}
	a.cfg.Log.Warn("dropping quarantined copies", "copies", before.Copies, "bytes", before.Bytes,
		"chains_not_full", len(before.BelowFactor), "access_key", access)
	if err := a.cfg.Cluster.DropQuarantined(ctx, s, in.AcceptDataLoss); err != nil {
		return nil, err
	}
	after, err := a.cfg.Cluster.Quarantine(ctx, s, 0)
	if err != nil {
		return nil, err
	}
	out.Copies, out.Bytes, out.Left = max(before.Copies-after.Copies, 0), max(before.Bytes-after.Bytes, 0), after.Copies
	return out, nil
}

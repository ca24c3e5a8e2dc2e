package admin

import (
	"context"
	"net/http"

	"catena/chain"
)

// This file has the part of the API that concerns erasure coding.

// PathCoding enables a code.
const PathCoding = "/v1/coding"

// Coder is the part of Cluster that concerns erasure coding.
type Coder interface {
	// SetCoding enables a code, or only returns the effects.
	SetCoding(context.Context, CodingRequest) (CodingChange, error)
}

// Coding describes erasure coding in a cluster that has enabled it.
type Coding struct {
	// Code applies to buckets without their own. Codes has all that are enabled.
	Code  chain.Code   `json:"code"`
	Codes []chain.Code `json:"codes"`
	// IsDefault is set if objects are coded unless their request or their bucket names another class.
	IsDefault bool `json:"default"`
	// TabletFactor replaces Status.Factor for tablets.
	TabletFactor int `json:"tablet_factor"`
	// Groups counts all groups. Degraded counts those that lack a complete position, and Unreadable those of them with fewer than K.
	Groups     int `json:"groups"`
	Degraded   int `json:"groups_degraded"`
	Unreadable int `json:"groups_unreadable"`
	// Rebuilding counts the positions that are decoding their shards.
	Rebuilding int `json:"positions_rebuilding"`
	// Margin is how many more stores may be lost before some group is unreadable. It is negative if one is.
	Margin int `json:"stores_to_spare"`
	// ChunksBelow counts the chunks that lack a shard, and BytesBelow is their length with padding. Both are exact if
	// Uncounted is 0. Otherwise that many groups may have more.
	ChunksBelow int64 `json:"chunks_lacking_shards"`
	BytesBelow  int64 `json:"bytes_lacking_shards"`
	Uncounted   int   `json:"groups_not_counted"`
	// Unwritable has the codes without a complete group. Their new objects are stored in copies, and converted later.
	Unwritable []chain.Code `json:"codes_without_complete_group,omitempty"`
	// Warnings explain where the cluster survives less than its codes promise.
	Warnings []string `json:"warnings,omitempty"`
}

// CodingRequest is the body of POST /v1/coding.
type CodingRequest struct {
	// Code defaults to the cluster's code, or to 4+2 if it has none.
	Code chain.Code `json:"code,omitzero"`
	// IsDefault is nil to keep the default class.
	IsDefault *bool `json:"default,omitempty"`
	// AcceptHostRisk is required if one of several hosts would hold more than M positions of a group.
	AcceptHostRisk bool `json:"accept_host_risk"`
	// DryRun requests the effects without the change.
	DryRun bool `json:"dry_run"`
}

// CodingChange is the response to a CodingRequest.
type CodingChange struct {
	Code         chain.Code `json:"code"`
	IsDefault    bool       `json:"default"`
	NewGroups    int        `json:"new_groups"`
	TabletFactor int        `json:"tablet_factor"`
	// Voters is the number of voters with which the masters survive as many losses as the strongest code.
	Voters int `json:"voters_needed"`
	// Effects describes what will happen.
	Effects []string `json:"effects"`
	// Changed is false for a dry run, and if the cluster already has these settings.
	Changed bool `json:"changed"`
}

// Coding previews or enables a code.
func (c Client) Coding(ctx context.Context, in CodingRequest) (out CodingChange, err error) {
	err = c.call(ctx, http.MethodPost, PathCoding, in, &out)
	return out, err
}

func (a *API) coding(ctx context.Context, access string, body []byte) (any, error) {
	var in CodingRequest
	if err := decodeStrict(body, &in); err != nil {
		return nil, err
	}
	out, err := a.cfg.Cluster.SetCoding(ctx, in)
	if err == nil && out.Changed {
		a.cfg.Log.Warn("erasure coding changed", "code", out.Code.String(), "default", out.IsDefault, "access_key", access)
	}
	return out, err
}

package adminapi

import (
	"context"
	"encoding/json"
	"errors"
)

// OpRehearse returns the changes that IAM would refuse. The body has room for several thousand users with their policies and keys.
var OpRehearse = declare[RehearseRequest, RehearseResponse](Route{
	Path: "/v1/rehearse", Parallel: 4, Replay: ReplayIAM, NeedsChains: true, MaxBody: 16 << 20,
})

// RehearseRequest is the body of POST /v1/rehearse. The server makes the changes in a copy of its identities, and discards that.
type RehearseRequest struct {
	Account string      `json:"account"`
	Changes []IAMChange `json:"changes"`
}

// IAMChange is a call of IAM that writes, or else the quota of a bucket, which IAM stores too.
type IAMChange struct {
	Action string            `json:"action,omitempty"`
	Params map[string]string `json:"params,omitempty"`
	Bucket string            `json:"bucket,omitempty"`
	Quota  int64             `json:"quota,omitempty"`
}

// RehearseResponse is the response to a RehearseRequest.
type RehearseResponse struct {
	// Checked is the number of changes, from the first, for which there was time.
	Checked int             `json:"checked"`
	Refused []RefusedChange `json:"refused,omitempty"`
}

// RefusedChange has the index of a change, and IAM's error for it.
type RefusedChange struct {
	Index   int    `json:"index"`
	Code    string `json:"code"`
	Message string `json:"message"`
}

// Rehearse calls OpRehearse. It checks as many changes as fit into a request, and none at a server of an earlier release.
func Rehearse(ctx context.Context, c Client, in RehearseRequest) (out RehearseResponse, err error) {
	// An earlier release may close the connection during a large body, so an empty request goes first.
	out, err = OpRehearse.Call(ctx, c, RehearseRequest{Account: in.Account})
	if _, isOld := errors.AsType[unknownPathError](err); isOld {
		return out, nil
	}
	if err != nil {
		return out, err
	}
	size := DefaultMaxBody // for the other fields
	for i, change := range in.Changes {
		encoded, _ := json.Marshal(change) // cannot fail
		size += len(encoded) + len(",")
		if size > OpRehearse.MaxBody {
			in.Changes = in.Changes[:i]
			break
		}
	}
	return OpRehearse.Call(ctx, c, in)
}

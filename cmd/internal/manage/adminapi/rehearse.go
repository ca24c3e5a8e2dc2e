package adminapi

import (
	"context"
	"encoding/json"
	"errors"
)

// OpRehearse returns the changes that IAM would refuse. The body has room for several thousand users with their policies and keys.
var OpRehearse = declare[RehearseRequest, RehearseResponse](Route{
	Path: "/v1/rehearse", Replay: ReplayIAM, MaxBody: 16 << 20,
})

// RehearseRequest is the body of POST /v1/rehearse. The server makes the changes one after the other in a copy of its identities, and discards
// the copy. `catena apply` learns in this way what exceeds IAM's [limits](docs/reference/iam.md#limits).
type RehearseRequest struct {
	Account string      `json:"account"` // its name or id. The default is the first account
	Changes []IAMChange `json:"changes"`
}

// IAMChange is a call of IAM that writes, or else the quota of a bucket, which IAM stores too.
type IAMChange struct {
	Action string            `json:"action,omitempty"` // an `Action` of IAM that writes
	Params map[string]string `json:"params,omitempty"` // its other parameters
	Bucket string            `json:"bucket,omitempty"` // instead of an action, the bucket that gets a quota
	Quota  int64             `json:"quota,omitempty"`  // that quota in bytes
}

// RehearseResponse is the response to a RehearseRequest.
type RehearseResponse struct {
	Checked int             `json:"checked"` // the number of changes, from the first, for which the server had time
	Refused []RefusedChange `json:"refused,omitempty"`
}

// RefusedChange has the index of a change, and IAM's error for it.
type RefusedChange struct {
	Index   int    `json:"index"`   // the position in `changes`, from 0
	Code    string `json:"code"`    // IAM's code, such as `LimitExceeded`
	Message string `json:"message"` // IAM's message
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

package adminapi

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
)

// PathRehearse is the path of a RehearseRequest.
const PathRehearse = "/v1/rehearse"

const (
	// maxIAMBody has room for the longest document that IAM takes, so that only IAM's limits apply.
	maxIAMBody = 1 << 20
	// maxRehearsalBody has room for several thousand users with their policies and keys.
	maxRehearsalBody = 16 << 20
)

// bodyLimit returns the size of the largest body for a path.
func bodyLimit(path string) int {
	switch path {
	case PathIAM:
		return maxIAMBody
	case PathRehearse:
		return maxRehearsalBody
	}
	return maxBody
}

// unknownPathError is the response of an earlier release to a newer request.
type unknownPathError string

func (e unknownPathError) Error() string { return string(e) }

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

// Rehearse returns the changes that IAM would refuse. It checks as many as fit into a request, and none at a server of an earlier release.
func (c Client) Rehearse(ctx context.Context, in RehearseRequest) (out RehearseResponse, err error) {
	// An earlier release may close the connection during a large body, so an empty request goes first.
	err = c.call(ctx, http.MethodPost, PathRehearse, RehearseRequest{Account: in.Account}, &out)
	if _, isOld := errors.AsType[unknownPathError](err); isOld {
		return out, nil
	}
	if err != nil {
		return out, err
	}
	size := maxBody // for the other fields
	for i, change := range in.Changes {
		encoded, _ := json.Marshal(change) // cannot fail
		size += len(encoded) + len(",")
		if size > maxRehearsalBody {
			in.Changes = in.Changes[:i]
			break
		}
	}
	err = c.call(ctx, http.MethodPost, PathRehearse, in, &out)
	return out, err
}

func (a *API) rehearse(ctx context.Context, _ string, body []byte) (any, error) {
	var in RehearseRequest
	if err := decodeStrict(body, &in); err != nil {
		return nil, err
	}
	return a.cfg.Cluster.Rehearse(ctx, in)
}

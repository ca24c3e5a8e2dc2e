package adminapi

import (
	"errors"

	"catena/s3api/quota"
)

// OpQuotas sets, removes or lists the quotas of accounts and buckets.
var OpQuotas = declare[QuotasRequest, QuotasResponse](Route{Path: "/v1/quotas", Parallel: 4, Replay: ReplayIAM, NeedsChains: true})

// Values of QuotasRequest.Action.
const (
	ListQuotas  = "list"
	SetQuota    = "set"
	RemoveQuota = "remove"
)

// QuotasRequest is the body of POST /v1/quotas. SetQuota and RemoveQuota need either Account or Bucket.
type QuotasRequest struct {
	Action  string `json:"action"`
	Account string `json:"account,omitempty"`
	Bucket  string `json:"bucket,omitempty"`
	Limit   int64  `json:"limit_bytes,omitempty"`
}

// QuotasResponse has all quotas for ListQuotas, and otherwise those that have changed.
type QuotasResponse struct {
	Quotas []Quota `json:"quotas"`
}

// Quota is the limit of a bucket, or of all buckets of an account if Bucket is empty.
type Quota struct {
	Account string `json:"account"`
	Bucket  string `json:"bucket,omitempty"`
	Limit   int64  `json:"limit_bytes"`
	// Used is nil after RemoveQuota, and if there is an Error.
	Used *int64 `json:"used_bytes,omitempty"`
	// Uploads is the part of Used that unfinished multipart uploads take.
	Uploads int64  `json:"upload_bytes,omitempty"`
	Error   string `json:"error,omitempty"`
}

// Validate returns an error if the request is malformed.
func (r QuotasRequest) Validate() error {
	switch {
	case r.Action != ListQuotas && r.Action != SetQuota && r.Action != RemoveQuota:
		return errors.New("unknown action: want list, set or remove")
	case r.Action == ListQuotas && r != QuotasRequest{Action: ListQuotas}:
		return errors.New("list takes no other fields")
	case r.Action != ListQuotas && (r.Account == "") == (r.Bucket == ""):
		return errors.New("name either a bucket or an account")
	case r.Action == RemoveQuota && r.Limit != 0:
		return errors.New("remove takes no limit")
	case r.Action == SetQuota && (r.Limit < 1 || r.Limit > quota.Max):
		return errors.New("a quota must be between 1 byte and 1 EiB; to allow any size, remove the quota")
	case r.Bucket != "":
		return CheckBucketNames(r.Bucket)
	}
	return nil
}

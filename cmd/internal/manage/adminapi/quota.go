package adminapi

import (
	"errors"

	"catena/s3api/quota"
)

// OpQuotas sets, removes or lists the quotas of accounts and buckets.
var OpQuotas = declare[QuotasRequest, QuotasResponse](Route{Path: "/v1/quotas", Parallel: 4, Replay: ReplayIAM})

// Values of QuotasRequest.Action.
const (
	ListQuotas  = "list"
	SetQuota    = "set"
	RemoveQuota = "remove"
)

// QuotasRequest sets, removes or lists [quotas](docs/buckets.md#quotas). The node writes this request to its audit log. `set` needs feature
// level 13.
type QuotasRequest struct {
	Action  string `json:"action"`                // `list`, `set` or `remove`. The last two need either `account` or `bucket`
	Account string `json:"account,omitempty"`     // the name or id of an account
	Bucket  string `json:"bucket,omitempty"`      // the name of a bucket, which must exist for `set`
	Limit   int64  `json:"limit_bytes,omitempty"` // the quota, from 1 to 2^60; only for `set`
}

// QuotasResponse is the response to a QuotasRequest.
type QuotasResponse struct {
	Quotas []Quota `json:"quotas"` // all for `list`, and otherwise those that have changed
}

// Quota is the limit of a bucket, or of all buckets of an account.
type Quota struct {
	Account string `json:"account"`                // the name of the account
	Bucket  string `json:"bucket,omitempty"`       // absent if the quota is that of the whole account
	Limit   int64  `json:"limit_bytes"`            // the quota
	Used    *int64 `json:"used_bytes,omitempty"`   // what counts for it, without uploads that are being received. Absent after `remove`
	Uploads int64  `json:"upload_bytes,omitempty"` // the part of `used_bytes` that unfinished multipart uploads take
	Error   string `json:"error,omitempty"`        // why `used_bytes` is absent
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

package s3api

import (
	"catena/s3api/bucketsetting"
	"catena/s3api/edge"
	"catena/s3api/quota"
	"catena/s3api/route"
)

func newEnforcer(cfg Config) (*quota.Enforcer, error) {
	return quota.New(quota.Config{
		Backend: cfg.Backend, Limits: cfg.Directory.SpaceLimits, ReleaseGrace: cfg.ReleaseGrace, Logger: cfg.Logger,
		AccountName: func(owner string) string {
			account, _ := cfg.Directory.Account(owner) // it has a quota, so it exists
			return account.Name
		},
	})
}

// beginClaim returns the claim of a request that writes, or nil if no quota applies. A write counts for the owner of
// the bucket, not for the writer. A migration or a standby gets its quotas from its source, and must not lose what that had above them.
// The quota of a single replica is the decision of the operator here.
func (a *API) beginClaim(req *edge.Request) *quota.Claim {
	if p := permitOf(req); p.IsImport() && !p.IsForSingleReplica() {
		return nil
	}
	switch req.Op {
	case route.CreateBucket:
		return a.quotas.Begin(req.Principal.ID, "")
	case route.PutObject, route.PostObject, route.CopyObject, route.CreateMultipartUpload, route.UploadPart, route.UploadPartCopy,
		route.DeleteObject, route.DeleteObjects,
		route.PutObjectTagging, route.DeleteObjectTagging, route.PutObjectAcl, route.PutObjectRetention, route.PutObjectLegalHold,
		route.TagResource, route.UntagResource:
		return a.quotas.Begin(permitOf(req).Bucket().Owner, req.Bucket)
	}
	// The access settings do not count, because a change of them may be a revocation.
	if s, method := bucketsetting.Of(req.Op); method == "PUT" && s.Stored != "" {
		return a.quotas.Begin(permitOf(req).Bucket().Owner, req.Bucket)
	}
	return nil
}

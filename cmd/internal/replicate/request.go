package replicate

import (
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/replicate/rule"
)

// Requested returns the replication that a request describes.
func Requested(in adminapi.AddReplication) rule.Replication {
	r := rule.Replication{
		Bucket: in.Bucket, Bandwidth: in.Bandwidth, Target: rule.Target{Endpoint: in.To, Region: in.Region, AccessKey: in.AccessKey, CA: in.CA},
	}
	for _, requested := range in.Rules {
		r.Rules = append(r.Rules, rule.Rule(requested))
	}
	return r
}

// CheckRequest returns the first mistake in a request that shows without asking the cluster or the target.
func CheckRequest(in adminapi.AddReplication) error {
	r := Requested(in)
	return r.Normalize()
}

package buckets

import (
	"net/http"
	"slices"
	"strings"

	"catena/cmd/internal/base/input"
	"catena/cmd/internal/console/web"
	"catena/cmd/internal/manage/adminapi"
	"catena/s3api/access"
)

// space has the settings of a bucket that belong to the operator rather than to its owner.
type space struct {
	Quota setting[adminapi.Quota]
	// Limit is the exact quota, so that saving the form does not round it.
	Limit      string
	Used       int64
	Class      setting[adminapi.BucketCoding]
	Encrypting setting[adminapi.EncryptJob]
}

// manager returns the admin API if the user manages the cluster.
func (b bucket) manager() (adminapi.Client, error) {
	if !b.Request.May(access.ManageCluster) {
		return adminapi.Client{}, web.Errorf(http.StatusForbidden, "This needs the permission %s.", access.ManageCluster)
	}
	return b.api.Direct(b.Caller()), nil
}

// audited records each attempt at a change that uses manager.
func audited(change func(bucket) error) func(bucket) error {
	return func(b bucket) error {
		err := change(b)
		b.Audit(access.ManageCluster, err)
		return err
	}
}

func (b bucket) space() *space {
	api, err := b.manager()
	if err != nil {
		return nil
	}
	s := &space{Quota: b.quota(api)}
	if s.Quota.IsSet {
		s.Limit, s.Used = input.Size(s.Quota.Value.Limit).String(), orZero(s.Quota.Value.Used)
		if !input.HasUnit(s.Limit) {
			s.Limit += "B"
		}
	}
	s.Class.Value, s.Class.Err = adminapi.OpBucketCoding.Call(b.Context(), api, adminapi.BucketCodingRequest{Bucket: b.Name, DryRun: true})
	s.Encrypting.Value, s.Encrypting.Err = adminapi.OpEncrypt.Call(b.Context(), api, adminapi.EncryptRequest{Action: adminapi.ShowEncrypt, Bucket: b.Name})
	return s
}

func (b bucket) quota(api adminapi.Client) (s setting[adminapi.Quota]) {
	all, err := adminapi.OpQuotas.Call(b.Context(), api, adminapi.QuotasRequest{Action: adminapi.ListQuotas})
	// A former owner of the name may still have a quota. That one has an error instead of a figure.
	for _, q := range slices.DeleteFunc(all.Quotas, func(q adminapi.Quota) bool { return q.Bucket != b.Name }) {
		if s.Value.Used == nil {
			s.Value, s.IsSet = q, true
		}
	}
	s.Err = err
	return s
}

func setQuota(b bucket) error {
	api, err := b.manager()
	if err != nil {
		return err
	}
	in, message := adminapi.QuotasRequest{Action: adminapi.RemoveQuota, Bucket: b.Name}, "The bucket has no quota."
	if text := strings.TrimSpace(b.FormValue("limit")); text != "" {
		limit, err := input.ParseSize(text)
		if err != nil || !input.HasUnit(text) {
			return invalid("%.30q is not a size with a unit, such as 500MiB or 1.5TB.", text)
		}
		in.Action, in.Limit, message = adminapi.SetQuota, int64(limit), "Saved the quota. It applies within 5 seconds."
	} else if old := b.quota(api); old.Err == nil && !old.IsSet {
		return b.done(message)
	}
	if _, err := adminapi.OpQuotas.Call(b.Context(), api, in); err != nil {
		return err
	}
	return b.done(message)
}

func setClass(b bucket) error {
	api, err := b.manager()
	if err != nil {
		return err
	}
	out, err := adminapi.OpBucketCoding.Call(b.Context(), api, adminapi.BucketCodingRequest{Bucket: b.Name, Default: b.FormValue("class")})
	if err != nil {
		return err
	}
	return b.done(strings.Join(out.Effects, " "))
}

package buckets

import (
	"net/http"
	"strings"

	"catena/cmd/internal/base/input"
	"catena/cmd/internal/console/web"
	"catena/cmd/internal/manage/adminapi"
	"catena/s3api/access"
)

// space has the settings of a bucket that belong to the operator rather than to its owner.
type space struct {
	Class      setting[adminapi.BucketCoding]
	Encrypting setting[adminapi.EncryptJob]
}

// manager returns the admin API if the user manages the cluster.
func (b bucket) manager() (adminapi.Client, error) {
	if !b.Request.May(access.ManageCluster) {
		return adminapi.Client{}, web.Errorf(http.StatusForbidden, "This needs the permission %s.", access.ManageCluster)
	}
	return b.cfg.API.Direct(b.Caller()), nil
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
	s := &space{}
	s.Class.Value, s.Class.Err = adminapi.OpBucketCoding.Call(b.Context(), api, adminapi.BucketCodingRequest{Bucket: b.Name, DryRun: true})
	s.Encrypting.Value, s.Encrypting.Err = adminapi.OpEncrypt.Call(b.Context(), api, adminapi.EncryptRequest{Action: adminapi.ShowEncrypt, Bucket: b.Name})
	return s
}

// HasCode reports whether the cluster can erasure code objects.
func (b bucket) HasCode() bool { return b.cfg.Coding().IsEnabled() }

type quota struct {
	setting[adminapi.Quota]
	// Limit is the exact quota, so that saving the form does not round it.
	Limit string
	Used  int64
}

// shownQuota returns a quota to all who may see the bucket's size, because it explains refused uploads. Only those who look
// after the bucket are told that there is none.
func (b bucket) shownQuota() *quota {
	isManager := b.Request.May(access.ManageCluster)
	if !isManager && !b.May("ListBucket") {
		return nil
	}
	q := &quota{setting: b.quota()}
	if !q.IsSet && !isManager && !b.May("PutBucketPolicy") {
		return nil
	}
	if q.IsSet {
		q.Limit, q.Used = input.Size(q.Value.Limit).String(), orZero(q.Value.Used)
		if !input.HasUnit(q.Limit) {
			q.Limit += "B"
		}
	}
	return q
}

func (b bucket) quota() (s setting[adminapi.Quota]) {
	s.Value, s.Err = b.cfg.Quota(b.Context(), b.Name)
	s.IsSet = s.Value.Limit > 0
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
	} else if old := b.quota(); old.Err == nil && !old.IsSet {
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

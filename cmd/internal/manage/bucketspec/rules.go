package bucketspec

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"catena/chain/lifecycle"
	"catena/s3api/bucketsetting"
	"catena/s3api/cors"
	"catena/s3api/objects"
	"catena/s3api/s3err"
	"catena/s3api/s3xml"
)

// rulePrefix begins the id of each rule that comes from a spec.
const rulePrefix = "provision-"

// LifecycleRule is a lifecycle rule for the keys with a prefix. An action is absent if its field is zero.
type LifecycleRule struct {
	Prefix          string `json:"prefix,omitempty"`
	ExpireDays      int64  `json:"expire_days,omitempty"`
	NoncurrentDays  int64  `json:"noncurrent_days,omitempty"`
	KeepVersions    int64  `json:"keep_versions,omitempty"`
	AbortUploadDays int64  `json:"abort_upload_days,omitempty"`
}

// CORSRule is like cors.Rule.
type CORSRule struct {
	Origins []string `json:"origins"`
	Methods []string `json:"methods"`
	Headers []string `json:"headers,omitempty"`
	Expose  []string `json:"expose,omitempty"`
	MaxAge  *int64   `json:"max_age_seconds,omitempty"`
}

// replaceOwn replaces the rules of an earlier spec. The new ones take their place, because the order of CORS rules matters.
func replaceOwn[R any](stored, own []R, id func(R) string) []R {
	isOwn := func(r R) bool { return strings.HasPrefix(id(r), rulePrefix) }
	at := slices.IndexFunc(stored, isOwn)
	if at < 0 {
		at = len(stored)
	}
	return slices.Insert(slices.DeleteFunc(stored, isOwn), at, own...)
}

func (s Spec) mergeLifecycle(stored []byte) (put objects.PutSetting, err error) {
	c := &lifecycle.Config{}
	if len(stored) > 0 {
		if c, err = lifecycle.Decode(stored); err != nil {
			return put, err
		}
	}
	var own []lifecycle.Rule
	for i, r := range s.Lifecycle {
		own = append(own, lifecycle.Rule{
			ID: fmt.Sprint(rulePrefix, i+1), Enabled: true, Filter: lifecycle.Filter{Prefix: &r.Prefix},
			Days: r.ExpireDays, NoncurrentDays: r.NoncurrentDays, NewerNoncurrent: r.KeepVersions, AbortDays: r.AbortUploadDays,
		})
	}
	if c.Rules = replaceOwn(c.Rules, own, func(r lifecycle.Rule) string { return r.ID }); len(c.Rules) == 0 {
		return put, nil
	}
	return bucketsetting.EncodeLifecycle(c)
}

func (s Spec) mergeCORS(stored []byte) (put objects.PutSetting, err error) {
	var all, own cors.Rules
	if len(stored) > 0 {
		if all, err = s3xml.DecodeCORS(bytes.NewReader(stored)); err != nil {
			return put, err
		}
	}
	for i, r := range s.CORS {
		own = append(own, cors.Rule{ID: fmt.Sprint(rulePrefix, i+1), Origins: r.Origins, Methods: r.Methods, Headers: r.Headers, Expose: r.Expose, MaxAge: r.MaxAge})
	}
	if all = replaceOwn(all, own, func(r cors.Rule) string { return r.ID }); len(all) == 0 {
		return put, nil
	}
	put, err = bucketsetting.CORS.Encode(bytes.NewReader(s3xml.CORS(all).AppendXML(nil)))
	if err != nil {
		return put, errors.New("cors: " + s3err.From(err).Message)
	}
	return put, nil
}

package objects

import (
	"fmt"
	"net/http"
	"strings"
	"time"

	"catena/chain/lifecycle"
	"catena/cmd/internal/console/web"
	"catena/s3api/bucketsetting"
	"catena/s3api/s3xml"
)

// expiry is a lifecycle rule that deletes current objects.
type expiry struct{ bucket, prefix, warning string }

// covers ignores conditions on tags and sizes, which a selection does not know.
func (x expiry) covers(o object) bool {
	return o.Bucket == x.bucket && strings.HasPrefix(o.Key, x.prefix)
}

// readExpiries returns nothing if the rules cannot be read. The form of a move always says that they apply.
func readExpiries(r *web.Request, bucket string) (expiries []expiry) {
	if !r.Allows(bucketsetting.Lifecycle.GetAction, bucket) {
		return nil
	}
	res, err := r.Send(r.Context(), "s3", http.MethodGet, "/"+bucket+"?lifecycle=", nil, nil)
	if err != nil {
		return nil
	}
	defer res.Body.Close()
	config, err := s3xml.DecodeLifecycle(res.Body)
	if err != nil {
		return nil
	}
	for _, rule := range config.Rules {
		if rule.Enabled && (rule.Days > 0 || rule.Date != 0) {
			expiries = append(expiries, expiryOf(bucket, rule))
		}
	}
	return expiries
}

func expiryOf(bucket string, rule lifecycle.Rule) expiry {
	when := "after " + web.Plural(rule.Days, "day")
	if rule.Days == 0 {
		when = "from " + time.UnixMilli(rule.Date).UTC().Format(time.DateOnly) + " on"
	}
	x := expiry{bucket: bucket, warning: fmt.Sprintf("At the destination, the lifecycle rule “%s” deletes the objects that it matches %s.", web.Visible(rule.ID), when)}
	for _, filter := range []*lifecycle.Filter{&rule.Filter, rule.And} {
		if filter != nil && filter.Prefix != nil {
			x.prefix = *filter.Prefix
		}
	}
	return x
}

package provision

import (
	"catena/cmd/internal/base/input"
	"catena/cmd/internal/manage/bucketspec"
	"catena/cmd/internal/manage/keyfilter"
)

// website reads true, false, or the fields of a website.
func (d *decoder) website(n node) *bucketspec.Website {
	w, isOn := &bucketspec.Website{}, true
	if _, isScalar := n.value.(string); isScalar {
		scalar(d, &isOn, input.ParseBool)(n)
	} else {
		d.read(n, fields{
			"index":       d.filter(&w.Index, keyfilter.Document),
			"error":       d.filter(&w.Error, keyfilter.Document),
			"redirect-to": scalar(d, &w.RedirectTo, verbatim),
			"rules":       list(d, &w.Rules, d.websiteRule),
		})
	}
	if isOn && w.Index == "" && w.RedirectTo == "" {
		w.Index = "index.html"
	}
	return w
}

func (d *decoder) websiteRule(n node) (r bucketspec.WebsiteRule) {
	d.read(n, fields{
		"prefix":      d.filter(&r.Prefix, keyfilter.Redirect),
		"on-error":    scalar(d, &r.OnError, atLeast(400)),
		"redirect-to": scalar(d, &r.RedirectTo, verbatim),
		"new-key":     scalar(d, &r.NewKey, optional(verbatim)),
		"new-prefix":  scalar(d, &r.NewPrefix, optional(verbatim)),
		"status":      scalar(d, &r.Status, atLeast(200)),
	})
	return r
}

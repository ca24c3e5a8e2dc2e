package bucketspec

import (
	"bytes"
	"fmt"

	"catena/s3api/bucketsetting"
	"catena/s3api/objects"
	"catena/s3api/s3xml"
	"catena/s3api/website"
)

// Website is the website setting of a bucket. One without any field removes the setting.
type Website struct {
	Index      string        `json:"index,omitempty"`       // the file that stands for its folder
	Error      string        `json:"error,omitempty"`       // the key of the page for errors
	RedirectTo string        `json:"redirect_to,omitempty"` // the host that gets all requests, with or without a protocol
	Rules      []WebsiteRule `json:"rules,omitempty"`       // the first one that matches applies
}

// WebsiteRule redirects the keys with a prefix.
type WebsiteRule struct {
	Prefix     string  `json:"prefix,omitempty"`
	OnError    int64   `json:"on_error,omitempty"`    // limits the rule to reads that fail with this status
	RedirectTo string  `json:"redirect_to,omitempty"` // another host, with or without a protocol
	NewKey     *string `json:"new_key,omitempty"`     // replaces the whole key
	NewPrefix  *string `json:"new_prefix,omitempty"`  // replaces the prefix
	Status     int64   `json:"status,omitempty"`      // of the redirect; 301 if it is omitted
}

// replace ignores the stored setting. Routing rules have no ids that would tell those of a spec from those of a client.
func (w *Website) replace([]byte) (objects.PutSetting, error) {
	if w.Index == "" && w.Error == "" && w.RedirectTo == "" && len(w.Rules) == 0 {
		return objects.PutSetting{}, nil
	}
	c := website.Config{Index: w.Index, ErrorKey: w.Error}
	if w.RedirectTo != "" {
		c.RedirectAll = new(website.RedirectTo(w.RedirectTo))
	}
	for _, r := range w.Rules {
		to := website.RedirectTo(r.RedirectTo)
		to.NewKey, to.NewPrefix, to.Status = r.NewKey, r.NewPrefix, r.Status
		c.Rules = append(c.Rules, website.Rule{Prefix: r.Prefix, OnStatus: r.OnError, Redirect: to})
	}
	if err := c.Validate(); err != nil {
		return objects.PutSetting{}, fmt.Errorf("website: %w", err)
	}
	return bucketsetting.Website.Encode(bytes.NewReader(s3xml.Website{Config: c}.AppendXML(nil)))
}

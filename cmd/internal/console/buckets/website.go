package buckets

import (
	"cmp"
	"fmt"
	"net/http"
	"net/url"
	"reflect"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7"

	"catena/cmd/internal/console/web"
	"catena/s3api/access"
	"catena/s3api/bucketsetting"
	"catena/s3api/s3xml"
	"catena/s3api/website"
)

// site is the website setting, and what keeps it from working.
type site struct {
	setting[s3xml.Website]
	HasListener bool
	// URL is below the preferred domain, and CustomURL has only the bucket's name. Each is empty if it does not lead to the bucket.
	URL, CustomURL string
	// IsLocal is set if URL works only on the server's own machine.
	IsLocal bool
	// Private and Missing have those of its two documents that visitors cannot get.
	Private, Missing []string
}

func (b bucket) website() setting[s3xml.Website] {
	return read(b, bucketsetting.Website, s3xml.DecodeWebsite)
}

// Site reads and checks the website.
func (b bucket) Site() site {
	base := b.cfg.WebsiteURL
	s := site{setting: b.website(), HasListener: base != nil}
	if s.HasListener {
		port := strings.TrimPrefix(base.Host, base.Hostname())
		s.URL, s.CustomURL = b.siteURL(b.Name+"."+base.Host), b.siteURL(b.Name+port)
		s.IsLocal = strings.HasSuffix(base.Hostname(), ".localhost")
	}
	for i, key := range []string{s.Value.Index, s.Value.ErrorKey} {
		if key == "" || i > 0 && key == s.Value.Index {
			continue
		}
		if !b.IsPublic(b.Name, key) {
			s.Private = append(s.Private, key)
		}
		if b.lacks(key) {
			s.Missing = append(s.Missing, key)
		}
	}
	return s
}

func (b bucket) siteURL(host string) string {
	if name, _ := b.cfg.WebsiteHosts.Bucket(host); name != b.Name {
		return ""
	}
	u := url.URL{Scheme: b.cfg.WebsiteURL.Scheme, Host: host, Path: "/"}
	return u.String()
}

// lacks reports whether the user can tell that an object does not exist.
func (b bucket) lacks(key string) bool {
	if !b.May("ListBucket") || !b.permits(access.Simulation{Action: "s3:GetObject", Key: key}) {
		return false
	}
	_, err := b.S3().StatObject(b.Context(), b.Name, key, minio.StatObjectOptions{})
	return web.Status(err) == http.StatusNotFound
}

// routeText describes a routing rule.
func routeText(r website.Rule) string {
	from, to := "/"+r.Prefix+"*", "/"+r.Prefix+"*"
	if r.OnStatus != 0 {
		from += fmt.Sprintf(", after error %d,", r.OnStatus)
	}
	if r.NewKey != nil {
		to = "/" + *r.NewKey
	} else if r.NewPrefix != nil {
		to = "/" + *r.NewPrefix + "*"
	}
	if r.ServesObject() {
		return from + " gets " + to + " with the status 200"
	}
	if r.Host == "" && r.Protocol != "" {
		return from + " leads to " + to + " over " + r.Protocol
	}
	return from + " leads to " + r.Address() + to
}

// The kinds of website in the form.
const (
	kindPages    = "pages"
	kindApp      = "app"
	kindRedirect = "redirect"
)

type websitePage struct {
	website.Config
	Bucket, Kind, Target string
}

func websiteForm(b bucket) error {
	s := b.website()
	if err := cmp.Or(s.Err, b.Require(bucketsetting.Website.PutAction, b.Name)); err != nil {
		return err
	}
	p := websitePage{Config: s.Value.Config, Bucket: b.Name, Kind: kindPages}
	p.Index, p.Rules = cmp.Or(p.Index, "index.html"), otherRules(p.Config)
	switch {
	case p.RedirectAll != nil:
		p.Kind, p.Target = kindRedirect, p.RedirectAll.Address()
	case len(p.Rules) < len(s.Value.Rules):
		p.Kind, p.ErrorKey = kindApp, ""
	}
	return b.Render("website", p)
}

// otherRules returns the routing rules that the form has no field for.
func otherRules(c website.Config) []website.Rule {
	return slices.DeleteFunc(slices.Clone(c.Rules), func(r website.Rule) bool { return reflect.DeepEqual(r, website.AppRule(c.Index)) })
}

func saveWebsite(b bucket) error {
	old := b.website()
	if old.Err != nil {
		return old.Err
	}
	field := func(name string) string { return strings.TrimPrefix(strings.TrimSpace(b.FormValue(name)), "/") }
	kept := otherRules(old.Value.Config)
	c := website.Config{Index: field("index"), ErrorKey: field("error"), Rules: kept}
	switch b.FormValue("kind") {
	case kindApp:
		c.ErrorKey, c.Rules = c.Index, append(kept, website.AppRule(c.Index))
	case kindRedirect:
		c = website.Config{RedirectAll: new(website.RedirectTo(field("target")))}
	}
	if err := c.Validate(); err != nil {
		return invalid("%v.", err)
	}
	if len(c.Rules) < len(kept) && !b.Confirmed() {
		return b.Confirm(web.Confirmation{
			Title: "Redirect all visitors of " + b.Name + "?", Text: "You will lose:", Lost: routeLosses(kept),
			Action: "Save website", Back: b.settingsURL(),
		})
	}
	if err := b.write(bucketsetting.Website, nil, s3xml.Website{Config: c}.AppendXML(nil)); err != nil {
		return err
	}
	return b.Done(b.settingsURL()+"#website", "Saved the website.")
}

func routeLosses(rules []website.Rule) (all []string) {
	for _, r := range rules {
		all = append(all, "The rule that "+routeText(r))
	}
	return all
}

func deleteWebsite(b bucket) error {
	if !b.Confirmed() {
		return b.Confirm(web.Confirmation{
			Title: "Turn off the website of " + b.Name + "?", Action: "Turn off website", Back: b.settingsURL(),
			Text: "No file is deleted, and public files keep their permanent links. You will lose:",
			Lost: append([]string{"The address of the website"}, routeLosses(b.website().Value.Rules)...),
		})
	}
	if err := b.write(bucketsetting.Website, nil, nil); err != nil {
		return err
	}
	return b.done("Turned off the website.")
}

package buckets

import (
	"context"
	"embed"
	"html/template"
	"net/url"
	"strings"

	"catena/chain"
	"catena/cmd/internal/admin/listener"
	"catena/cmd/internal/console/web"
	eventrules "catena/cmd/internal/events/rules"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/manage/bucketspec"
	"catena/s3api/website"
)

//go:embed all:templates static
var files embed.FS

// UsageFunc is adminapi.Buckets.Usage. The pages show only figures that the user could add up from a listing.
type UsageFunc func(context.Context, adminapi.UsageRequest) (adminapi.UsageResponse, error)

// Config has what the pages need besides the gateway.
type Config struct {
	// API has all rights, so a page must authorize before it calls that.
	API    *listener.API
	Usage  UsageFunc
	Quota  func(ctx context.Context, bucket string) (adminapi.Quota, error)
	Coding func() chain.Coding
	// WebsiteURL is the address of the preferred domain of websites, or nil if the server serves none.
	WebsiteURL   *url.URL
	WebsiteHosts website.Hosts
}

// card is a setting with a form on a page of its own. The template PAGE-card reads the setting, and shows it with the others.
type card struct {
	Page               string
	form, save, remove func(bucket) error
}

var cards = []card{
	{Page: "website", form: websiteForm, save: saveWebsite, remove: deleteWebsite},
	{Page: "lifecycle", form: lifecycleForm, save: saveLifecycle, remove: deleteLifecycle},
	{Page: "cors", form: corsForm, save: saveCORS, remove: deleteCORS},
	{Page: "notification", form: eventsForm, save: saveEventRule, remove: deleteEventRule},
}

// Area returns the pages about buckets.
func Area(cfg Config) web.Area {
	settings := cfg.inBucket(showSettings)
	routes := []web.Route{
		{Pattern: "GET /buckets", Handle: cfg.list},
		{Pattern: "POST /bucket-create", Handle: create, Form: cfg.list},
		{Pattern: "POST /bucket-open", Handle: open, Form: cfg.list},
		{Pattern: "GET /bucket", Handle: settings},
		{Pattern: "GET /publish", Handle: cfg.inBucket(publishForm)},
		{Pattern: "POST /publish", Handle: cfg.inBucket(publish), Form: cfg.inBucket(publishForm)},
		{Pattern: "GET /changes", Handle: cfg.inBucket(showChanges)},
		{Pattern: "POST /changes", Handle: cfg.inBucket(streamChanges), Stream: true},
		{Pattern: "GET /restore", Handle: cfg.inBucket(restoreForm)},
		{Pattern: "POST /restore", Handle: cfg.inBucket(audited(restore)), Form: cfg.inBucket(restoreForm)},
	}
	for _, c := range cards {
		form := cfg.inBucket(c.form)
		routes = append(routes,
			web.Route{Pattern: "GET /" + c.Page, Handle: form},
			web.Route{Pattern: "POST /" + c.Page, Handle: cfg.inBucket(c.save), Form: form},
			web.Route{Pattern: "POST /" + c.Page + "-delete", Handle: cfg.inBucket(c.remove), Form: settings})
	}
	for page, change := range map[string]func(bucket) error{
		"bucket-public": setPublic, "bucket-block": setBlock, "bucket-versioning": setVersioning, "bucket-lock": setLock,
		"bucket-quota": audited(setQuota), "bucket-class": audited(setClass), "bucket-encryption": setEncryption, "bucket-encrypt": audited(encryptExisting),
		"bucket-delete": remove, "unpublish": unpublish,
	} {
		routes = append(routes, web.Route{Pattern: "POST /" + page, Handle: cfg.inBucket(change), Form: settings})
	}
	for i := range routes {
		routes[i].Nav = "buckets"
	}
	return web.Area{
		Name: "buckets", Files: files,
		Routes: append(routes, web.Route{Pattern: "GET /connect", Nav: "connect", Handle: connect}),
		Funcs: template.FuncMap{
			"join": strings.Join, "ruleID": ruleID, "ruleScope": ruleScope, "ruleEffects": ruleEffects, "routeText": routeText,
			"eventWords": bucketspec.EventWords, "targetName": eventrules.TargetName,
		},
		Nav: []web.Link{
			{Group: "Storage", Label: "Buckets", Page: "buckets", Icon: "bucket"},
			{Group: "Storage", Label: "Connect", Page: "connect", Icon: "link"},
		},
	}
}

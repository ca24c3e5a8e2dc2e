package buckets

import (
	"context"
	"embed"
	"html/template"
	"strings"

	"catena/cmd/internal/admin/listener"
	"catena/cmd/internal/console/web"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/manage/bucketspec"
)

//go:embed all:templates static
var files embed.FS

// UsageFunc is adminapi.Buckets.Usage. The pages show only figures that the user could add up from a listing.
type UsageFunc func(context.Context, adminapi.UsageRequest) (adminapi.UsageResponse, error)

type area struct {
	api   *listener.API
	usage UsageFunc
}

// card is a setting with a form on a page of its own. The template PAGE-card reads the setting, and shows it with the others.
type card struct {
	Page               string
	form, save, remove func(bucket) error
}

var cards = []card{
	{Page: "lifecycle", form: lifecycleForm, save: saveLifecycle, remove: deleteLifecycle},
	{Page: "cors", form: corsForm, save: saveCORS, remove: deleteCORS},
	{Page: "notification", form: eventsForm, save: saveEventRule, remove: deleteEventRule},
}

// Area returns the pages about buckets.
func Area(api *listener.API, usage UsageFunc) web.Area {
	a := area{api, usage}
	settings := a.inBucket(a.settings)
	routes := []web.Route{
		{Pattern: "GET /buckets", Handle: a.list},
		{Pattern: "POST /bucket-create", Handle: create, Form: a.list},
		{Pattern: "POST /bucket-open", Handle: open, Form: a.list},
		{Pattern: "GET /bucket", Handle: settings},
		{Pattern: "GET /changes", Handle: a.inBucket(showChanges)},
		{Pattern: "POST /changes", Handle: a.inBucket(streamChanges), Stream: true},
		{Pattern: "GET /restore", Handle: a.inBucket(restoreForm)},
		{Pattern: "POST /restore", Handle: a.inBucket(audited(restore)), Form: a.inBucket(restoreForm)},
	}
	for _, c := range cards {
		form := a.inBucket(c.form)
		routes = append(routes,
			web.Route{Pattern: "GET /" + c.Page, Handle: form},
			web.Route{Pattern: "POST /" + c.Page, Handle: a.inBucket(c.save), Form: form},
			web.Route{Pattern: "POST /" + c.Page + "-delete", Handle: a.inBucket(c.remove), Form: settings})
	}
	for page, change := range map[string]func(bucket) error{
		"bucket-public": setPublic, "bucket-block": setBlock, "bucket-versioning": setVersioning, "bucket-lock": setLock,
		"bucket-quota": audited(setQuota), "bucket-class": audited(setClass), "bucket-encryption": setEncryption, "bucket-encrypt": audited(encryptExisting),
		"bucket-delete": remove,
	} {
		routes = append(routes, web.Route{Pattern: "POST /" + page, Handle: a.inBucket(change), Form: settings})
	}
	for i := range routes {
		routes[i].Nav = "buckets"
	}
	return web.Area{
		Name: "buckets", Files: files,
		Routes: append(routes, web.Route{Pattern: "GET /connect", Nav: "connect", Handle: connect}),
		Funcs: template.FuncMap{
			"join": strings.Join, "ruleID": ruleID, "ruleScope": ruleScope, "ruleEffects": ruleEffects, "isDenied": web.IsDenied,
			"eventWords": bucketspec.EventWords, "targetName": targetName,
		},
		Nav: []web.Link{
			{Group: "Storage", Label: "Buckets", Page: "buckets", Icon: "bucket"},
			{Group: "Storage", Label: "Connect", Page: "connect", Icon: "link"},
		},
	}
}

package manual

import (
	"cmp"
	"embed"
	"net/http"

	"catena/cmd/internal/console/web"
	"catena/docs"
)

//go:embed templates static
var files embed.FS

// topics has the part of the manual for a page of the console, or for all pages below an entry of its menu. It is read-only.
var topics = map[string]string{
	"buckets": "docs/reference/console.md#objects", "bucket": "docs/buckets.md", "lifecycle": "docs/buckets.md", "restore": "docs/buckets.md",
	"website": "docs/websites.md", "publish": "docs/websites.md", "connect": "docs/clients.md",
	"notification": "docs/events.md", "changes": "docs/events.md", "targets": "docs/events.md",
	"users": "docs/access.md", "groups": "docs/access.md", "roles": "docs/access.md", "policies": "docs/access.md", "keys": "docs/access.md", "why": "docs/access.md",
	"cluster": "docs/runbook.md", "graphs": "docs/reference/console.md#graphs", "trace": "docs/reference/console.md#live-requests",
	"replication": "docs/replication.md", "encryption": "docs/kms.md", "migration": "docs/migrate.md", "manual": "docs/README.md",
}

// Area returns the pages of the manual.
func Area() web.Area {
	return web.Area{Name: "manual", Files: files, Routes: []web.Route{
		{Pattern: "GET /manual", Nav: "manual", Handle: show},
		{Pattern: "GET /help", Handle: help},
	}}
}

// help leads to the topic of the page on which the user has asked.
func help(r *web.Request) error {
	return r.Redirect(web.ManualURL(cmp.Or(topics[r.FormValue("page")], topics[r.FormValue("menu")], "docs/console.md")))
}

func show(r *web.Request) error {
	name := cmp.Or(r.FormValue("page"), "README.md")
	source, err := docs.Pages.ReadFile(name)
	if err != nil {
		return web.Errorf(http.StatusNotFound, "The manual has no page %.100q.", name)
	}
	p, err := render(name, source)
	if err != nil {
		return err
	}
	return r.Render("manual", p)
}

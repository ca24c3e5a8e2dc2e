package cluster

import (
	"context"
	"embed"
	"net/http"

	"catena/cmd/internal/admin/activity"
	"catena/cmd/internal/admin/listener"
	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/console/web"
	"catena/cmd/internal/manage/adminapi"
	"catena/s3api/access"
	"catena/s3api/policy"
)

//go:embed all:templates static
var files embed.FS

// Pages has what the pages need.
type Pages struct {
	API     *listener.API
	History func(context.Context, activity.Range) (activity.Series, adminapi.Coverage)

	news *news
}

// Area returns the pages as a part of the console.
func (p Pages) Area() web.Area {
	p.news = new(news)
	view := func(page string, show handler) web.Route {
		return web.Route{Pattern: "GET /" + page, Nav: "cluster", Audience: web.Operators, Handle: p.withStatus(show)}
	}
	change := func(page string, apply, form handler) web.Route {
		return web.Route{Pattern: "POST /" + page, Nav: "cluster", Audience: web.Operators, Handle: p.asChange(apply), Form: p.withStatus(form)}
	}
	under := func(nav string, route web.Route) web.Route {
		route.Nav = nav
		return route
	}
	return web.Area{
		Name: "cluster", Files: files, Funcs: formats, Strip: p.news.strip,
		Nav: []web.Link{
			{Group: "Cluster", Label: "Health", Page: "cluster", Icon: "server"},
			{Group: "Cluster", Label: "Graphs", Page: "graphs", Icon: "chart"},
			{Group: "Cluster", Label: "Live requests", Page: "trace", Icon: "activity", Show: func(r *web.Request) bool { return r.May(access.TraceRequests) }},
			{Group: "Cluster", Label: "Event targets", Page: "targets", Icon: "globe"},
			{Group: "Cluster", Label: "Replication", Page: "replication", Icon: "copy"},
			{Group: "Cluster", Label: "Encryption", Page: "encryption", Icon: "lock"},
			{Group: "Cluster", Label: "Migration", Page: "migration", Icon: "download"},
		},
		Routes: []web.Route{
			view("cluster", showHealth), view("report", showReport), view("host", showHost), view("disk", showDisk),
			view("plan", showPlan), change("plan", applyPlan, showPlan),
			view("replace", showReplace), change("replace", replace, showReplace),
			view("maintain", showMaintain), change("maintain", maintain, showMaintain),
			view("scrub", showScrub), change("scrub", scrub, showScrub),
			view("copies", showCopies), change("copies", verifyCopies, showCopies),
			under("encryption", view("encryption", showEncryption)), under("encryption", change("encryption", changeKey, showEncryption)),
			under("encryption", change("encryption-create", changeKey, showEncryption)), // its errors belong in the dialog
			under("targets", view("targets", showTargets)),
			under("targets", view("target", showTarget)), under("targets", change("target", actOnTarget, showTarget)),
			under("targets", view("target-add", showTargetForm)), under("targets", change("target-add", addTarget, showTargetForm)),
			under("targets", view("target-edit", showTargetEditor)), under("targets", change("target-edit", editTarget, showTargetEditor)),
			under("replication", view("replication", showReplication)), under("replication", change("replication", changeReplication, showReplication)),
			under("replication", view("replication-add", showReplicationForm)), under("replication", change("replication-add", addReplication, showReplicationForm)),
			under("migration", view("migration", showMigration)),
			{Pattern: "GET /strip", Audience: web.Operators, Handle: p.pollStrip},
			{Pattern: "GET /graphs", Nav: "graphs", Audience: web.Operators, Handle: p.showGraphs},
			{Pattern: "GET /trace", Nav: "trace", Handle: showTrace},
			{Pattern: "POST /trace", Nav: "trace", Handle: p.pollTrace},
		},
	}
}

// request is an authorized request, with the current status.
type request struct {
	*web.Request
	admin    adminapi.Client
	status   adminapi.Status
	overview status.Overview
}

type handler func(request) error

// fields is the data of a page.
type fields map[string]any

func (r request) render(page string, data fields) error {
	data["Status"], data["MayManage"] = r.status, r.May(access.ManageCluster)
	data["Overview"] = r.overview
	return r.Render(page, data)
}

func (p Pages) withStatus(handle handler) func(*web.Request) error {
	return func(r *web.Request) error {
		client := p.API.Direct(r.Caller())
		st, err := adminapi.OpStatus.Call(r.Context(), client, nil)
		if err != nil {
			return err
		}
		overview := status.OverviewOf(st)
		p.news.record(overview)
		return handle(request{Request: r, admin: client, status: st, overview: overview})
	}
}

// asChange requires the grant for changes, and records each attempt.
func (p Pages) asChange(apply handler) func(*web.Request) error {
	return func(r *web.Request) error {
		err := authorize(r, access.ManageCluster)
		if err == nil {
			err = p.withStatus(apply)(r)
		}
		r.Audit(access.ManageCluster, err)
		return err
	}
}

func authorize(r *web.Request, action access.ClusterAction) error {
	if d := r.Decide(action); d.Effect != policy.Allow {
		return web.Errorf(http.StatusForbidden, "You need the permission %s, but %s.", action, d.Reason)
	}
	return nil
}

package cluster

import (
	"crypto/rand"
	"slices"
	"strings"

	"catena/cmd/internal/console/web"
	"catena/cmd/internal/manage/adminapi"
	"catena/s3api/access"
)

// traceRows is the number of requests that the page shows.
const traceRows = 200

func filterOf(r *web.Request) adminapi.TraceFilter {
	field := func(name string) string { return strings.TrimSpace(r.FormValue(name)) }
	return adminapi.TraceFilter{Bucket: field("bucket"), User: field("user"), Status: field("status")}
}

func showTrace(r *web.Request) error {
	if err := authorize(r, access.TraceRequests); err != nil {
		return err
	}
	return r.Render("trace", fields{"Filter": filterOf(r), "Error": filterOf(r).Validate(), "ID": rand.Text(), "Rows": traceRows})
}

// pollTrace responds with the requests since the page's last poll, the newest first.
func (p Pages) pollTrace(r *web.Request) error {
	if err := authorize(r, access.TraceRequests); err != nil {
		return err
	}
	got, err := adminapi.OpTrace.Call(r.Context(), p.API.Direct(r.Caller()), adminapi.Poll{ID: r.FormValue("id"), TraceFilter: filterOf(r), Limit: traceRows})
	if err != nil {
		return err
	}
	if got.Began {
		r.Audit(access.TraceRequests, nil)
	}
	surplus := max(len(got.Requests)-traceRows, 0)
	got.Requests, got.Skipped = got.Requests[surplus:], got.Skipped+surplus
	slices.Reverse(got.Requests)
	return r.RenderPart("trace", "batch", got)
}

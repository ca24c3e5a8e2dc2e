package cluster

import (
	"context"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"

	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/console/web"
	"catena/cmd/internal/manage/adminapi"
	"catena/s3api/access"
)

const (
	// reuseNews is how long one status answers the polls of all browsers.
	reuseNews = 5 * time.Second
	// showNews is how long a new page begins with the last status, before its first poll.
	showNews = 30 * time.Second
	// awaitNews is how long a poll waits for a status. One takes a few seconds while another host hangs.
	awaitNews = 8 * time.Second
)

// news keeps the last overview for the strip. Only polls wait for the cluster, so a page is as fast when that hangs.
type news struct {
	last  atomic.Pointer[bulletin]
	calls singleflight.Group
}

type bulletin struct {
	status.Overview
	at time.Time
}

var noAnswer = status.Overview{
	Level: status.Danger, Effect: "The state of your files is unknown.",
	Problems: []status.Finding{{Level: status.Danger, Title: "The cluster does not answer."}},
}

func (n *news) record(o status.Overview) { n.last.Store(&bulletin{Overview: o, at: time.Now()}) }

// strip implements web.Area.Strip.
func (n *news) strip(r *web.Request) *web.Strip {
	b := n.last.Load()
	if b == nil || time.Since(b.at) > showNews || len(b.Problems) == 0 {
		return nil
	}
	return &web.Strip{Tone: web.Tone(b.Level), Text: web.Visible(b.Headline()), Step: buttonFor(b.Problems[0], r.May(access.ManageCluster))}
}

// update asks for the status unless the last one is recent. Callers share one request, which outlives them.
func (n *news) update(ctx context.Context, client adminapi.Client) {
	before := n.last.Load()
	if before != nil && time.Since(before.at) < reuseNews {
		return
	}
	done := n.calls.DoChan("", func() (any, error) {
		st, err := adminapi.OpStatus.Call(context.WithoutCancel(ctx), client, nil)
		if err != nil { // the page Health shows the error
			n.record(noAnswer)
		} else {
			n.record(status.OverviewOf(st))
		}
		return nil, nil
	})
	select {
	case <-done:
	case <-ctx.Done():
	case <-time.After(awaitNews):
		n.last.CompareAndSwap(before, &bulletin{Overview: noAnswer, at: time.Now()})
	}
}

func (p Pages) pollStrip(r *web.Request) error {
	p.news.update(r.Context(), p.API.Direct(r.Caller()))
	return r.RenderPart("health", "strip", p.news.strip(r))
}

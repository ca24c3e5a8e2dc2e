package cluster

import (
	"cmp"
	"crypto/rand"
	"net/http"
	"strconv"
	"strings"

	"catena/chain"
	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/console/web"
	"catena/cmd/internal/manage/adminapi"
)

// This file replaces disks, maintains hosts and starts scrubs. Each GET shows what the POST would do.

func showReplace(r request) error {
	d, err := findDisk(r.status, r.FormValue("store"))
	if err != nil {
		return err
	}
	return r.render("replace", fields{"Disk": &d, "Problems": r.findingsAbout("", d)})
}

func replace(r request) error {
	d, err := findDisk(r.status, r.FormValue("store"))
	if err != nil {
		return err
	}
	in := adminapi.AddStoreRequest{Dir: strings.TrimSpace(r.FormValue("dir"))}
	if in.Replaces, err = chain.ParseID128(d.ID); err != nil {
		return err
	}
	added, err := adminapi.OpAddStore.Call(r.Context(), r.admin, in)
	if err != nil {
		return err
	}
	// The result can have warnings, which must not fade like a notice.
	return r.render("result", fields{"Title": "The new disk is in use", "Lines": lines(status.AddedText(r.status, added) + status.BetterText(added.Layout))})
}

func showMaintain(r request) error {
	m, err := adminapi.OpMaintain.Call(r.Context(), r.admin, adminapi.MaintenanceRequest{Host: r.FormValue("host"), Seconds: 1, DryRun: true})
	if err != nil {
		return err
	}
	return r.render("maintain", fields{"Check": m})
}

func maintain(r request) error {
	in := adminapi.MaintenanceRequest{Host: r.FormValue("host"), End: r.FormValue("action") == "end", AcceptOutage: r.PostForm.Has("accept-outage")}
	done := "The maintenance has ended."
	if !in.End {
		hours, err := strconv.ParseUint(r.FormValue("hours"), 10, 16)
		if err != nil || hours == 0 {
			return web.Errorf(http.StatusBadRequest, "The length must be a whole number of hours, from 1 to 720.")
		}
		in.Seconds, done = uint32(hours)*3600, "The host is in maintenance. Send its S3 clients elsewhere before you stop it."
	}
	switch m, err := adminapi.OpMaintain.Call(r.Context(), r.admin, in); {
	case err != nil:
		return err
	case !m.Changed && !in.End:
		return web.Errorf(http.StatusConflict, "You have not accepted the outage, so nothing was changed.")
	}
	return r.Done(web.URL("host", "host", in.Host), done)
}

// scrubState is the total of the scrubs of some stores.
type scrubState struct {
	Text string
	// Disks counts the stores that can scrub, and Used is their size.
	Disks int
	Used  int64
	// Done and Left are the bytes of the passes that run.
	Done, Left  int64
	IsRequested bool
}

func scrubOf(stores []adminapi.Store) (out scrubState) {
	for _, s := range stores {
		if s.Scrub == nil {
			continue
		}
		out.Disks++
		out.Used += cmp.Or(s.Space, &adminapi.Space{}).Used
		out.IsRequested = out.IsRequested || s.Scrub.Requested
		if !s.Scrub.Began.IsZero() {
			out.Done, out.Left = out.Done+s.Scrub.Bytes, out.Left+s.Scrub.BytesLeft
		}
	}
	if out.Disks > 0 {
		out.Text = status.ScrubText(stores, "disk")
	}
	return out
}

func showScrub(r request) error {
	return r.render("scrub", fields{"Scrub": scrubOf(status.StoresInUse(r.status.Stores))})
}

func scrub(r request) error {
	in := adminapi.ScrubRequest{ID: rand.Text(), Stop: r.FormValue("action") == "stop"}
	switch out, err := adminapi.OpScrub.Call(r.Context(), r.admin, in); {
	case err != nil:
		return err
	case len(out.Errors) > 0:
		return r.render("result", fields{"Title": "Only some hosts got the request", "Lines": out.Errors})
	case in.Stop:
		return r.Done("cluster", "The scrub is stopped.")
	}
	return r.Done("cluster", "The scrub has begun.")
}

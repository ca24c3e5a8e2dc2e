package objects

import (
	"net/http"
	"time"

	"catena/cmd/internal/console/web"
)

const (
	// maxShare is the limit of a presigned URL.
	maxShare = 7 * 24 * time.Hour
	// sharePurpose separates sealed links from other sealed values.
	sharePurpose = "share"
)

// share shows a presigned URL, and a link to the console that has the same URL sealed in it. Because of the seal, strangers cannot use the
// console to send requests of their own to the gateway.
func share(r *web.Request, o object) error {
	lifetime, err := time.ParseDuration(r.PostFormValue("lifetime"))
	if err != nil || lifetime < time.Second || lifetime > maxShare {
		return web.Errorf(http.StatusBadRequest, "A link can be valid for at most 7 days.")
	}
	if _, err := o.head(r); err != nil {
		return err
	}
	wanted := time.Now().Add(lifetime)
	direct, expires := r.Presign(o.target(""), wanted)
	return r.Render("share", map[string]any{
		"Object": o, "Expires": expires, "IsShortened": expires.Before(wanted),
		"Direct": direct, "Relayed": web.URL("shared", "link", r.Seal(sharePurpose, direct, expires)),
	})
}

func sendShared(r *web.Request) error {
	var direct string
	if !r.Unseal(sharePurpose, r.FormValue("link"), &direct) {
		return web.Errorf(http.StatusNotFound, "This link has expired, or is incomplete.")
	}
	req, err := http.NewRequestWithContext(r.Context(), http.MethodGet, direct, nil)
	if err != nil {
		return err
	}
	req.Header = rangeOf(r)
	res, err := r.Forward(req)
	if web.IsDenied(err) {
		return web.Errorf(http.StatusForbidden, "This link no longer gives access to the object.")
	}
	if err != nil {
		return err
	}
	return relay(r, res, web.Visible(baseName(req.URL.Path)), "")
}

package objects

import (
	"net"
	"net/http"
	"net/url"
	"time"

	"github.com/minio/minio-go/v7/pkg/encrypt"

	"catena/cmd/internal/console/web"
)

const (
	// maxShare is the limit of a presigned URL.
	maxShare = 7 * 24 * time.Hour
	// sharePurpose separates sealed links from other sealed values.
	sharePurpose = "share"
)

// share fills the dialog with a presigned URL, and a link to the console that has the same URL sealed in it. Because of the seal, strangers
// cannot use the console to send requests of their own to the gateway.
func share(r *web.Request, o object) error {
	lifetime, err := time.ParseDuration(r.PostFormValue("lifetime"))
	if err != nil || lifetime < time.Second || lifetime > maxShare {
		return web.Errorf(http.StatusBadRequest, "A link needs a duration, of at most 7 days.")
	}
	h, err := o.head(r)
	if err != nil {
		return o.explain(r, err)
	}
	wanted := time.Now().Add(lifetime)
	direct, expires, err := r.Presign(o.target(""), wanted)
	if err != nil {
		return err
	}
	return r.RenderPart("share", "links", map[string]any{
		"Permanent": permanentLink(r, o, h), "IsS3Local": isS3Local(r), "Expires": expires, "IsShortened": expires.Before(wanted),
		"Direct": direct, "Relayed": web.URL("shared", "link", r.Seal(sharePurpose, direct, expires)),
	})
}

// permanentLink returns the address at which anybody can read the object, or "". No policy lets strangers use a named key.
func permanentLink(r *web.Request, o object, h *head) string {
	if h == nil || o.Version != "" || h.Get(encrypt.SseKmsKeyID) != "" || !r.IsPublic(o.Bucket, o.Key) {
		return ""
	}
	return r.S3URL() + o.target("")
}

// isS3Local reports whether links to the S3 endpoint work only on the server itself.
func isS3Local(r *web.Request) bool {
	u, err := url.Parse(r.S3URL())
	return err == nil && (u.Hostname() == "localhost" || net.ParseIP(u.Hostname()).IsLoopback())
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

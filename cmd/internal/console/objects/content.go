package objects

import (
	"cmp"
	"io"
	"maps"
	"mime"
	"net/http"
	"path"
	"slices"
	"strings"

	"catena/cmd/internal/console/web"
)

// inlineTypes has the only types under which an object is served, by extension. With the type of a script or a style sheet, an object
// would pass the content security policy of the console's pages.
var inlineTypes = map[string]string{
	".png": "image/png", ".jpg": "image/jpeg", ".jpeg": "image/jpeg", ".gif": "image/gif", ".webp": "image/webp", ".avif": "image/avif",
	".bmp": "image/bmp", ".svg": "image/svg+xml", ".mp4": "video/mp4", ".m4v": "video/mp4", ".mov": "video/quicktime", ".webm": "video/webm",
	".mp3": "audio/mpeg", ".m4a": "audio/mp4", ".ogg": "audio/ogg", ".wav": "audio/wav", ".flac": "audio/flac", ".pdf": "application/pdf",
}

// inlineType returns the type under which a browser may display an object, or "". Many clients store no type, so the extension counts too.
func inlineType(key, stored string) string {
	stored, _, _ = strings.Cut(strings.ToLower(stored), ";")
	if stored != "" && slices.Contains(slices.Collect(maps.Values(inlineTypes)), stored) {
		return stored
	}
	return inlineTypes[strings.ToLower(path.Ext(key))]
}

// kindOf returns "image", "video", "audio", "pdf" or "" for a result of inlineType.
func kindOf(contentType string) string {
	kind, _, _ := strings.Cut(strings.TrimPrefix(contentType, "application/"), "/")
	return kind
}

// setContentHeaders prepares a response for bytes that a user has uploaded. Without a type it is a download.
func setContentHeaders(h http.Header, name, contentType string) {
	disposition := "inline"
	if contentType == "" {
		disposition = "attachment"
	}
	h.Set("Content-Disposition", mime.FormatMediaType(disposition, map[string]string{"filename": name}))
	h.Set("Content-Type", cmp.Or(contentType, "application/octet-stream"))
	h.Set("Content-Security-Policy", "sandbox; default-src 'none'; style-src 'unsafe-inline'; img-src data:; frame-ancestors 'self'")
	h.Del("Cross-Origin-Opener-Policy") // browsers refuse it together with a sandbox
}

func sendContent(r *web.Request, o object) error {
	res, err := o.get(r, rangeOf(r))
	if err != nil {
		return err
	}
	contentType := ""
	if r.FormValue("inline") != "" {
		contentType = inlineType(o.Key, res.Header.Get("Content-Type"))
		copyHeaders(r.W.Header(), res.Header, "Content-Encoding") // a download has the stored bytes
	}
	return relay(r, res, o.Name(), contentType)
}

// rangeOf returns the headers with which a browser seeks in a video, or resumes a download.
func rangeOf(r *web.Request) http.Header {
	h := http.Header{}
	copyHeaders(h, r.Header, "Range", "If-Range", "If-Match")
	return h
}

func relay(r *web.Request, res *http.Response, name, contentType string) error {
	defer res.Body.Close()
	setContentHeaders(r.W.Header(), name, contentType)
	copyHeaders(r.W.Header(), res.Header, "Content-Length", "Content-Range", "Accept-Ranges", "ETag", "Last-Modified")
	r.W.WriteHeader(res.StatusCode)
	if r.Method == http.MethodHead {
		return nil
	}
	_, err := io.Copy(r.W, res.Body)
	return err
}

func copyHeaders(to, from http.Header, names ...string) {
	for _, name := range names {
		if value := from.Get(name); value != "" {
			to.Set(name, value)
		}
	}
}

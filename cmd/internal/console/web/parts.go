package web

import (
	"encoding/json"
	"net/http"
)

// StreamPart sends one template of a page at once, as a line with a JSON string. A Route with Stream calls it repeatedly to show progress.
func (r *Request) StreamPart(page, name string, data any) error {
	v := r.newView(r.area, page)
	html := v.execute(name, data)
	if v.err != nil {
		return v.err
	}
	r.W.Header().Set("Content-Type", "application/x-ndjson")
	r.W.Header().Set("X-Accel-Buffering", "no")
	lines := json.NewEncoder(r.W)
	lines.SetEscapeHTML(false)
	if err := lines.Encode(html); err != nil {
		return err
	}
	return http.NewResponseController(r.W).Flush()
}

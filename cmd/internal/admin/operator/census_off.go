//go:build !census

package operator

import "net/http"

// WithCensus returns api. Only builds with the tag census list their chunks.
func WithCensus(api http.Handler, _ *Operator) http.Handler { return api }

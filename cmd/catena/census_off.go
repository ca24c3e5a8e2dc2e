//go:build !census

package main

import "net/http"

// withCensus returns api. Only builds with the tag census list their chunks.
func withCensus(api http.Handler, _ *operator) http.Handler { return api }

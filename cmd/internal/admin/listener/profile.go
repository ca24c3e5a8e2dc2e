package listener

import (
	"fmt"
	"net/http"
	"net/http/pprof"
	"runtime"
	"strconv"
	"sync/atomic"
	"time"
)

// Profiles need no signature, because `go tool pprof` cannot sign requests. These limits keep
// the cost low if another user of this machine requests them continuously.
const (
	// maxProfiles is the number of concurrent profiles.
	maxProfiles = 2
	// maxProfileSeconds is the longest duration of a profile.
	maxProfileSeconds = 60
	// profileInterval is the shortest time for which a profile counts as running. Some take only
	// milliseconds, but stop the world or run a garbage collection.
	profileInterval = time.Second
)

// pathSymbol looks up the addresses in its query or body. It is deprecated, because Go's profiles contain their symbols.
const pathSymbol = "/debug/pprof/symbol"

// profiles returns a handler for net/http/pprof.
func profiles() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /debug/pprof/", pprof.Index)
	mux.HandleFunc("GET /debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("GET /debug/pprof/trace", pprof.Trace)
	mux.Handle("GET /debug/pprof/mutex", whileSampling("mutex", 10, func(rate int) { runtime.SetMutexProfileFraction(rate) }))
	mux.Handle("GET /debug/pprof/block", whileSampling("block", int(100*time.Microsecond), runtime.SetBlockProfileRate))
	mux.HandleFunc("GET "+pathSymbol, pprof.Symbol)
	mux.HandleFunc("POST "+pathSymbol, pprof.Symbol)
	busy := make(chan struct{}, maxProfiles)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != pathSymbol {
			r.Body = http.NoBody // pprof would also accept the seconds from a form
		}
		if s := r.URL.Query().Get("seconds"); s != "" {
			if n, err := strconv.ParseUint(s, 10, 64); err != nil || n > maxProfileSeconds {
				respond(w, http.StatusBadRequest, fmt.Sprintf("seconds must be a whole number, at most %d", maxProfileSeconds))
				return
			}
		}
		select {
		case busy <- struct{}{}:
		default:
			w.Header().Set("Retry-After", "1")
			respond(w, http.StatusServiceUnavailable, "other profiles are running: try again in a moment")
			return
		}
		began := time.Now()
		defer func() { time.AfterFunc(profileInterval-time.Since(began), func() { <-busy }) }()
		mux.ServeHTTP(w, r)
	})
}

// whileSampling serves a profile that the runtime records only on request, because that slows every wait.
func whileSampling(name string, rate int, setRate func(int)) http.HandlerFunc {
	var requests atomic.Int32
	return func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		setRate(rate)
		pprof.Handler(name).ServeHTTP(w, r)
		if requests.Add(-1) == 0 {
			setRate(0)
		}
	}
}

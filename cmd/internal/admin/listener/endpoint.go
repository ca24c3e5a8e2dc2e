package listener

import (
	"context"
	"fmt"
	"net/http"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"catena/cmd/internal/manage/adminapi"
)

const (
	// apiTimeout bounds one request. It is shorter than the default timeout of the commands, so that they
	// get the reason.
	apiTimeout = 25 * time.Second
	// responseTime is the part of apiTimeout that remains for the response when the context of a handler ends.
	responseTime = 5 * time.Second
)

// endpoint handles the requests for one path.
type endpoint struct {
	Handler
	// busy limits the handlers that run. Each path has its own limit, so that status does not wait for others.
	busy chan struct{}
}

func newEndpoints(handlers []Handler) (all []endpoint) {
	for _, h := range handlers {
		all = append(all, endpoint{Handler: h, busy: make(chan struct{}, h.Parallel)})
	}
	return all
}

// routeOf returns the route of a path. An unknown path has the default limits.
func (a *API) routeOf(path string) *adminapi.Route {
	i := slices.IndexFunc(a.paths, func(e endpoint) bool { return e.Path == path })
	if i < 0 {
		return &adminapi.Route{MaxBody: adminapi.DefaultMaxBody}
	}
	return a.paths[i].Route
}

func (a *API) find(method, path string) (*endpoint, error) {
	i := slices.IndexFunc(a.paths, func(e endpoint) bool { return e.Path == path })
	if i < 0 {
		var known []string
		for _, e := range a.paths {
			known = append(known, e.Path)
		}
		return nil, fail(http.StatusNotFound, "not_found", "unknown path %.100q; the API has %s", path, strings.Join(known, ", "))
	}
	if !slices.Contains(a.paths[i].Methods, method) {
		return nil, fail(http.StatusMethodNotAllowed, "method_not_allowed", "%s does not support %.20s", path, method)
	}
	return &a.paths[i], nil
}

// result is what a handler returns.
type result struct {
	out any
	err error
}

// run calls the handler and waits for it until ctx ends. A handler that waits for a disk may not return by then.
// It then goes on, and still counts as busy.
func (e *endpoint) run(ctx context.Context, body []byte) (any, error) {
	end, _ := ctx.Deadline()
	work, cancel := context.WithDeadline(ctx, end.Add(-responseTime))
	defer cancel()
	select {
	case e.busy <- struct{}{}:
	case <-work.Done():
		return nil, fail(http.StatusServiceUnavailable, "busy", "earlier requests for %s have not ended: try again later. "+
			"They may wait for a disk that hangs, which `catena status` shows", e.Path)
	}
	done := make(chan result, 1)
	go func() {
		defer func() {
			if p := recover(); p != nil {
				done <- result{err: fmt.Errorf("%s panicked: %v\n%s", e.Path, p, debug.Stack())}
			}
			<-e.busy
		}()
		out, err := e.serve(work, body)
		done <- result{out, err}
	}()
	select {
	case r := <-done:
		return r.out, r.err
	case <-ctx.Done():
		return nil, fail(http.StatusServiceUnavailable, "busy", "no response within %s; the request may still take effect. "+
			"It may wait for a disk that hangs, which `catena status` shows", apiTimeout)
	}
}

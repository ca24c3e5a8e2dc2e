package edge

import (
	"context"
	"net/http"
	"net/url"
	"strings"
	"time"

	"catena/s3api/route"
	"catena/s3api/s3err"
)

// Health has the checks behind the health paths. Each returns nil if it passes, and must return soon after its context ends.
// Anybody can ask, so clients never see the error.
type Health struct {
	// Ready checks that this process can serve.
	Ready func(context.Context) error
	// Read checks that all objects can be read, and Write that objects can also be written.
	Read, Write func(context.Context) error
}

const (
	// healthPrefix cannot be the start of a path-style request, because no bucket name has an underscore.
	healthPrefix = "/_health/"
	// minioPrefix can, so its paths are probes only without credentials and S3 parameters.
	minioPrefix = "/minio/health/"

	// healthInterval is how long a result is reused. It bounds the work that probes can cause.
	healthInterval = time.Second
	healthTimeout  = 3 * time.Second
)

// healthCheck runs a check for one probe at a time, and keeps the result.
type healthCheck struct {
	check func(context.Context) error // nil for liveness
	// lock guards the fields below. It is a channel so that a probe can stop waiting.
	lock      chan struct{}
	checkedAt time.Time
	passed    bool
}

// newProbes returns the checks by path.
func newProbes(h *Health) map[string]*healthCheck {
	if h == nil {
		return nil
	}
	probes := map[string]*healthCheck{}
	add := func(name, minioName string, check func(context.Context) error) {
		c := &healthCheck{check: check, lock: make(chan struct{}, 1)}
		probes[healthPrefix+name], probes[minioPrefix+minioName] = c, c
	}
	add("live", "live", nil)
	add("ready", "ready", h.Ready)
	add("read", "cluster/read", h.Read)
	add("write", "cluster", h.Write)
	return probes
}

// probeOf returns the check that the request asks for, or nil if it is an S3 request.
func (ex *exchange) probeOf() *healthCheck {
	if ex.c.headErr != nil || ex.isVisit() || ex.h.Method != "GET" && ex.h.Method != "HEAD" {
		return nil
	}
	path, query, _ := strings.Cut(ex.h.Target, "?")
	c := ex.srv.probes[path]
	if c == nil || strings.HasPrefix(path, minioPrefix) && (ex.h.Fields.Has("authorization") || !isMinioQuery(query)) {
		return nil
	}
	p, _ := ex.srv.peerOf(ex.c.peer(), ex.h) // run reports the error
	for _, host := range []string{ex.h.Host, p.forwardedHost} {
		if route.BucketOf(route.Input{Host: host, Domains: ex.srv.cfg.Domains}) != "" { // the path is a key
			return nil
		}
	}
	return c
}

// isMinioQuery reports whether a query has only parameters of MinIO's health paths.
func isMinioQuery(query string) bool {
	params, err := url.ParseQuery(query)
	params.Del("maintenance")
	params.Del("deployment-type")
	return err == nil && len(params) == 0
}

// answerProbe returns 200 or 503 without a body.
func (ex *exchange) answerProbe() (*Response, error) {
	_, query, _ := strings.Cut(ex.h.Target, "?")
	if params, _ := url.ParseQuery(query); params.Get("maintenance") == "true" { // a 200 would promise that the node may stop
		return nil, s3err.NewMessage(s3err.NotImplemented, "The parameter maintenance is not implemented. Read `catena status` before you stop a node.")
	}
	resp := (&Response{}).Set("Cache-Control", "no-store")
	if ex.probe.check == nil { // it takes no slot, because a busy server must not be restarted
		return resp, nil
	}
	if err := ex.takeSlot(); err != nil {
		return nil, err
	}
	if !ex.probe.passes(ex.ctx) {
		resp.Status = http.StatusServiceUnavailable
	}
	return resp, nil
}

// passes reports whether the check has recently passed.
func (c *healthCheck) passes(ctx context.Context) bool {
	select {
	case c.lock <- struct{}{}:
		defer func() { <-c.lock }()
	case <-ctx.Done():
		return false
	case <-time.After(healthTimeout):
		return false
	}
	if time.Since(c.checkedAt) >= healthInterval {
		// Other probes get this result, so it must not depend on this client.
		ctx, cancel := context.WithTimeout(context.Background(), healthTimeout)
		defer cancel()
		c.passed = c.check(ctx) == nil
		c.checkedAt = time.Now()
	}
	return c.passed
}

package adminapi

import (
	"context"
	"fmt"
	"net/http"
	"runtime/debug"
	"slices"
	"strings"
	"time"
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
	*Route
	handle func(ctx context.Context, access string, body []byte) (any, error)
	// busy limits the handlers that run. Each path has its own limit, so that status does not wait for others.
	busy chan struct{}
}

// endpoints returns all paths of the API.
func (a *API) endpoints() []endpoint {
	all := []endpoint{
		{Route: OpStatus.Route, handle: a.status},
		{Route: OpFactor.Route, handle: a.factor},
		{Route: OpCoding.Route, handle: a.coding},
		{Route: OpBucketCoding.Route, handle: a.bucketCoding},
		{Route: OpConvert.Route, handle: a.convert},
		{Route: OpPlan.Route, handle: a.plan},
		{Route: OpRepair.Route, handle: a.repair},
		{Route: OpMaintain.Route, handle: a.maintain},
		{Route: OpForce.Route, handle: a.force},
		{Route: OpQuarantine.Route, handle: a.quarantine},
		{Route: OpDrop.Route, handle: a.drop},
		{Route: OpScrub.Route, handle: a.scrub},
		{Route: OpToken.Route, handle: a.token},
		{Route: OpTrust.Route, handle: a.trust},
		{Route: OpUpgrade.Route, handle: a.upgrade},
		{Route: OpAddStore.Route, handle: a.addStore},
		{Route: OpBackup.Route, handle: a.backup},
		{Route: OpKeys.Route, handle: a.keys},
		{Route: OpReplaceKeys.Route, handle: a.replaceKeys},
		{Route: OpGiveUp.Route, handle: a.giveUp},
		{Route: OpUsage.Route, handle: a.usage},
		{Route: OpApplyBucket.Route, handle: a.applyBucket},
		{Route: OpListBuckets.Route, handle: a.listBuckets},
		{Route: OpObject.Route, handle: a.object},
		{Route: OpRewind.Route, handle: a.rewind},
		{Route: OpAbortUploads.Route, handle: a.abortUploads},
		{Route: OpFsck.Route, handle: a.fsck},
		{Route: OpAccounts.Route, handle: a.accounts},
		{Route: OpQuotas.Route, handle: a.quotas},
		{Route: OpIAM.Route, handle: a.iam},
		{Route: OpRehearse.Route, handle: a.rehearse},
		{Route: OpKMS.Route, handle: a.kms},
		{Route: OpEncrypt.Route, handle: a.encrypt},
		{Route: OpTrace.Route, handle: a.trace},
		{Route: OpSimulate.Route, handle: a.simulate},
	}
	for i := range all {
		all[i].busy = make(chan struct{}, all[i].Parallel)
	}
	return all
}

// routeOf returns the route of a path. An unknown path has the default limits.
func (a *API) routeOf(path string) *Route {
	i := slices.IndexFunc(a.paths, func(e endpoint) bool { return e.Path == path })
	if i < 0 {
		return &Route{MaxBody: DefaultMaxBody}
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
func (e *endpoint) run(ctx context.Context, access string, body []byte) (any, error) {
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
		out, err := e.handle(work, access, body)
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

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
	path    string
	methods []string
	handle  func(ctx context.Context, access string, body []byte) (any, error)
	// busy limits the handlers that run. Each path has its own limit, so that status does not wait for others.
	busy chan struct{}
}

// endpoints returns all paths of the API.
func (a *API) endpoints() []endpoint {
	one := func() chan struct{} { return make(chan struct{}, 1) }
	return []endpoint{
		{PathStatus, []string{"GET"}, a.status, make(chan struct{}, 4)},
		{PathFactor, []string{"POST", "PUT"}, a.factor, one()},
		{PathCoding, []string{"POST"}, a.coding, one()},
		{PathBucketCoding, []string{"POST"}, a.bucketCoding, one()},
		{PathConvert, []string{"POST"}, a.convert, make(chan struct{}, 4)},
		{PathPlan, []string{"POST"}, a.plan, one()},
		{PathRepair, []string{"POST"}, a.repair, one()},
		{PathMaintain, []string{"POST"}, a.maintain, one()},
		{PathForce, []string{"POST"}, a.force, one()},
		{PathQuarantine, []string{"POST"}, a.quarantine, one()},
		{PathDrop, []string{"POST"}, a.drop, one()},
		{PathScrub, []string{"POST"}, a.scrub, one()},
		{PathToken, []string{"POST"}, a.token, one()},
		{PathTrust, []string{"POST"}, a.trust, one()},
		{PathUpgrade, []string{"POST"}, a.upgrade, one()},
		{PathAddStore, []string{"POST"}, a.addStore, one()},
		{PathBackup, []string{"POST"}, a.backup, one()},
		{PathKeys, []string{"GET"}, a.keys, make(chan struct{}, 4)},
		{PathReplaceKeys, []string{"POST"}, a.replaceKeys, one()},
		{PathGiveUp, []string{"POST"}, a.giveUp, one()},
		{PathUsage, []string{"POST"}, a.usage, make(chan struct{}, 4)},
		{PathApplyBucket, []string{"POST"}, a.applyBucket, make(chan struct{}, 4)},
		{PathListBuckets, []string{"POST"}, a.listBuckets, make(chan struct{}, 4)},
		{PathObject, []string{"POST"}, a.object, make(chan struct{}, 4)},
		{PathRewind, []string{"POST"}, a.rewind, make(chan struct{}, 4)},
		{PathAbortUploads, []string{"POST"}, a.abortUploads, make(chan struct{}, 4)},
		{PathFsck, []string{"POST"}, a.fsck, make(chan struct{}, 4)},
		{PathAccounts, []string{"POST"}, a.accounts, one()},
		{PathQuotas, []string{"POST"}, a.quotas, make(chan struct{}, 4)},
		{PathIAM, []string{"POST"}, a.iam, make(chan struct{}, 4)},
		{PathRehearse, []string{"POST"}, a.rehearse, one()},
		{PathKMS, []string{"POST"}, a.kms, make(chan struct{}, 4)},
		{PathEncrypt, []string{"POST"}, a.encrypt, make(chan struct{}, 4)},
		{PathTrace, []string{"POST"}, a.trace, make(chan struct{}, 16)},
		{PathSimulate, []string{"POST"}, a.simulate, make(chan struct{}, 4)},
	}
}

func (a *API) find(method, path string) (*endpoint, error) {
	i := slices.IndexFunc(a.paths, func(e endpoint) bool { return e.path == path })
	if i < 0 {
		var known []string
		for _, e := range a.paths {
			known = append(known, e.path)
		}
		return nil, fail(http.StatusNotFound, "not_found", "unknown path %.100q; the API has %s", path, strings.Join(known, ", "))
	}
	if !slices.Contains(a.paths[i].methods, method) {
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
			"They may wait for a disk that hangs, which `catena status` shows", e.path)
	}
	done := make(chan result, 1)
	go func() {
		defer func() {
			if p := recover(); p != nil {
				done <- result{err: fmt.Errorf("%s panicked: %v\n%s", e.path, p, debug.Stack())}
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

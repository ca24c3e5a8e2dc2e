package traffic

import (
	"context"
	"fmt"
	"net/http"
	"strconv"

	"catena/cmd/internal/rig/history"
)

// A group is replaced when it has maxOps operations or maxUnknown unknown outcomes. This limits the
// checker's work.
const maxOps, maxUnknown = 300, 3

// group is a group of registers. Its prefix begins with the bucket.
type group struct {
	history.Group
	// known has the content that a client has seen last in each register. Load.mu guards it.
	known [history.Keys]content
}

func (h *group) path(key int) string { return h.Prefix + strconv.Itoa(key) }

// group returns the group that is in use in a bucket.
func (l *Load) group(bucket string) *group {
	l.mu.Lock()
	defer l.mu.Unlock()
	if h := l.active[bucket]; h != nil {
		if ops, unknown := h.Size(); ops < maxOps && unknown < maxUnknown {
			return h
		}
	}
	h := &group{Group: history.Group{Divided: true, Prefix: fmt.Sprintf("%s/%s/group%04d/", bucket, l.cfg.Prefix, len(l.groups))}}
	l.active[bucket], l.groups = h, append(l.groups, h)
	return h
}

// writeRegister performs a random write.
func (c *client) writeRegister(ctx context.Context) {
	h := c.group(c.bucket())
	call, method := history.Call{Do: history.Put, Key: c.rng.IntN(history.Keys)}, http.MethodPut
	c.mu.Lock()
	known := h.known[call.Key]
	c.mu.Unlock()
	header := http.Header{}
	switch n := c.rng.IntN(100); {
	case n < 15:
		call.Do, method = history.DeleteQuiet, http.MethodDelete
	case n < 35:
		call.Do = history.PutAbsent
		header.Set("If-None-Match", "*")
	case n < 60 && !known.Absent():
		call.Do, call.Match = history.PutMatch, known.Seed
		header.Set("If-Match", `"`+known.etag+`"`)
	}
	var body []byte
	if call.Do.IsPut() {
		known, body = c.newContent(h.path(call.Key), randomSize(c.rng))
		call.Value = known.Seed
	}
	from := c.clock.Next()
	_, _, err := c.gateway.do(ctx, method, "/"+h.path(call.Key), header, body)
	to := c.clock.Next()
	out := outcomeOf(err)
	switch out {
	case history.OK:
		c.count(&c.verdict.Acked)
		c.remember(h, call.Key, known)
	case history.Unknown:
		c.fail(c.gateway, call.Do.String()+" "+h.path(call.Key), err)
	}
	if !HadNoEffect(err) {
		h.Add(c.id, call, from, history.Result{Out: out}, to)
	}
}

func outcomeOf(err error) history.Outcome {
	switch {
	case err == nil:
		return history.OK
	case hasCode(err, "PreconditionFailed"):
		return history.Refused
	case hasCode(err, "NoSuchKey"):
		return history.Missing
	}
	return history.Unknown
}

func (l *Load) remember(h *group, key int, c content) {
	l.mu.Lock()
	defer l.mu.Unlock()
	h.known[key] = c
}

// readRegisters gets a random register or lists a random group.
func (c *client) readRegisters(ctx context.Context) {
	if h := c.group(c.bucket()); c.rng.IntN(3) == 0 {
		c.listGroup(ctx, h)
	} else {
		c.getRegister(ctx, h, c.rng.IntN(history.Keys))
	}
}

// getRegister reads a register, and reports whether that has succeeded.
func (c *client) getRegister(ctx context.Context, h *group, key int) bool {
	from := c.clock.Next()
	got, ok := c.read(ctx, c.gateway, h.path(key))
	if !ok {
		return false
	}
	res := history.Result{Seen: history.Registers{got.Seed}}
	if got.Absent() {
		res.Out = history.Missing
	}
	h.Add(c.id, history.Call{Do: history.Get, Key: key}, from, res, c.clock.Next())
	c.remember(h, key, got)
	return true
}

// listGroup lists a group. A page is atomic, because all keys of a bucket are in one tablet.
func (c *client) listGroup(ctx context.Context, h *group) {
	from := c.clock.Next()
	all, pages, err := c.gateway.list(ctx, h.Prefix, 1000)
	to := c.clock.Next()
	if err != nil {
		c.fail(c.gateway, "list "+h.Prefix, err)
		return
	}
	var res history.Result
	for key := range res.Seen {
		if len(all) > 0 && all[0].path == h.path(key) {
			got, ok := c.identifyListed(c.gateway, all[0])
			if !ok {
				return
			}
			res.Seen[key], all = got.Seed, all[1:]
		}
	}
	c.count(&c.verdict.Lists)
	switch {
	case len(all) > 0:
		c.report(&c.verdict.WrongBytes, "listing of %s at %s has %s out of place", h.Prefix, stamp(c.gateway), all[0].path)
	case pages == 1:
		h.Add(c.id, history.Call{Do: history.List}, from, res, to)
	}
}

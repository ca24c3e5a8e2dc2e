package load

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"catena/cmd/internal/rig/history"
	"catena/s3api/objects"
)

// A group is replaced when it has maxOps operations or maxUnknown unknown outcomes. This limits the checker's work.
const maxOps, maxUnknown = 200, 4

// group is a group of registers. Its prefix begins with the bucket. The value of a register is the seed of its content.
type group struct {
	history.Group
	// known has what a client has seen last in each register. Load.mu guards it.
	known [history.Keys]value
}

type value struct {
	seed uint64
	etag string
}

func (h *group) path(key int) string { return h.Prefix + strconv.Itoa(key) }

// keyPrefix returns the prefix without the bucket.
func (h *group) keyPrefix() string {
	_, prefix, _ := strings.Cut(h.Prefix, "/")
	return prefix
}

// slot is a place for a group that is in use.
type slot struct {
	bucket string
	n      int
}

func (l *Load) group(s slot) *group {
	l.mu.Lock()
	defer l.mu.Unlock()
	if h := l.active[s]; h != nil {
		if ops, unknown := h.Size(); ops < maxOps && unknown < maxUnknown {
			return h
		}
	}
	h := &group{Group: history.Group{Prefix: fmt.Sprintf("%sgroup%04d/k", l.root(s.bucket), len(l.groups))}}
	l.active[s], l.groups = h, append(l.groups, h)
	return h
}

// RegisterKey returns the key of a register in the n-th group that is in use in the first bucket.
func (l *Load) RegisterKey(n, key int) string {
	return l.group(slot{l.cfg.Buckets[0], n}).keyPrefix() + strconv.Itoa(key)
}

func (c *client) ownGroup() *group { return c.group(slot{c.bucket(), c.index % c.cfg.Groups}) }

// writeRegister performs a random write.
func (c *client) writeRegister(ctx context.Context) error {
	h := c.ownGroup()
	call := history.Call{Do: history.Put, Key: c.rng.IntN(history.Keys)}
	w := Write{Path: h.path(call.Key)}
	c.mu.Lock()
	known := h.known[call.Key]
	c.mu.Unlock()
	content := c.newContent(c.Size(c.rng))
	switch n := c.rng.IntN(100); {
	case n < 20:
		call.Do, content = history.DeleteQuiet, Content{}
	case n < 40:
		call.Do, w.If.IfNoneMatch = history.PutAbsent, "*"
	case n < 65 && known.seed != 0:
		call.Do, call.Match, w.If.IfMatch = history.PutMatch, known.seed, known.etag
	}
	call.Value = content.Seed
	etag := c.fillIn(&w, content)
	from := c.ledger.clock.Next()
	existed, err := c.store.Write(ctx, w)
	to := c.ledger.clock.Next()
	var res history.Result
	switch {
	case err == nil:
		if existed != nil {
			call.Do, res.Existed = history.Delete, *existed
		}
		c.count(&c.verdict.Acked)
		c.remember(h, call.Key, value{content.Seed, etag})
	case objects.KindOf(err) == objects.KindPrecondition:
		res.Out, err = history.Refused, nil
	case objects.KindOf(err) == objects.KindNoSuchKey:
		res.Out, err = history.Missing, nil
	default:
		res.Out, err = history.Unknown, c.fail(call.Do.String()+" "+w.Path, err)
	}
	if !HadNoEffect(err) {
		h.Add(int(c.id), call, from, res, to)
	}
	return err
}

func (l *Load) remember(h *group, key int, v value) {
	l.mu.Lock()
	defer l.mu.Unlock()
	h.known[key] = v
}

// readRegisters gets a random register or lists its group.
func (c *client) readRegisters(ctx context.Context) error {
	h := c.ownGroup()
	if c.rng.IntN(3) == 0 {
		return c.listGroup(ctx, h)
	}
	return c.getRegister(ctx, h, c.rng.IntN(history.Keys))
}

func (c *client) getRegister(ctx context.Context, h *group, key int) error {
	from := c.ledger.clock.Next()
	got, etag, err := c.read(ctx, h.path(key))
	if err != nil {
		return err
	}
	res := history.Result{Seen: history.Registers{got.Seed}}
	if got.Absent() {
		res.Out = history.Missing
	}
	h.Add(int(c.id), history.Call{Do: history.Get, Key: key}, from, res, c.ledger.clock.Next())
	c.remember(h, key, value{got.Seed, etag})
	return nil
}

func (c *client) listGroup(ctx context.Context, h *group) error {
	from := c.ledger.clock.Next()
	listed, err := c.list(ctx, h.Prefix, 1000)
	if err != nil {
		return err
	}
	var res history.Result
	for key := range res.Seen {
		res.Seen[key] = listed[h.path(key)].Seed
	}
	h.Add(int(c.id), history.Call{Do: history.List}, from, res, c.ledger.clock.Next())
	return nil
}

package load

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"catena/chain"
)

// client is a running Client.
type client struct {
	*Load
	Client
	store Store
	// index is its place in Config.Clients, which selects its keys and registers. id differs from that of all other clients.
	index      int
	id, bodies uint64
	rng        *rand.Rand
	// isChecking is set for the clients of Check.
	isChecking bool
}

func (c *client) run(ctx context.Context) {
	for ctx.Err() == nil {
		start := time.Now()
		for range max(c.Burst, 1) {
			if c.Timeout == 0 {
				_ = c.step(ctx)
				continue
			}
			octx, cancel := context.WithTimeout(context.WithoutCancel(ctx), c.Timeout)
			_ = c.step(octx)
			cancel()
		}
		if c.Pause != nil {
			select {
			case <-ctx.Done():
			case <-time.After(c.Pause(c.rng, time.Since(start))):
			}
		}
	}
}

// step performs a random operation. The error is already in the verdict.
func (c *client) step(ctx context.Context) error {
	start := time.Now()
	name, err := c.perform(ctx, c.Mix.choose(c.rng))
	if c.cfg.Observe != nil {
		c.cfg.Observe(Operation{Name: name, Start: start, Took: time.Since(start), Err: err})
	}
	return err
}

// addedPage is small, so that most listings of added objects have several pages.
const addedPage = 10

func (c *client) perform(ctx context.Context, op Op) (name string, err error) {
	switch op {
	case Rest:
		return "rest", nil
	case Add:
		return "add", c.add(ctx, c.Size(c.rng))
	case GetAdded:
		if paths := c.ledger.paths(c.addedPrefix()); len(paths) > 0 {
			err = c.get(ctx, paths[c.rng.IntN(len(paths))])
		}
		return "get", err
	case ListAdded:
		return "list", c.listLedger(ctx, c.addedPrefix(), addedPage)
	case WriteRegister:
		return "write register", c.writeRegister(ctx)
	case ReadRegisters:
		return "read registers", c.readRegisters(ctx)
	}
	return c.useOwnKey(ctx, op)
}

func (c *client) useOwnKey(ctx context.Context, op Op) (name string, err error) {
	prefix := fmt.Sprintf("%sw%02d/", c.root(c.bucket()), c.index)
	path := func(n int) string { return fmt.Sprintf("%sk%04d", prefix, n%c.OwnKeys) }
	n := c.rng.IntN(c.OwnKeys)
	w := Write{Path: path(n)}
	switch _, isCertain := c.ledger.certain(w.Path); {
	case op == List:
		return "list", c.listLedger(ctx, prefix, 1000)
	case op == Get, c.SparesUncertain && !isCertain:
		return "get", c.get(ctx, w.Path)
	case op == Delete:
		return "delete", c.write(ctx, w, Content{})
	case op == Copy:
		for i := n + 1; i < n+c.OwnKeys; i++ {
			if source, ok := c.ledger.certain(path(i)); ok && !source.Absent() {
				w.Source = path(i)
				return "copy", c.write(ctx, w, source)
			}
		}
	}
	content := c.newContent(c.Size(c.rng))
	switch w.InParts = op == PutParts || content.Size > partSize; {
	case op == PutParts:
		name = "multipart"
	case content.Size > smallPut:
		name = "put-large"
	default:
		name = "put"
	}
	return name, c.write(ctx, w, content)
}

func (c *client) bucket() string { return c.cfg.Buckets[c.rng.IntN(len(c.cfg.Buckets))] }

func (c *client) addedPrefix() string { return c.root(c.bucket()) + "added/" }

// newContent returns a content that differs from all others. Its seed shows the client, in decimal.
func (c *client) newContent(size int64) Content {
	c.bodies++
	return Content{Seed: c.id*1e8 + c.bodies, Size: size}
}

// AddedKey returns a key of Add, less Config.Prefix. n is random, so that new keys appear on every page and in every tablet.
func AddedKey(n uint64) string { return fmt.Sprintf("added/%016x", n) }

func (c *client) add(ctx context.Context, size int64) error {
	return c.write(ctx, Write{Path: c.root(c.bucket()) + AddedKey(c.rng.Uint64())}, c.newContent(size))
}

// write changes a key of the ledger.
func (c *client) write(ctx context.Context, w Write, content Content) error {
	c.fillIn(&w, content)
	s := c.ledger.begin(w.Path, content)
	_, err := c.store.Write(ctx, w)
	switch {
	case HadNoEffect(err) && !c.ledger.refuse(s):
		return c.contradict(&c.verdict.Stale, "%s was seen as %s, although that write was refused", w.Path, content)
	case err != nil:
		return c.fail("write "+w.Path, err)
	}
	c.ledger.acknowledge(w.Path, s)
	if !c.isChecking {
		c.count(&c.verdict.Acked)
	}
	if content.Size > chain.MaxChunk {
		c.count(&c.verdict.MultiChunk)
	}
	return nil
}

// get reads a key of the ledger.
func (c *client) get(ctx context.Context, path string) error {
	from := c.ledger.clock.Next()
	got, _, err := c.read(ctx, path)
	if err != nil {
		return err
	}
	return c.see("get", path, got, from)
}

// listLedger lists the keys of the ledger below a prefix.
func (c *client) listLedger(ctx context.Context, prefix string, pageSize int) error {
	from := c.ledger.clock.Next()
	listed, err := c.list(ctx, prefix, pageSize)
	if err != nil {
		return err
	}
	var errs []error
	for _, path := range c.ledger.paths(prefix) {
		errs = append(errs, c.see("listing", path, listed[path], from))
	}
	return errors.Join(errs...)
}

// see lets the ledger judge a response.
func (c *client) see(how, path string, got Content, from int64) error {
	err := c.ledger.see(path, got, from, c.isChecking && c.cfg.Idle != nil)
	switch {
	case err == nil:
		return nil
	case got.Absent() && c.isChecking:
		return c.contradict(&c.verdict.Lost, "LOST in a %s: %v", how, err)
	}
	return c.contradict(&c.verdict.Stale, "%s: %v", how, err)
}

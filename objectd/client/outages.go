package client

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"catena/chain"
)

const (
	// outageAfter is how long a chain may fail before calls to it end without a retry. A chain replaces a disk that
	// fails or hangs in less time.
	outageAfter = 20 * time.Second
	// quietAfter is the time without an attempt after which earlier failures say nothing about the present.
	quietAfter = 5 * time.Second
	// forgetAfter replaces quietAfter once the chain is down.
	forgetAfter = 5 * time.Minute
	// avoidFor is the time after a failed attempt during which new chunks are written to other chains.
	avoidFor = time.Minute
)

// service is what a chain may do or refuse. Some chains can be read but not written.
type service struct {
	chain  chain.ChainID // or anyChain
	writes bool
}

// anyChain stands for all data chains together, for calls that may use any of them.
const anyChain chain.ChainID = 0

// outages has the services that fail. While requests wait, they hold turns and slots that all buckets share, so
// those to a chain that is down must not wait until their deadlines.
type outages struct {
	// failing is the number of services in since. While it is 0, calls need no lock.
	failing atomic.Int32
	mu      sync.Mutex
	since   map[service]outage
}

// outage is a series of failed attempts without a successful one.
type outage struct {
	first, last time.Time
	down        bool
}

// failed records a failed attempt that began at the given time. It reports whether the service is down.
func (o *outages) failed(s service, began time.Time) bool {
	now := time.Now()
	o.mu.Lock()
	defer o.mu.Unlock()
	was, ok := o.since[s]
	limit := quietAfter
	if was.down {
		limit = forgetAfter
	}
	if !ok || began.Sub(was.last) > limit {
		was = outage{first: now}
	}
	was.last = now
	was.down = was.down || now.Sub(was.first) >= outageAfter
	if o.since == nil {
		o.since = map[service]outage{}
	}
	o.since[s] = was
	o.failing.Store(int32(len(o.since)))
	return was.down
}

// served records a successful attempt.
func (o *outages) served(s service) {
	if o.failing.Load() == 0 {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.since, s)
	o.failing.Store(int32(len(o.since)))
}

// find returns the outage of a service, or a zero one if no attempt has failed for some time.
func (o *outages) find(s service) outage {
	if o.failing.Load() == 0 {
		return outage{}
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if was := o.since[s]; time.Since(was.last) <= forgetAfter {
		return was
	}
	return outage{}
}

// patience returns the time after which an attempt to change a data chain counts as hung. It is longer while all attempts are
// slow, because another chain would be no faster.
func (c *Client) patience() time.Duration {
	return min(max(6*time.Duration(c.usualWrite.Load()), c.tryFor), 4*c.tryFor)
}

// try makes an attempt to change a data chain, and records whether it fails. An attempt that hangs counts as failed
// before it ends, so that others avoid the chain. Success is not recorded: a head accepts frames although the disks of
// the other replicas hang.
func (c *Client) try(ctx context.Context, on chain.ChainID, attempt func() error) error {
	began := time.Now()
	fail := func() { c.outages.failed(service{on, true}, began) }
	hangs := time.AfterFunc(c.patience(), fail)
	err := attempt()
	hangs.Stop()
	if err == nil {
		usual := c.usualWrite.Load()
		c.usualWrite.Store(usual + (int64(time.Since(began))-usual)/8) // a lost update does no harm
	}
	if err != nil && !isFinal(err) && !isDamage(err) && !chain.IsRefusal(err, chain.RefusedBusy) && !errors.Is(ctx.Err(), context.Canceled) {
		fail()
	}
	return err
}

package torture

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"catena/cmd/internal/rig/load"
)

// userCount is the number of users, each with its own bucket. Together they send about 50 requests a second. Twice as many can
// saturate two cores that also run the cluster. The latency then measures the machine, not the change.
const userCount = 4

// users are clients with a real SDK and its default retries. They reach the gateways as through one host name with several addresses.
type users struct {
	largePercent int
	loads        []user
	transports   []*http.Transport
	// retries counts the attempts that got no response, or an error of the server.
	retries atomic.Int64
	// stop stops the loads and waits for the requests in flight.
	stop func()

	mu  sync.Mutex
	ops []load.Operation
}

// user is a load with its own client.
type user struct {
	*load.Load
	sdk *load.SDK
}

// withUsers calls f while users send requests to the gateways. No error may reach them. Afterwards it reads their objects back.
func (t *trial) withUsers(ctx context.Context, gateways []load.Gateway, maxSize int64, f func(*users) error) error {
	u := &users{largePercent: t.largePercent}
	defer u.close()
	for i := range userCount {
		first := i % len(gateways)
		if err := u.add(ctx, slices.Concat(gateways[first:], gateways[:first]), maxSize, t.rng.Uint64()); err != nil {
			return err
		}
	}
	u.start(ctx)
	err := f(u)
	u.stop()
	if err := errors.Join(err, ctx.Err(), u.failure()); err != nil {
		return err
	}
	for _, l := range u.loads {
		t.verdict.Acked += l.Verdict().Acked
	}
	return u.verify(ctx)
}

// verify reads all objects back. The users must have stopped.
func (u *users) verify(ctx context.Context) error {
	for _, l := range u.loads {
		if err := l.Check(ctx, l.sdk); err != nil {
			return err
		}
	}
	return nil
}

// pauseAndVerify stops the users, reads their objects back, and starts them again.
func (u *users) pauseAndVerify(ctx context.Context) error {
	u.stop()
	defer u.start(ctx)
	return u.verify(ctx)
}

// tolerate calls f, during which operations may fail. Then it reads all objects back.
func (u *users) tolerate(ctx context.Context, f func() error) error {
	began := time.Now()
	if err := f(); err != nil {
		return err
	}
	u.stop()
	u.excuse(began, time.Now())
	return u.pauseAndVerify(ctx)
}

// excuse forgets the errors of the finished operations that overlap a period. Wrong responses still count.
func (u *users) excuse(from, to time.Time) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for i, op := range u.ops {
		if !op.Start.Add(op.Took).Before(from) && !op.Start.After(to) && !errors.Is(op.Err, load.ErrContradiction) {
			u.ops[i].Err = nil
		}
	}
}

func (u *users) start(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	for _, l := range u.loads {
		wg.Go(func() { l.Run(ctx, l.sdk) })
	}
	u.stop = func() {
		cancel()
		wg.Wait()
	}
}

func (u *users) add(ctx context.Context, gateways []load.Gateway, maxSize int64, seed uint64) error {
	tr := newTransport()
	tr.DialContext = func(ctx context.Context, network, _ string) (conn net.Conn, err error) {
		for _, g := range gateways {
			if conn, err = new(net.Dialer).DialContext(ctx, network, g.Address); err == nil {
				break
			}
		}
		return conn, err
	}
	g, bucket := gateways[0], fmt.Sprint("user", len(u.loads))
	g.Transport = retryCounter{tr, &u.retries}
	sdk, err := load.NewSDK(g, true)
	if err != nil {
		return err
	}
	l := load.New(load.Config{
		Buckets: []string{bucket}, Seed: seed, Clients: load.Users(load.Writers(1, 40, maxSize, u.largePercent), clientInterval, clientTimeout),
		Observe: u.observe, Prompt: true, Idle: func(context.Context) error { return nil }, // every request has had its response
	})
	u.loads, u.transports = append(u.loads, user{l, sdk}), append(u.transports, tr)
	return sdk.MakeBucket(ctx, bucket)
}

func (u *users) close() {
	for _, tr := range u.transports {
		tr.CloseIdleConnections()
	}
}

// retryCounter counts the attempts that an SDK has to repeat.
type retryCounter struct {
	next  http.RoundTripper
	count *atomic.Int64
}

func (c retryCounter) RoundTrip(req *http.Request) (*http.Response, error) {
	resp, err := c.next.RoundTrip(req)
	if err != nil || resp.StatusCode >= http.StatusInternalServerError {
		c.count.Add(1)
	}
	return resp, err
}

func (u *users) observe(op load.Operation) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.ops = append(u.ops, op)
}

// between returns the finished operations that were in progress at some moment of a period.
func (u *users) between(from, to time.Time) []load.Operation {
	u.mu.Lock()
	defer u.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(u.ops), func(op load.Operation) bool { return op.Start.After(to) || op.Start.Add(op.Took).Before(from) })
}

func (u *users) all() []load.Operation { return u.between(time.Time{}, time.Now()) }

// failure returns an error if a user has seen one.
func (u *users) failure() error {
	failed := slices.DeleteFunc(u.all(), func(op load.Operation) bool { return op.Err == nil })
	if len(failed) == 0 {
		return nil
	}
	op := failed[0]
	return fmt.Errorf("torture: %d operations failed despite the SDK's retries; the first is a %s at %s: %w",
		len(failed), op.Name, op.Start.UTC().Format("15:04:05.000"), op.Err)
}

// slowest returns the duration of the slowest operation, including its retries.
func slowest(ops []load.Operation) (longest time.Duration) {
	for _, op := range ops {
		longest = max(longest, op.Took)
	}
	return longest.Round(time.Millisecond)
}

// figures returns what the users have noticed, and describes it.
func (u *users) figures() (figures, string) {
	ops, retries := u.all(), u.retries.Load()
	return figures{"operations": len(ops), "retries": retries, "slowest_ms": slowest(ops).Milliseconds()},
		fmt.Sprintf("%d operations of the SDK, %d retries, slowest %s", len(ops), retries, slowest(ops))
}

package stage

import (
	"bytes"
	"context"
	"iter"
	"strconv"
	"time"

	"catena/chain/transport/retry"
)

// Stage is a part of the work on a request.
type Stage uint8

const (
	// Auth is checking the target and the signature.
	Auth Stage = iota
	// Queue is waiting for other requests: for a slot, for memory, for disk space that is being freed, or for the turn of
	// a copy, an upload or a command.
	Queue
	// Body is waiting for the client to send its body.
	Body
	// IndexRead is waiting for queries to tablets. Their results include the bytes of small objects.
	IndexRead
	// IndexWrite is waiting for commands to tablets, which are answered when they are durable on
	// every replica.
	IndexWrite
	// Sync and Hops are parts of IndexWrite: waiting for the disk of the head, and then for the other replicas.
	Sync
	Hops
	// DataRead is waiting for bytes from data chains.
	DataRead
	// DataWrite is waiting for data chains to accept bytes and to make them durable on every replica.
	DataWrite
	// Send is waiting for the client to accept the response.
	Send

	count // must be last
)

var names = [count]string{"auth", "queue", "body", "index_read", "index_write", "sync", "hops", "data_read", "data_write", "send"}

// String returns the name used in headers, metrics and log lines.
func (s Stage) String() string { return names[s] }

// Times has the time that a request has spent in each stage.
type Times [count]time.Duration

// Record adds the time since began to a stage. It does nothing if t is nil.
func (t *Times) Record(s Stage, began time.Time) {
	if t != nil {
		t[s] += time.Since(began)
	}
}

// All returns the stages that took at least a microsecond.
func (t *Times) All() iter.Seq2[Stage, time.Duration] {
	return func(yield func(Stage, time.Duration) bool) {
		for s, d := range t {
			if d >= time.Microsecond && !yield(Stage(s), d) {
				return
			}
		}
	}
}

// AppendHeader appends the value of a Server-Timing header: the stages until now, and their total.
// The unit is a millisecond.
func (t *Times) AppendHeader(b []byte, total time.Duration) []byte {
	for s, d := range t.All() {
		b = appendMetric(b, s.String(), d)
		b = append(b, ", "...)
	}
	return appendMetric(b, "total", total)
}

// appendMetric appends d in milliseconds, without trailing zeros. strconv.AppendFloat is several times slower.
func appendMetric(b []byte, name string, d time.Duration) []byte {
	b = append(b, name...)
	b = append(b, ";dur="...)
	us := d.Microseconds()
	b = strconv.AppendInt(b, us/1000, 10)
	b = append(b, '.', '0'+byte(us/100%10), '0'+byte(us/10%10), '0'+byte(us%10))
	return bytes.TrimSuffix(bytes.TrimRight(b, "0"), []byte("."))
}

type key struct{}

// With returns a context whose request records its stages in t.
func With(ctx context.Context, t *Times) context.Context { return context.WithValue(ctx, key{}, t) }

// Detach returns a context for a goroutine that works in the background of a request. Nothing is
// recorded with it.
func Detach(ctx context.Context) context.Context { return With(ctx, nil) }

// IsDetached reports whether ctx is from Detach.
func IsDetached(ctx context.Context) bool {
	t, ok := ctx.Value(key{}).(*Times)
	return ok && t == nil
}

// Record adds the time since began to a stage of the request that ctx belongs to, if any.
func Record(ctx context.Context, s Stage, began time.Time) { Add(ctx, s, time.Since(began)) }

// Add adds d to a stage of the request that ctx belongs to, if any.
func Add(ctx context.Context, s Stage, d time.Duration) {
	if t, _ := ctx.Value(key{}).(*Times); t != nil {
		t[s] += d
	}
}

// Queued returns how long the request that ctx belongs to has waited for others until now.
func Queued(ctx context.Context) time.Duration {
	if t, _ := ctx.Value(key{}).(*Times); t != nil {
		return t[Queue]
	}
	return 0
}

// Waiter is notified when a request starts and stops waiting.
type Waiter interface {
	BeginWait()
	EndWait()
}

type waiterKey struct{}

// WithWaiter returns a context whose request reports its waits to w.
func WithWaiter(ctx context.Context, w Waiter) context.Context {
	return context.WithValue(ctx, waiterKey{}, w)
}

// BeginWait begins a wait for other requests, and end records it as Queue. Meanwhile an overloaded server may cancel ctx to take
// the request's slot. Handlers must use it for any wait that a client can prolong, or that client could hold all slots.
func BeginWait(ctx context.Context) (end func()) {
	t, _ := ctx.Value(key{}).(*Times)
	w, _ := ctx.Value(waiterKey{}).(Waiter)
	began := time.Now()
	if t == nil || w == nil {
		return func() { t.Record(Queue, began) }
	}
	w.BeginWait()
	return func() {
		w.EndWait()
		t.Record(Queue, began)
	}
}

// Sleep waits for d as BeginWait describes. It returns the error of ctx if that ends during the wait.
func Sleep(ctx context.Context, d time.Duration) error {
	if d <= 0 {
		return nil
	}
	defer BeginWait(ctx)()
	return SleepInSlot(ctx, d)
}

// SleepInSlot is like Sleep, but the request keeps its slot, and the time counts for the current stage.
func SleepInSlot(ctx context.Context, d time.Duration) error {
	retry.Pause(ctx, d)
	return ctx.Err()
}

// Turn waits until a request may do work that keeps a processor busy for milliseconds. A nil Turn never waits.
type Turn func(context.Context) (end func(), err error)

// Do calls f in a turn. f must not wait for anything.
func (t Turn) Do(ctx context.Context, f func() error) error {
	if t != nil {
		end, err := t(ctx)
		if err != nil {
			return err
		}
		defer end()
	}
	return f()
}

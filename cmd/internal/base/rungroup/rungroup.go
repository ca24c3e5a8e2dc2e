package rungroup

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

// ErrForced is returned if a second signal interrupted the stop.
var ErrForced = errors.New("stopped at once by a second signal")

// Part is a part of a process that can be started and stopped.
type Part struct {
	Name string
	// Start returns once the part runs. Its context ends if the start is canceled, and does
	// not limit how long the part runs. Run does not wait for a canceled Start that hangs.
	Start func(ctx context.Context) error
	// Stop finishes the work in progress, and aborts it if ctx ends. It is called once, and
	// only after Start returned nil. Run does not wait for a Stop that hangs. May be nil.
	Stop func(ctx context.Context) error
}

// Group manages the parts of a process.
type Group struct {
	log *slog.Logger

	mu sync.Mutex
	// parts is in the order of Add. Guarded by mu.
	parts []Part
	// failed has the first error passed to Fail.
	failed chan error
	// abandoned is set once Run has stopped waiting for a part.
	abandoned atomic.Bool
}

// NewGroup returns an empty group.
func NewGroup(log *slog.Logger) *Group { return &Group{log: log, failed: make(chan error, 1)} }

// Add appends a part, which starts after the earlier ones and stops before them. The Start of
// another part may call it.
func (g *Group) Add(p Part) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.parts = append(g.parts, p)
}

// Fail makes Run stop all parts and return err. Later errors are ignored. It does not block.
func (g *Group) Fail(err error) {
	select {
	case g.failed <- err:
	default:
	}
}

// LeftRunning reports whether parts may still run although Run has returned: one hangs, or a second signal has ended the stop.
func (g *Group) LeftRunning() bool { return g.abandoned.Load() }

func (g *Group) part(i int) (Part, bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if i >= len(g.parts) {
		return Part{}, false
	}
	return g.parts[i], true
}

// start starts the parts in order and returns the number of started parts.
func (g *Group) start(ctx context.Context) (started int, err error) {
	for {
		p, ok := g.part(started)
		if !ok {
			return started, nil
		}
		if err := ctx.Err(); err != nil {
			return started, context.Cause(ctx)
		}
		begin := time.Now()
		if err := g.call(ctx, p.Start); err != nil {
			return started, fmt.Errorf("start %s: %w", p.Name, err)
		}
		g.log.Debug("part started", "part", p.Name, "took", time.Since(begin))
		started++
	}
}

// stop stops the started parts in reverse order.
func (g *Group) stop(ctx context.Context, started int) error {
	var errs []error
	for i := started - 1; i >= 0; i-- {
		p, _ := g.part(i)
		if p.Stop == nil {
			continue
		}
		begin := time.Now()
		if err := g.call(ctx, p.Stop); err != nil {
			g.log.Warn("part did not stop cleanly", "part", p.Name, "err", err)
			errs = append(errs, fmt.Errorf("stop %s: %w", p.Name, err))
		}
		g.log.Debug("part stopped", "part", p.Name, "took", time.Since(begin))
	}
	return errors.Join(errs...)
}

// patience is how long Run waits for a part that should return because its context has ended.
const patience = 10 * time.Second

// errHangs is the error of a part that does not return.
var errHangs = errors.New("it hangs, and the process does not wait for it")

// call calls the Start or Stop of a part and waits for it until patience after the end of ctx. Calls to a
// broken disk may never return, and the process must end nevertheless.
func (g *Group) call(ctx context.Context, f func(context.Context) error) error {
	done := make(chan error, 1)
	go func() { done <- f(ctx) }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
	}
	select {
	case err := <-done:
		return err
	case <-time.After(patience):
		g.abandoned.Store(true)
		return errHangs
	}
}

// Options configures Run.
type Options struct {
	// Signals receives the signals to stop. The second one stops Run at once.
	Signals <-chan os.Signal
	// Started is called once all parts run. May be nil.
	Started func()
	// NotReady is called once, before anything is stopped. May be nil.
	NotReady func()
	// DrainDelay is the time between NotReady and the first Stop after a signal.
	DrainDelay time.Duration
	// DrainTimeout bounds the time to stop all parts. A part that hangs may take patience longer.
	DrainTimeout time.Duration
}

// Run starts the parts and returns when they have stopped. It returns nil after a clean stop
// due to a signal or the end of ctx.
func (g *Group) Run(ctx context.Context, o Options) error {
	// stopping outlives ctx, whose end must not abort the work in progress. Only a second
	// signal does.
	stopping, abandon := context.WithCancel(context.WithoutCancel(ctx))
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer abandon()
	done := make(chan error, 1)
	first, forced := make(chan struct{}), make(chan struct{})
	go g.watch(ctx, o.Signals, first, forced)
	go func() { done <- g.run(ctx, stopping, first, o) }()
	select {
	case err := <-done:
		return err
	case <-forced:
		g.abandoned.Store(true)
		return ErrForced
	}
}

// errSignal is the cause of a start that was canceled by a signal.
var errSignal = errors.New("stopped by a signal")

// watch closes first at the first signal, and forced at the second.
func (g *Group) watch(ctx context.Context, signals <-chan os.Signal, first, forced chan<- struct{}) {
	n := 0
	for {
		select {
		case s := <-signals:
			if n++; n == 1 {
				g.log.Info("stopping; a second signal stops at once", "signal", s.String())
				close(first)
				continue
			}
			g.log.Warn("stopping at once", "signal", s.String())
			close(forced)
			return
		case <-ctx.Done():
			return
		}
	}
}

// run starts the parts, waits for a reason to stop, and stops them. The first signal also
// cancels a start in progress.
func (g *Group) run(ctx, stopping context.Context, signalled <-chan struct{}, o Options) error {
	startCtx, cancelStart := context.WithCancelCause(ctx)
	defer cancelStart(nil)
	stopWatch := make(chan struct{})
	go func() {
		select {
		case <-signalled:
			cancelStart(errSignal)
		case <-stopWatch:
		}
	}()
	started, err := g.start(startCtx)
	close(stopWatch)
	var drain bool
	if err == nil {
		if o.Started != nil {
			o.Started()
		}
		drain, err = g.wait(ctx, signalled)
	} else if errors.Is(context.Cause(startCtx), errSignal) {
		err = nil // canceled by a signal, which is not a failure
	}
	if o.NotReady != nil {
		o.NotReady()
	}
	if drain && o.DrainDelay > 0 {
		g.pause(ctx, o.DrainDelay)
	}
	stopCtx, cancel := context.WithTimeout(stopping, o.DrainTimeout)
	defer cancel()
	return errors.Join(err, g.stop(stopCtx, started))
}

// wait waits for a reason to stop. drain reports whether DrainDelay applies; err is the error of
// a failed part.
func (g *Group) wait(ctx context.Context, signalled <-chan struct{}) (drain bool, err error) {
	select {
	case <-signalled:
		return true, nil
	case err := <-g.failed:
		g.log.Error("stopping after a failure", "err", err)
		return false, err
	case <-ctx.Done():
		return true, nil
	}
}

// pause waits for the drain delay, or until a part fails.
func (g *Group) pause(ctx context.Context, d time.Duration) {
	g.log.Info("not ready; still accepting requests", "delay", d)
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
	case err := <-g.failed:
		g.log.Error("failure while draining", "err", err)
	case <-ctx.Done():
	}
}

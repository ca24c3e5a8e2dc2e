package logging

import (
	"context"
	"log/slog"
	"sync"
)

// Hold keeps routine records off a terminal until it is known whether a person needs them. Warnings and errors pass at once.
// The first call of Show or Discard ends the hold. Both do nothing on a nil Hold.
type Hold struct {
	mu sync.Mutex
	// held has a function for each record, which writes it. Guarded by mu, like hasEnded.
	held     []func()
	hasEnded bool
}

// NewHold returns a Hold, and a logger that writes to log through it.
func NewHold(log *slog.Logger) (*slog.Logger, *Hold) {
	h := &Hold{}
	return slog.New(holdHandler{log.Handler(), h}), h
}

// Show writes the held records.
func (h *Hold) Show() {
	for _, write := range h.end() {
		write()
	}
}

// Discard drops the held records.
func (h *Hold) Discard() { h.end() }

func (h *Hold) end() (held []func()) {
	if h == nil {
		return nil
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	held, h.held, h.hasEnded = h.held, nil, true
	return held
}

// add reports false if the hold has ended.
func (h *Hold) add(write func()) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.hasEnded {
		h.held = append(h.held, write)
	}
	return !h.hasEnded
}

type holdHandler struct {
	slog.Handler
	hold *Hold
}

func (h holdHandler) Handle(ctx context.Context, r slog.Record) error {
	r = r.Clone()
	if r.Level >= slog.LevelWarn {
		return h.Handler.Handle(ctx, r)
	}
	isHeld := h.hold.add(func() { _ = h.Handler.Handle(ctx, r) }) // slog ignores this error too
	if isHeld {
		return nil
	}
	return h.Handler.Handle(ctx, r)
}

func (h holdHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return holdHandler{h.Handler.WithAttrs(attrs), h.hold}
}

func (h holdHandler) WithGroup(name string) slog.Handler {
	return holdHandler{h.Handler.WithGroup(name), h.hold}
}

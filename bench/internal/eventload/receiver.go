package main

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"
	"sync"
	"time"

	"github.com/valyala/fasthttp"
)

const (
	// keyPrefix lets the receiver find the key in a message without the cost of parsing it.
	keyPrefix = "event-"
	keyDigits = 16
	// stalledAfter is how long the receiver waits for another event.
	stalledAfter = time.Minute
)

// receiver is the webhook. It names the keys, so that it can match each event with its write.
type receiver struct {
	address string
	server  *fasthttp.Server

	mu sync.Mutex
	// pending has the start of each write whose event has not arrived.
	pending map[uint64]time.Time
	seen    arrivals
}

// arrivals describes the first arrival of some events.
type arrivals struct {
	first, last time.Time
	delays      []time.Duration
}

func newReceiver(address string) *receiver {
	return &receiver{address: address, pending: map[uint64]time.Time{}}
}

func (r *receiver) start() error {
	listener, err := net.Listen("tcp", r.address)
	if err != nil {
		return err
	}
	server := &fasthttp.Server{Handler: r.handle}
	r.server = server
	go func() { _ = server.Serve(listener) }() // await reports a webhook that has ended
	return nil
}

// stop ends the webhook. If that fails, the next start does too.
func (r *receiver) stop() { _ = r.server.Shutdown() }

// newKey returns a random key for a write that starts now.
func (r *receiver) newKey(hasEvent bool) string {
	id := rand.Uint64()
	if hasEvent {
		r.mu.Lock()
		r.pending[id] = time.Now()
		r.mu.Unlock()
	}
	return fmt.Sprintf("%s%0*x", keyPrefix, keyDigits, id)
}

func (r *receiver) handle(req *fasthttp.RequestCtx) {
	id, err := readKey(req.PostBody())
	if err != nil {
		req.Error(err.Error(), fasthttp.StatusBadRequest)
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	began, isPending := r.pending[id]
	if !isPending {
		return
	}
	delete(r.pending, id)
	r.seen.last = time.Now()
	if r.seen.first.IsZero() {
		r.seen.first = r.seen.last
	}
	r.seen.delays = append(r.seen.delays, r.seen.last.Sub(began))
}

// readKey returns the number in the key of a message.
func readKey(body []byte) (uint64, error) {
	_, rest, _ := bytes.Cut(body, []byte("/"+keyPrefix))
	if len(rest) < keyDigits {
		return 0, errors.New("the message has no key of this run")
	}
	return strconv.ParseUint(string(rest[:keyDigits]), 16, 64)
}

// await waits for all pending events, and returns the arrivals since its last call.
func (r *receiver) await() (arrivals, error) {
	for previous, movedAt := 0, time.Now(); ; time.Sleep(10 * time.Millisecond) {
		r.mu.Lock()
		left, seen := len(r.pending), r.seen
		if left == 0 {
			r.seen = arrivals{}
		}
		r.mu.Unlock()
		switch {
		case left == 0:
			return seen, nil
		case left != previous:
			previous, movedAt = left, time.Now()
		case time.Since(movedAt) > stalledAfter:
			return arrivals{}, fmt.Errorf("%d events have not arrived", left)
		}
	}
}

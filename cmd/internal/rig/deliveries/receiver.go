package deliveries

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"sync"
	"time"

	"catena/cmd/internal/events/message"
)

// maxDelay is the longest time that a slow message takes to arrive.
const maxDelay = 300 * time.Millisecond

// The errors of Receiver.Receive.
var (
	ErrAway   = errors.New("deliveries: the receiver is away")
	errFailed = errors.New("deliveries: the receiver has failed")
)

// Receiver is an unreliable target. It delays some messages, fails before it has recorded some, and after it has recorded others.
type Receiver struct {
	mu     sync.Mutex
	rng    *rand.Rand
	isAway bool
	// isReliable turns the random faults off.
	isReliable bool
	arrivals   map[Path][]Event
}

func newReceiver(seed uint64) *Receiver {
	return &Receiver{rng: rand.New(rand.NewPCG(seed, 0)), arrivals: map[Path][]Event{}}
}

// SetAway sets whether the receiver takes no message at all.
func (r *Receiver) SetAway(isAway bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.isAway = isAway
}

// Repair ends all faults.
func (r *Receiver) Repair() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.isAway, r.isReliable = false, true
}

// Arrivals returns the events so far, as in Run. They are read-only.
func (r *Receiver) Arrivals() map[Path][]Event {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.arrivals)
}

// fate is what happens to a message.
type fate struct {
	delay     time.Duration
	isArrival bool
	result    error
}

func (r *Receiver) nextFate() fate {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch n := r.rng.IntN(100); {
	case r.isAway:
		return fate{result: ErrAway}
	case r.isReliable || n < 75:
		return fate{isArrival: true}
	case n < 85:
		return fate{isArrival: true, delay: time.Duration(r.rng.Int64N(int64(maxDelay)))}
	case n < 90:
		return fate{isArrival: true, result: errFailed}
	}
	return fate{result: errFailed}
}

// Receive takes a message in Amazon's form. Nil confirms it. A slow message is lost if ctx ends first.
func (r *Receiver) Receive(ctx context.Context, body []byte) error {
	f := r.nextFate()
	select {
	case <-time.After(f.delay):
	case <-ctx.Done():
		return ctx.Err()
	}
	if !f.isArrival {
		return f.result
	}
	return errors.Join(r.record(body), f.result)
}

// record adds the events of a message. A test message has none. The keys of a Load need no escapes.
func (r *Receiver) record(body []byte) error {
	var doc struct {
		Records []struct {
			EventName string
			S3        struct {
				Bucket struct{ Name string }
				Object struct{ Key, ETag, VersionID, Sequencer string }
			}
		}
	}
	if err := json.Unmarshal(body, &doc); err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, record := range doc.Records {
		o := record.S3.Object
		p := Path{Bucket: record.S3.Bucket.Name, Key: o.Key}
		e := Event{Name: message.Name("s3:" + record.EventName), Version: o.VersionID, ETag: o.ETag, Sequencer: o.Sequencer}
		r.arrivals[p] = append(r.arrivals[p], e)
	}
	return nil
}

// ServeHTTP makes the receiver a webhook. While it is away, it closes each connection without a response.
func (r *Receiver) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	body, err := io.ReadAll(req.Body)
	if err == nil {
		err = r.Receive(req.Context(), body)
	}
	if errors.Is(err, ErrAway) {
		panic(http.ErrAbortHandler)
	}
	if err != nil {
		w.WriteHeader(http.StatusInternalServerError)
	}
}

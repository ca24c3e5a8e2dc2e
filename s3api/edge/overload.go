package edge

import (
	"log/slog"
	"slices"
	"sync"
	"time"
)

// Overload is a kind of refusal or disconnection that keeps the server available for others.
type Overload uint8

const (
	// AcceptFailed counts failed accept calls. Usually the process has no free file descriptor.
	// The client remains in the kernel's queue.
	AcceptFailed Overload = iota
	// ConnRefused counts new connections that were closed because no other one could be evicted.
	ConnRefused
	// ConnEvicted counts connections without a running request that were closed because there were
	// too many.
	ConnEvicted
	// RequestRefused counts requests that got 503 SlowDown for other reasons than UploadRefused, SpaceAwaited and
	// QuotaBusy. Usually no slot became free.
	RequestRefused
	// SlowRequestEnded counts requests that were ended because their client was slow, or because
	// they were queued, while others needed a slot or memory.
	SlowRequestEnded
	// RequestPreempted counts requests that were ended because their network or key had the most slots while others
	// needed one, or because their uploads held the most space on a full disk.
	RequestPreempted
	// HandshakeAbandoned counts TLS connections whose handshake or later input waited for that of other clients, until it
	// had waited too long or the client disconnected.
	HandshakeAbandoned
	// UploadRefused counts uploads that got 503 SlowDown because too many others were waiting for the disks.
	UploadRefused
	// SpaceAwaited counts writes that got 503 SlowDown because a disk was full, but was about to have space.
	SpaceAwaited
	// QuotaBusy counts writes that got 503 SlowDown because other writes, or recently deleted data, were using a quota.
	QuotaBusy

	overloadKinds // must be last
)

var overloadNames = [overloadKinds]string{
	"accept_failed", "connection_refused", "connection_evicted", "request_refused", "slow_request_ended",
	"request_preempted", "handshake_abandoned", "upload_refused", "space_awaited", "quota_busy",
}

// String returns the name used in metrics and log lines.
func (o Overload) String() string { return overloadNames[o] }

// Overloads returns all kinds, so that metrics can be initialized for each of them.
func Overloads() []Overload {
	kinds := make([]Overload, overloadKinds)
	for i := range kinds {
		kinds[i] = Overload(i)
	}
	return kinds
}

// overloadLogInterval is the time between two log lines about overload.
const overloadLogInterval = time.Second

// overloadLog reports each event to the observer at once, and logs the counts once per interval.
type overloadLog struct {
	logger   *slog.Logger
	observer Observer

	mu      sync.Mutex
	counts  [overloadKinds]int
	err     error       // from the last failed accept
	holders []slog.Attr // the networks that had the most of a budget when a request timed out
	pending bool        // a flush is scheduled
}

// note records an event. err is optional.
func (l *overloadLog) note(o Overload, err error) {
	l.observer.Overloaded(o)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.counts[o]++
	if err != nil {
		l.err = err
	}
	if !l.pending {
		l.pending = true
		time.AfterFunc(overloadLogInterval, l.flush)
	}
}

// noteHolders records which networks have the most of a budget. It calls find once per name and log line.
func (l *overloadLog) noteHolders(name string, find func() []any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !slices.ContainsFunc(l.holders, func(a slog.Attr) bool { return a.Key == name }) {
		l.holders = append(l.holders, slog.Group(name, find()...))
	}
}

// flush logs the events since the last line.
func (l *overloadLog) flush() {
	l.mu.Lock()
	counts, err, holders := l.counts, l.err, l.holders
	l.counts, l.err, l.holders, l.pending = [overloadKinds]int{}, nil, nil, false
	l.mu.Unlock()
	var attrs []any
	for o, n := range counts {
		if n > 0 {
			attrs = append(attrs, slog.Int(Overload(o).String(), n))
		}
	}
	if len(attrs) == 0 {
		return
	}
	if err != nil {
		attrs = append(attrs, slog.Any("err", err))
	}
	for _, h := range holders {
		attrs = append(attrs, h)
	}
	l.logger.Warn("S3 overload: clients were refused or disconnected", attrs...)
}

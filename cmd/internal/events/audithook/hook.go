package audithook

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"catena/cmd/internal/events/sink"
)

const (
	// maxWaiting bounds the bytes of the records that a Hook holds, including those that it is sending.
	maxWaiting = 64 << 20
	// stopTime is how long a receiver may delay a stop.
	stopTime = 5 * time.Second
)

// MarkKind tells what a Mark means.
type MarkKind string

// The kinds of marks.
const (
	Start MarkKind = "Start"
	Gap   MarkKind = "Gap"
	Stop  MarkKind = "Stop"
)

// Mark is an extra record that tells the receiver of a start, a stop, or lost records.
type Mark struct {
	Kind MarkKind `json:"-"`
	// Started is when the Hook was created. It identifies this run of the process.
	Started time.Time `json:"started"`
	// Lost counts from the start, so that a repeated mark does not count twice. LastLoss is when the last of them was given up.
	Lost     int64     `json:"lost"`
	LastLoss time.Time `json:"last_loss,omitzero"`
}

// Config configures a Hook. All fields are required.
type Config struct {
	Sink sink.Sink
	// Batch is the most records in a message, and Connections the most messages at once.
	Batch, Connections int
	// Timeout bounds the delivery of one message.
	Timeout time.Duration
	// Header returns the headers of a message with that many records.
	Header func(records int) map[string]string
	// EncodeMark returns the record of a mark.
	EncodeMark func(Mark) []byte
	Logger     *slog.Logger
}

// Report is the state of a Hook.
type Report struct {
	// Waiting counts the records that are neither confirmed nor lost.
	Waiting, Lost int64
	LastLoss      time.Time
	// Err is why the receiver has confirmed nothing in the last attempt.
	Err error
}

// Hook delivers to one receiver. It is safe for concurrent use.
type Hook struct {
	cfg     Config
	started time.Time
	// added wakes the goroutine that sends, which closes done at its end.
	added, done chan struct{}
	// stopping ends when Close begins. cancel ends the sends in progress.
	stopping          context.Context
	beginStop, cancel context.CancelFunc

	mu     sync.Mutex
	report Report
	// queue omits the records that are being sent, but size includes their bytes.
	queue []record
	size  int
	// lostReported is the part of report.Lost that the receiver has confirmed in a Gap.
	lostReported int64
	// isAnnounced is set once the receiver has answered the Start.
	isAnnounced, isClosed bool
}

type record struct {
	line []byte
	// mustGoAlone is set if the receiver has refused a batch with this record. Only a record that is refused by itself is given up.
	mustGoAlone bool
}

// New returns a Hook, which collects records until Start is called.
func New(cfg Config) *Hook {
	h := &Hook{cfg: cfg, started: time.Now().UTC(), added: make(chan struct{}, 1), done: make(chan struct{})}
	h.stopping, h.beginStop = context.WithCancel(context.Background())
	return h
}

// Start begins the delivery.
func (h *Hook) Start() {
	ctx, cancel := context.WithCancel(context.Background())
	h.cancel = cancel
	go h.run(ctx)
}

// Add queues a record, which is a line that must not change afterwards. It never waits for the receiver.
func (h *Hook) Add(line []byte) {
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case h.isClosed:
		h.countLost("the gateway has stopped")
	case h.size+cap(line) > maxWaiting:
		h.countLost("too many records wait for the receiver")
	default:
		h.queue = append(h.queue, record{line: line})
		h.size += cap(line)
		h.report.Waiting++
	}
	select {
	case h.added <- struct{}{}:
	default:
	}
}

// countLost counts a record as lost, and logs the first of a series. The caller must hold h.mu.
func (h *Hook) countLost(reason string) {
	if time.Since(h.report.LastLoss) > time.Minute {
		h.cfg.Logger.Error("audit webhook loses records", "reason", reason)
	}
	h.report.Lost++
	h.report.LastLoss = time.Now().UTC()
}

// Report returns the present state.
func (h *Hook) Report() Report {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.report
}

// Close delivers the records that wait, until an attempt fails or stopTime has passed. It returns an error if records are lost and no
// Gap has told the receiver. It must be called once, after Start.
func (h *Hook) Close(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, stopTime)
	defer cancel()
	defer context.AfterFunc(ctx, h.cancel)()
	h.mu.Lock()
	h.isClosed = true
	h.mu.Unlock()
	h.beginStop()
	<-h.done
	h.cancel()
	_ = h.cfg.Sink.Close() // it only has idle connections

	h.mu.Lock()
	defer h.mu.Unlock()
	h.report.Lost += h.report.Waiting
	h.report.Waiting, h.queue, h.size = 0, nil, 0
	if h.report.Lost > h.lostReported {
		return fmt.Errorf("up to %d records are lost since the start, and the receiver was told of %d", h.report.Lost, h.lostReported)
	}
	return nil
}

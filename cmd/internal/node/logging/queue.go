package logging

import (
	"bytes"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"catena/cmd/internal/node/config"
)

const (
	// maxLogQueue is the number of bytes beyond which a Queue drops lines.
	maxLogQueue = 1 << 20
	// flushTime is how long the end of the process waits for the reader of standard error.
	flushTime = 2 * time.Second
)

// Queue keeps log lines in memory until they are written. The reader of standard error may stop reading, and
// a goroutine of the server that waits for it could hold a lock, or delay a failover.
type Queue struct {
	w io.Writer
	// report logs the number of dropped lines to w.
	report func(lines int)
	// lost is the number of lines that were dropped or could not be written.
	lost atomic.Int64

	mu sync.Mutex
	// waiting has the lines that are to be written next. Guarded by mu.
	waiting []byte
	// dropped is the number of lines that were dropped after those in waiting. Guarded by mu.
	dropped int

	// wake has a capacity of 1. It is full if waiting may have lines.
	wake          chan struct{}
	closing, done chan struct{}
}

func NewQueue(w io.Writer, report func(lines int)) *Queue {
	q := &Queue{w: w, report: report, wake: make(chan struct{}, 1), closing: make(chan struct{}), done: make(chan struct{})}
	go q.run()
	return q
}

// NewQueued returns a logger that never blocks. The caller must close the queue.
func NewQueued(w io.Writer, isTerminal bool, c config.Config) (*slog.Logger, *Queue, error) {
	direct, err := newLogger(w, isTerminal, c)
	if err != nil {
		return nil, nil, err
	}
	q := NewQueue(w, func(lines int) {
		direct.Warn("dropped log lines because standard error was not read in time", "lines", lines)
	})
	log, err := newLogger(q, isTerminal, c)
	return log, q, err
}

// Write implements io.Writer. It expects whole lines, and never blocks or fails.
func (q *Queue) Write(line []byte) (int, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.waiting) >= maxLogQueue { // until waiting is written, so that all dropped lines are in one place
		q.dropped++
		q.lost.Add(1)
		return len(line), nil
	}
	q.waiting = append(q.waiting, line...)
	select {
	case q.wake <- struct{}{}:
	default:
	}
	return len(line), nil
}

func (q *Queue) run() {
	defer close(q.done)
	for {
		select {
		case <-q.wake:
			q.writeWaiting()
		case <-q.closing:
			q.writeWaiting()
			return
		}
	}
}

func (q *Queue) writeWaiting() {
	q.mu.Lock()
	lines, dropped := q.waiting, q.dropped
	q.waiting, q.dropped = nil, 0
	q.mu.Unlock()
	if n, err := q.w.Write(lines); err != nil {
		q.lost.Add(int64(bytes.Count(lines[n:], []byte("\n"))))
	}
	if dropped > 0 {
		q.report(dropped)
	}
}

// Close writes the waiting lines, but gives up after flushTime. Later lines are not written.
func (q *Queue) Close() {
	close(q.closing)
	select {
	case <-q.done:
	case <-time.After(flushTime):
	}
}

// Register adds the number of lost lines to the metrics.
func (q *Queue) Register(reg prometheus.Registerer) {
	reg.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{
		Name: "catena_node_log_lines_dropped_total", Help: "Log lines that are missing because standard error was not read in time, or failed.",
	}, func() float64 { return float64(q.lost.Load()) }))
}

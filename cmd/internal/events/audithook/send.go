package audithook

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"slices"
	"sync"
	"time"

	"catena/chain/transport/retry"
	"catena/cmd/internal/events/sink"
)

// This file is the goroutine of a Hook that sends. In each attempt it sends the marks that are due and some batches of records, all at
// once, and waits for their results.

const (
	// maxBody bounds a message with several records. It is the default limit of nginx.
	maxBody = 1 << 20
	// firstPause and maxPause bound the backoff after an attempt in which the receiver has confirmed nothing.
	firstPause = 100 * time.Millisecond
	maxPause   = 3 * time.Second
)

var errTimeout = errors.New("the webhook has not answered in time")

// message has either records or a mark.
type message struct {
	records []record
	mark    Mark
	err     error
}

// run sends until Close is called, and then for as long as the receiver confirms.
func (h *Hook) run(ctx context.Context) {
	defer close(h.done)
	var pause time.Duration
	for ctx.Err() == nil {
		messages, isClosed := h.take()
		if len(messages) == 0 && isClosed {
			h.sendStop(ctx)
			return
		}
		if len(messages) == 0 {
			select {
			case <-h.added:
			case <-h.stopping.Done():
			}
			continue
		}
		var sends sync.WaitGroup
		for _, m := range messages {
			sends.Go(func() { m.err = h.send(ctx, m) })
		}
		sends.Wait()
		hasProgress := h.applyResults(messages)
		switch {
		case hasProgress:
			pause = 0
		case isClosed:
			return
		default:
			pause = retry.Backoff(pause, firstPause, maxPause)
			retry.Pause(h.stopping, pause)
		}
	}
}

// take returns the messages of the next attempt, and removes their records from the queue.
func (h *Hook) take() (messages []*message, isClosed bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.isAnnounced {
		messages = append(messages, &message{mark: Mark{Kind: Start, Started: h.started}})
	}
	if h.report.Lost > h.lostReported {
		messages = append(messages, &message{mark: h.newMark(Gap, h.report)})
	}
	for i := 0; i < h.cfg.Connections && len(h.queue) > 0; i++ {
		n := h.batchLen()
		messages = append(messages, &message{records: slices.Clone(h.queue[:n])})
		clear(h.queue[:n]) // the array outlives them
		h.queue = h.queue[n:]
	}
	return messages, h.isClosed
}

func (h *Hook) newMark(kind MarkKind, r Report) Mark {
	return Mark{Kind: kind, Started: h.started, Lost: r.Lost, LastLoss: r.LastLoss}
}

// batchLen returns how many records at the front of the queue go into one message. The caller must hold h.mu.
func (h *Hook) batchLen() int {
	size := 0
	for n, r := range h.queue {
		size += len(r.line)
		if n > 0 && (n == h.cfg.Batch || size > maxBody || r.mustGoAlone || h.queue[0].mustGoAlone) {
			return n
		}
	}
	return len(h.queue)
}

func (h *Hook) send(ctx context.Context, m *message) error {
	ctx, cancel := context.WithTimeoutCause(ctx, h.cfg.Timeout, errTimeout)
	defer cancel()
	var body []byte
	if m.records == nil {
		body = h.cfg.EncodeMark(m.mark)
	}
	for _, r := range m.records {
		body = append(body, r.line...)
	}
	id := sha256.Sum256(body)
	return h.cfg.Sink.Send(ctx, []sink.Message{{ID: hex.EncodeToString(id[:16]), Body: body, Header: h.cfg.Header(max(len(m.records), 1))}})[0]
}

func (h *Hook) sendStop(ctx context.Context) {
	err := h.send(ctx, &message{mark: h.newMark(Stop, h.Report())})
	if err != nil {
		h.cfg.Logger.Warn("cannot tell the audit webhook of the stop", "err", err)
	}
}

// applyResults applies the results of an attempt, and reports whether the receiver has confirmed any message.
func (h *Hook) applyResults(messages []*message) (hasProgress bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	var failure error
	for _, m := range messages {
		hasProgress = hasProgress || m.err == nil
		if m.records != nil || !sink.IsRefused(m.err) { // a strict receiver may accept all but the marks
			failure = cmp.Or(failure, m.err)
		}
		switch m.mark.Kind {
		case Start:
			h.isAnnounced = m.err == nil || sink.IsRefused(m.err)
		case Gap:
			if m.err == nil {
				h.lostReported = m.mark.Lost
			}
		default:
			h.applyToRecords(m)
		}
	}
	switch {
	case hasProgress && h.report.Err != nil:
		h.cfg.Logger.Info("audit webhook works again", "waiting", h.report.Waiting, "lost", h.report.Lost)
		h.report.Err = nil
	case hasProgress, failure == nil:
	case h.report.Err == nil:
		h.cfg.Logger.Error("cannot deliver to the audit webhook", "err", failure)
		h.report.Err = failure
	default:
		h.report.Err = failure
	}
	return hasProgress
}

// applyToRecords releases the records of a message, or queues them again. They go to the back, so that a record on which the receiver
// always fails cannot block the others. The caller must hold h.mu.
func (h *Hook) applyToRecords(m *message) {
	isRefused := sink.IsRefused(m.err)
	for _, r := range m.records {
		switch {
		case m.err == nil:
		case isRefused && len(m.records) == 1:
			h.countLost(m.err.Error())
		default:
			r.mustGoAlone = r.mustGoAlone || isRefused
			h.queue = append(h.queue, r)
			continue
		}
		h.size -= cap(r.line)
		h.report.Waiting--
	}
}

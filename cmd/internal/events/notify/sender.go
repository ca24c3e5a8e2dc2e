package notify

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"catena/chain/tablet"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/events/pump"
	"catena/cmd/internal/events/rules"
	"catena/cmd/internal/events/sink"
	"catena/cmd/internal/events/target"
)

const (
	// A broker gets batches, of which a few are in flight. A webhook gets one message on each of its connections.
	brokerBatch    = 256
	brokerParallel = 4
	brokerTimeout  = 30 * time.Second

	maxReason = 300
)

var errClosed = errors.New("the target has changed, or the gateway is stopping")

// sender delivers the events of all buckets to one target. It turns the pump's change rows into messages, and passes them to the
// target's sink, which it opens on first use. A change of the target's options closes the sender, and creates another.
type sender struct {
	definition
	s      *Service
	health *health
	route  pump.Route
	// inFlight has a token for each batch that is being sent, from all buckets and tablets. A batch's timeout begins once it has its
	// token.
	inFlight chan struct{}
	// retriesInFlight limits retries to half of inFlight, because a retry may hang until its timeout again and again.
	retriesInFlight chan struct{}
	timeout         time.Duration
	// reads has the events of reads, which have no change rows and are tried only once.
	reads chan sink.Message
	ctx   context.Context
	close context.CancelFunc

	mu   sync.Mutex
	sink sink.Sink
}

func (s *Service) newSender(d definition, h *health) *sender {
	snd := &sender{definition: d, s: s, health: h, timeout: brokerTimeout, reads: make(chan sink.Message, maxQueuedReads)}
	snd.route = pump.Route{Handle: snd.deliver, BatchSize: brokerBatch, Parallel: brokerParallel}
	if d.Kind == target.Webhook {
		snd.route.BatchSize, snd.route.Parallel, snd.timeout = 1, max(1, int(d.Number("connections"))), d.Duration("timeout")
	}
	snd.inFlight = make(chan struct{}, snd.route.Parallel)
	snd.retriesInFlight = make(chan struct{}, max(1, snd.route.Parallel/2))
	snd.ctx, snd.close = context.WithCancel(s.ctx)
	if snd.ctx.Err() == nil && snd.canSend() {
		s.workers.Go(snd.run)
	}
	return snd
}

// canSend reports whether this service sends to the target. It does not for a queue, whose consumers fetch their events, or for a
// target whose record is unusable.
func (snd *sender) canSend() bool { return snd.Kind != target.Queue && snd.problem == "" }

// run sends the events of reads until the sender is closed, and then closes its sink.
func (snd *sender) run() {
	var running sync.WaitGroup
	for range max(1, snd.route.Parallel/2) { // the other half stays free for the events of writes
		running.Go(snd.sendReads)
	}
	running.Wait()
	snd.mu.Lock()
	opened := snd.sink
	snd.mu.Unlock()
	if opened != nil {
		_ = opened.Close() // unconfirmed messages keep their rows
	}
}

func (snd *sender) openSink() (sink.Sink, error) {
	snd.mu.Lock()
	defer snd.mu.Unlock()
	if snd.ctx.Err() != nil {
		return nil, errClosed
	}
	if snd.sink == nil {
		opened, err := snd.s.open(snd.Target)
		if err != nil {
			return nil, err
		}
		snd.sink = opened
	}
	return snd.sink, nil
}

func (s *Service) open(t target.Target) (sink.Sink, error) {
	opener := s.cfg.Openers[t.Kind]
	if opener == nil {
		return nil, fmt.Errorf("this server cannot send to targets of the kind %s", t.Kind)
	}
	t.GatewayCAs = s.cfg.CAs
	return opener(t)
}

// send returns a result for each message, or an error if it has not tried them.
func (snd *sender) send(ctx context.Context, batch []sink.Message) ([]error, error) {
	select {
	case snd.inFlight <- struct{}{}:
		defer func() { <-snd.inFlight }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	opened, err := snd.openSink()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, snd.timeout)
	defer cancel()
	defer context.AfterFunc(snd.ctx, cancel)()
	results := opened.Send(ctx, batch)
	if len(results) != len(batch) {
		return nil, fmt.Errorf("got %d results for %d messages", len(results), len(batch))
	}
	return results, nil
}

// route implements pump.Config.Route. It checks again that the bucket's account may send to the target, because an operator may have
// withdrawn that right while the rule was being stored.
func (s *Service) route(f *tablet.Feed) (pump.Route, bool) {
	snd := s.senders.peek()[target.ID(f.Subscriber.Name)]
	if f.Subscriber.IsReplica || snd == nil || !snd.canSend() || !s.maySend(f.Owner, snd.Target) {
		return pump.Route{}, false
	}
	return snd.route, true
}

// Message returns the message of a change.
func (s *Service) Message(form target.Form, f *tablet.Feed, c *tablet.Change) sink.Message {
	e := rules.EventOf(f, c)
	site := s.siteIn(form)
	return site.Encode(form, &e)
}

// deliver implements pump.Handler. The pump logs and stores the errors that it gets, so they never are a sink's own, which may contain
// secrets.
func (snd *sender) deliver(ctx context.Context, f *tablet.Feed, changes []tablet.Change) []error {
	batch := make([]sink.Message, len(changes))
	for i := range changes {
		batch[i] = snd.s.Message(snd.Form, f, &changes[i])
	}
	if len(batch) == 1 && snd.health.hasFailed(batch[0].ID) { // the pump retries one key at a time
		select {
		case snd.retriesInFlight <- struct{}{}:
			defer func() { <-snd.retriesInFlight }()
		case <-ctx.Done():
			return []error{errClosed}
		}
		// An operator may have skipped the event since the pump read it.
		if snd.s.hasLeftBacklog(ctx, f, changes[0].ChangeID) {
			snd.health.forget(batch[0].ID)
			return []error{pump.SetAside(errSkipped)} // unlike a success, this keeps a row that is set aside
		}
	}
	successes := snd.health.successes.Load()
	results, err := snd.send(ctx, batch)
	if err != nil {
		results = sink.FailAll(len(batch), unreachable{err})
	}
	isInterrupted := ctx.Err() != nil || snd.ctx.Err() != nil
	for i, err := range results {
		switch {
		case err == nil:
			if snd.health.succeed(batch[i].ID) {
				snd.s.log.Info("target accepts events again", "target", snd.ID())
			}
		case isInterrupted:
			results[i] = errClosed
		default:
			results[i] = snd.fail(attempt{id: batch[i].ID, bucket: f.BucketName, key: changes[i].Key, successes: successes}, err)
		}
	}
	return results
}

// fail records a failure, and returns the result for the pump.
func (snd *sender) fail(a attempt, cause error) error {
	err := errors.New(describe(snd.Target, cause))
	next, shouldLog := snd.health.fail(a, classify(cause), err.Error(), time.Now())
	switch {
	case shouldLog && next == setAside:
		snd.s.log.Warn("target refuses a message, which is set aside", "target", snd.ID(), "bucket", a.bucket, "key", a.key, "err", err)
	case shouldLog:
		snd.s.log.Warn("cannot deliver events; they wait and are retried", "target", snd.ID(), "bucket", a.bucket, "key", a.key, "err", err)
	}
	switch next {
	case setAside:
		return pump.SetAside(err)
	case pauseTarget:
		return pump.Unavailable(err)
	}
	return err
}

// describe returns the text of a sink's error as one short line without secrets.
func describe(t target.Target, err error) string {
	text := t.Scrub(err.Error())
	if errors.Is(err, context.DeadlineExceeded) {
		text = "no answer in time: " + text
	}
	return fmt.Sprintf("%.*s", maxReason, phrase.Printable(text, ""))
}

// CountDelivered adds to the count of a queue, whose messages are not sent by this service.
func (s *Service) CountDelivered(id target.ID, n int) {
	if snd := s.senders.peek()[id]; snd != nil {
		snd.health.delivered.Add(uint64(n))
	}
}

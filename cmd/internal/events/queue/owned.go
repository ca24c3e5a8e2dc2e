package queue

import (
	"context"
	"errors"
	"fmt"
	"time"

	"catena/chain"
	"catena/chain/tablet"
	"catena/chain/transport/retry"
	"catena/cmd/internal/events/pump"
	"catena/s3api/iam"
)

// This file is the side of the gateway that owns a queue. For each queue that consumers use, it runs a pump that reads the queue's
// change rows from all tablets into an inbox. It answers the requests of all gateways from that inbox.

const (
	// minWait is how long even a short poll waits, so that it finds the event of a write that has just been acknowledged.
	// startWait is the same for a pump that has just started.
	minWait   = 100 * time.Millisecond
	startWait = time.Second
	// A gateway that no longer owns a queue drops its inbox after handoverTime without requests. That is longer than any request waits.
	// The owner drops it after idleTime, unless messages were received and not deleted.
	handoverTime = 5 * time.Second
	idleTime     = 5 * time.Minute
	// minParallel is how many messages each bucket may have from each tablet, even if the inbox is full. So a busy bucket blocks no
	// other.
	minParallel = 4
)

var errClosed = errors.New("queue: the gateway is stopping")

// ownedQueue is the state of a queue at the gateway that owns it.
type ownedQueue struct {
	id    queueID
	inbox *inbox
	began time.Time
	// lastRequest is guarded by Service.mu.
	lastRequest time.Time
}

// serveAsOwner executes a request. An error means that another gateway should take over the queue.
func (s *Service) serveAsOwner(ctx context.Context, req ownerRequest) (rep ownerReply, err error) {
	if s.ctx.Err() != nil {
		return ownerReply{}, errClosed
	}
	ctx, cancel := context.WithTimeout(ctx, req.Wait+storeTimeout)
	defer cancel()
	stop := context.AfterFunc(s.ctx, cancel)
	defer stop()

	switch req.Verb {
	case "":
	case verbReceive:
		rep.Deliveries, err = s.deliver(ctx, req)
	case verbDelete:
		err = s.remove(ctx, req)
	case verbHide:
		rep.Refusals = s.hide(req)
	case verbCount:
		rep.Visible, rep.Hidden, err = s.count(ctx, req.Queue)
	default:
		err = fmt.Errorf("queue: unknown request %q", req.Verb)
	}
	switch {
	case s.ctx.Err() != nil:
		return ownerReply{}, errClosed
	case err != nil:
		return ownerReply{Failure: err.Error()}, nil
	}
	return rep, nil
}

// deliver executes a receive.
func (s *Service) deliver(ctx context.Context, req ownerRequest) (deliveries []delivery, err error) {
	t, err := s.cfg.Targets.Lookup(ctx, targetID(req.Queue.Name))
	if err != nil {
		return nil, err
	}
	q := s.own(req.Queue)
	q.inbox.setMaxReceives(int(t.Number("max_receives")))
	ctx, cancel := context.WithTimeout(ctx, max(req.Wait, minWait, startWait-time.Since(q.began)))
	defer cancel()
	for _, m := range q.inbox.receive(ctx, req.Limit, req.Visibility) {
		deliveries = append(deliveries, delivery{
			Receipt: m.receipt(m.delivery), Body: string(s.cfg.Targets.Message(t.Form, m.feed, m.change).Body),
			Sent: m.change.Time, FirstReceived: m.firstReceived.UnixMilli(), Receives: m.receives,
		})
	}
	return deliveries, nil
}

// remove deletes messages. It removes their rows from the tablets itself, although the pump will repeat that. The consumer must not get
// its answer before they are gone, and after a failover the inbox may not hold them.
func (s *Service) remove(ctx context.Context, req ownerRequest) error {
	edits := map[tablet.FeedID][]tablet.Edit{}
	for _, it := range req.Items {
		r := it.Receipt
		edits[r.Feed] = append(edits[r.Feed], tablet.Edit{ChangeID: r.Change, Verb: tablet.EditRemove})
	}
	for feed, list := range edits {
		if err := s.cfg.Store.EditChanges(ctx, feed, list); err != nil {
			return err
		}
	}
	q, delivered := s.own(req.Queue), 0
	for _, it := range req.Items {
		if q.inbox.deleted(it.Receipt) {
			delivered++
		}
	}
	s.cfg.Targets.CountDelivered(targetID(req.Queue.Name), delivered)
	return nil
}

func (s *Service) hide(req ownerRequest) map[int]refusal {
	q, refusals := s.own(req.Queue), map[int]refusal{}
	for i, it := range req.Items {
		if r := q.inbox.hide(it); r != "" {
			refusals[i] = r
		}
	}
	return refusals
}

// count returns the numbers of visible and hidden messages. A message that waits for an earlier one of its key counts as visible.
func (s *Service) count(ctx context.Context, id queueID) (visible, hidden int64, err error) {
	backlogs, err := s.cfg.Store.Backlogs(ctx, "")
	if err != nil {
		return 0, 0, err
	}
	var rows int64
	for i := range backlogs {
		if id.has(&backlogs[i].Feed) {
			rows += backlogs[i].Rows
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if q := s.owned[id]; q != nil {
		hidden = min(int64(q.inbox.countHidden()), rows)
	}
	return rows - hidden, hidden, nil
}

// has reports whether a bucket's subscriber sends to this queue. One that another account has left under the same name does not.
func (id queueID) has(f *tablet.Feed) bool {
	return !f.Subscriber.IsReplica && f.Subscriber.Name == string(targetID(id.Name)) && iam.AccountID(f.Owner) == id.Account
}

// own returns the state of a queue, and starts its pump if necessary.
func (s *Service) own(id queueID) *ownedQueue {
	s.mu.Lock()
	defer s.mu.Unlock()
	q := s.owned[id]
	if q == nil {
		q = &ownedQueue{id: id, inbox: newInbox(s.limits), began: time.Now()}
		if s.ctx.Err() == nil {
			s.owned[id] = q
			s.running.Go(func() { s.run(q) })
		}
	}
	q.lastRequest = time.Now()
	return q
}

// run fills the inbox of a queue until the queue is dropped.
func (s *Service) run(q *ownedQueue) {
	defer q.inbox.close()
	ctx, cancel := context.WithCancel(s.ctx)
	defer cancel()
	p := pump.New(pump.Config{
		Store:   s.cfg.Store,
		Tablets: func() []chain.Tablet { return s.cfg.Map().Tablets },
		Route:   q.route,
		Logger:  s.cfg.Logger,
	})
	s.running.Go(func() { p.Run(ctx) })
	for !s.dropIfUnused(q) {
		if !retry.Pause(ctx, handoverTime) {
			return
		}
	}
}

func (s *Service) dropIfUnused(q *ownedQueue) bool {
	isOwner := s.owners.find(q.id.Name) == s.owners.self
	s.mu.Lock()
	defer s.mu.Unlock()
	idle := time.Since(q.lastRequest)
	if idle < handoverTime || isOwner && (idle < idleTime || q.inbox.hasReceived()) {
		return false
	}
	delete(s.owned, q.id)
	return true
}

// route implements pump.Config.Route. Each message has its own call of the handler, so that none waits for another.
func (q *ownedQueue) route(f *tablet.Feed) (pump.Route, bool) {
	r := pump.Route{Handle: q.handle, BatchSize: 1, Parallel: minParallel}
	if q.inbox.hasRoom() {
		r.Parallel = q.inbox.limits.held
	}
	return r, q.id.has(f)
}

func (q *ownedQueue) handle(ctx context.Context, f *tablet.Feed, changes []tablet.Change) []error {
	return []error{q.inbox.hold(ctx, f, &changes[0])}
}

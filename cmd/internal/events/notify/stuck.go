package notify

import (
	"context"
	"errors"
	"time"

	"catena/chain/tablet"
	"catena/cmd/internal/events/target"
	"catena/s3api/cluster"
)

// stuckAfter is how long an event fails before the report names it.
const stuckAfter = 30 * time.Second

var errSkipped = errors.New("skipped by an operator")

// Stuck is an event that keeps failing, and so holds back its key. The zero value stands for none.
type Stuck struct {
	Bucket string `json:"bucket"`
	Key    string `json:"key"`
	// Since is the time of its first failure, and Reason is that of the last.
	Since  time.Time `json:"since"`
	Reason string    `json:"reason"`
}

// older returns the event that has failed for longer.
func older(a, b Stuck) Stuck {
	if a.Key == "" || b.Key != "" && b.Since.Before(a.Since) {
		return b
	}
	return a
}

// failedMessage is a message that waits for a retry.
type failedMessage struct {
	Stuck
	triedAt time.Time
}

// recordFailure remembers a message that waits for a retry. The caller must hold h.mu.
func (h *health) recordFailure(a attempt, reason string, now time.Time) {
	m, isKnown := h.failed[a.id]
	if !isKnown {
		m.Stuck = Stuck{Bucket: a.bucket, Key: a.key, Since: now}
		h.failed = makeRoom(h.failed)
	}
	m.Reason, m.triedAt = reason, now
	h.failed[a.id] = m
}

// hasFailed reports whether a message waits for a retry.
func (h *health) hasFailed(id string) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	_, ok := h.failed[id]
	return ok
}

func (h *health) forget(id string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.failed, id)
	delete(h.refused, id)
}

// findStuck returns the oldest stuck event. It forgets the messages that were not tried for maxAge, which another gateway may have sent.
func (h *health) findStuck(now time.Time, maxAge time.Duration) (oldest Stuck) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for id, m := range h.failed {
		switch {
		case now.Sub(m.triedAt) >= maxAge:
			delete(h.failed, id)
		case now.Sub(m.Since) >= stuckAfter:
			oldest = older(oldest, m.Stuck)
		}
	}
	return oldest
}

// readKey returns the pending rows of after.Key that follow after. It returns none only if there are no more.
func (s *Service) readKey(ctx context.Context, f tablet.FeedID, after tablet.ChangeID, limit int) ([]tablet.Change, error) {
	for {
		res, err := s.cfg.Store.ScanChanges(ctx, f.Bucket, tablet.AskChangeList{Slot: f.Slot, After: after, OneKey: true, Max: limit})
		if err != nil || res.Feed == nil || res.Feed.ID() != f {
			return nil, err
		}
		if len(res.Changes) > 0 || !res.More {
			return res.Changes, nil
		}
		after = res.Next
	}
}

// hasLeftBacklog reports whether a row that the pump has in memory is no longer pending in its tablet. An operator may have skipped it
// through any gateway. After an error, it reports false.
func (s *Service) hasLeftBacklog(ctx context.Context, f *tablet.Feed, id tablet.ChangeID) bool {
	first, err := s.readKey(ctx, f.ID(), tablet.ChangeID{Key: id.Key}, 1)
	return err == nil && (len(first) == 0 || first[0].Sequencer.Compare(id.Sequencer) > 0)
}

// Skip sets the waiting events of a key aside, and returns their number. Later events of the key go on after the next retry is due.
func (s *Service) Skip(ctx context.Context, name, bucket, key string) (total int, _ error) {
	id, feeds, err := s.find(ctx, name)
	if err != nil {
		return 0, err
	}
	if id.Kind() == target.Queue {
		return 0, ErrSkipInQueue
	}
	defer s.refreshReport(ctx)
	for i := range feeds {
		if feeds[i].BucketName != bucket {
			continue
		}
		n, err := s.skipInFeed(ctx, &feeds[i], key)
		total += n
		if err != nil {
			return total, err
		}
	}
	return total, nil
}

// skipInFeed sets the waiting events of a key in one bucket aside. It stops after the number of rows that b has counted, so it ends
// even if clients keep writing the key.
func (s *Service) skipInFeed(ctx context.Context, b *cluster.FeedBacklog, key string) (n int, _ error) {
	maxRows, _ := b.Subscriber.Bound()
	after := tablet.ChangeID{Key: key}
	for n < int(b.Rows) {
		page, err := s.readKey(ctx, b.ID(), after, tablet.MaxEdits)
		if err != nil || len(page) == 0 {
			return n, err
		}
		if b.Aside+int64(n+len(page)) > maxRows { // the tablet would drop them
			return n, ErrTooManySetAside
		}
		edits := make([]tablet.Edit, len(page))
		for i := range page {
			after = page[i].ChangeID
			edits[i] = tablet.Edit{ChangeID: after, Verb: tablet.EditSetAside, Reason: errSkipped.Error()}
		}
		if err := s.cfg.Store.FinishChanges(ctx, b.ID(), key, edits, tablet.Progress{}); err != nil {
			return n, err
		}
		n += len(page)
	}
	return n, nil
}

package replicate

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"catena/chain/transport/retry"
	"catena/cmd/internal/events/registry"
	"catena/cmd/internal/replicate/remote"
	"catena/cmd/internal/replicate/replica"
	"catena/cmd/internal/replicate/rule"
	"catena/cmd/internal/replicate/writer"
)

// This file reads and advances the record of a target's writer, by the rules of package writer. A standby has its own check.

var (
	errTakingOver = errors.New("the target is being checked for newer objects")
	errHeld       = errors.New("the replication is held")
	// errNotAdmitted wraps the errors of admit. They concern the whole target.
	errNotAdmitted  = errors.New("nothing can be sent now")
	errNeedsUpgrade = fmt.Errorf("%w: this site needs `catena upgrade`", remote.ErrNoRecord)
)

// batch is what one gateway knows about the position of a replication.
type batch struct {
	// checking is full while the gateway deals with the record.
	checking chan struct{}
	// admitsUntil is how long writes need no further look at the record, and closesAt when an open batch ends. Both may be nil.
	admitsUntil, closesAt atomic.Pointer[time.Time]
	// readAt is when the gateway has last begun to read the record, and writerSince the writer.State.Since of then. Both are in ms.
	readAt, writerSince atomic.Int64
	// failure is the last result if that was an error. It spares the target the same request for each waiting key.
	failure check
	// needsTakeOver stops all writes until the watcher has compared both sides.
	needsTakeOver atomic.Bool
}

// sighting is the records of a target, and the state that the site had while they were read.
type sighting struct {
	state   writer.State
	records []writer.Record
	// refusal is set in place of the records if the target does not reveal them.
	refusal error
	verdict writer.Verdict
}

// decodeState returns the zero state for a damaged entry. The target's record then looks like another site's, which leads to a comparison.
func decodeState(e *registry.Entry) (state writer.State) {
	if e == nil || json.Unmarshal(e.Public, &state) != nil {
		return writer.State{}
	}
	return state
}

func (s *Service) readState(ctx context.Context, id string) (writer.State, error) {
	e, err := s.cfg.Registry.Get(ctx, writerSpace, id)
	if errors.Is(err, registry.ErrNotFound) {
		return writer.State{}, nil
	}
	return decodeState(&e), err
}

func (s *Service) changeState(ctx context.Context, id string, change func(*writer.State) error) error {
	return s.cfg.Registry.Update(ctx, writerSpace, id, func(e *registry.Entry) (*registry.Entry, error) {
		state := decodeState(e)
		if err := change(&state); err != nil {
			return nil, err
		}
		public, err := json.Marshal(state)
		return &registry.Entry{Public: public}, err
	})
}

// replaceState returns remote.ErrRecordChanged if another gateway was faster.
func (c *copier) replaceState(ctx context.Context, old, next writer.State) error {
	return c.service.changeState(ctx, c.ID, func(stored *writer.State) error {
		if !isSameJSON(*stored, old) {
			return remote.ErrRecordChanged
		}
		*stored = next
		return nil
	})
}

// recordPrefixes returns the prefixes that have a record. A replica has one for the whole bucket.
func (c *copier) recordPrefixes() []string {
	if c.Target.IsCatena {
		return []string{""}
	}
	return c.Rules.Prefixes()
}

func (c *copier) sourceID() string { return replica.SourceOf(c.Bucket, c.BucketCreated.UnixMilli()) }

// admit returns once the versions that the caller has already read may be sent.
func (c *copier) admit(ctx context.Context) error {
	if c.isAdmitted() {
		return nil
	}
	if err := c.checkWriter(ctx, true); err != nil {
		return fmt.Errorf("%w: %w", errNotAdmitted, err)
	}
	return nil
}

func (c *copier) isAdmitted() bool {
	until := c.batch.admitsUntil.Load()
	return until != nil && time.Now().Before(*until)
}

// checkWriter reads the record, and advances it if that is due. It holds the replication if the site may not write.
func (c *copier) checkWriter(parent context.Context, isWriting bool) error {
	if c.Site != "" {
		return nil
	}
	b := &c.batch
	select {
	case b.checking <- struct{}{}:
		defer func() { <-b.checking }()
	case <-parent.Done():
		return context.Cause(parent)
	}
	switch {
	case b.needsTakeOver.Load():
		return errTakingOver
	case isWriting && c.isAdmitted():
		return nil
	case time.Since(b.failure.at) < c.pace().Shortest:
		return b.failure.err
	}
	ctx, cancel := context.WithTimeout(parent, 2*c.service.timeout())
	defer cancel()
	b.readAt.Store(time.Now().UnixMilli())
	err := remote.ErrRecordChanged
	for errors.Is(err, remote.ErrRecordChanged) && ctx.Err() == nil {
		err = c.followRecord(ctx, isWriting)
	}
	if err != nil {
		b.admitsUntil.Store(nil)
	}
	if parent.Err() != nil || errors.Is(err, errTakingOver) || errors.Is(err, errHeld) {
		return err
	}
	if err != nil {
		err = fmt.Errorf("the record of the target's writer: %w", err)
		b.failure = check{at: time.Now(), err: err}
	}
	c.setTrouble(writerTrouble, "", err)
	return err
}

// look reads records. It returns remote.ErrRecordChanged if another gateway has changed the state meanwhile.
func (c *copier) look(ctx context.Context, prefixes []string) (seen sighting, err error) {
	if seen.state, err = c.service.readState(ctx, c.ID); err != nil {
		return seen, err
	}
	for _, prefix := range prefixes {
		r, err := c.store.ReadWriter(ctx, prefix)
		if errors.Is(err, remote.ErrNoRecord) {
			seen.records, seen.refusal = nil, err
			break
		}
		if err != nil {
			return seen, err
		}
		seen.records = append(seen.records, r)
	}
	after, err := c.service.readState(ctx, c.ID)
	if err == nil && !isSameJSON(after, seen.state) {
		err = remote.ErrRecordChanged
	}
	c.batch.writerSince.Store(seen.state.Since.UnixMilli())
	seen.verdict = seen.state.Check(seen.records)
	hasOwn := slices.ContainsFunc(seen.records, func(r writer.Record) bool { return r.Writer == seen.state.Writer })
	// The copies at a replica have their dates from here, so a comparison after each start can stand in for a record.
	if c.Target.IsCatena && (seen.verdict == writer.Adopt || !hasOwn && !c.hasTakenOver.Load()) {
		seen.verdict = max(seen.verdict, writer.Unknown)
	}
	return seen, err
}

// followRecord is one attempt of checkWriter.
func (c *copier) followRecord(ctx context.Context, isWriting bool) error {
	prefixes := c.recordPrefixes()
	if !isWriting && !c.isBusy() && len(prefixes) > 1 { // the cost of an idle copy must not grow with its rules
		seen, err := c.look(ctx, prefixes[:1])
		if err != nil || seen.verdict == writer.Own && c.isAtRest(seen) {
			return err
		}
	}
	seen, err := c.look(ctx, prefixes)
	if err != nil {
		return err
	}
	next := seen.state
	if !c.mayRecord && isSameJSON(next, writer.State{}) && next.Check(seen.records) == writer.Unknown {
		// The target has a writer, which this site could not stop. With an id of its own, the site finds itself replaced.
		return cmp.Or(c.replaceState(ctx, next, writer.State{Writer: rand.Text(), Prefixes: prefixes}), remote.ErrRecordChanged)
	}
	switch seen.verdict {
	case writer.Replaced:
		return c.hold(ctx, rule.Hold{Cause: rule.HoldReplaced})
	case writer.Behind:
		return c.hold(ctx, rule.Hold{Cause: rule.HoldBehind})
	case writer.Unknown:
		c.batch.needsTakeOver.Store(true)
		return errTakingOver
	case writer.Adopt:
		next.TakeOver(rand.Text())
	case writer.Older:
		if err := c.recordLoss(ctx); err != nil {
			return err
		}
	case writer.Own:
		if isSettled, err := c.stayAtPosition(ctx, seen, isWriting); isSettled || err != nil {
			return err
		}
	}
	return c.advance(ctx, seen, next)
}

// isAtRest reports whether only a write would need another position. A target that has refused the last one is asked again by each new copier.
// A replica is also asked whenever it could keep the record, since it may have been upgraded.
func (c *copier) isAtRest(seen sighting) bool {
	s := &seen.state
	if s.IsOpen || s.IsAdded || s.Until.IsZero() || !slices.Equal(s.Prefixes, c.recordPrefixes()) {
		return false
	}
	if s.Refusal != "" {
		mayAccept := c.Target.IsCatena && c.mayRecord && seen.refusal == nil
		return s.AdvancedAt.After(c.started) && !mayAccept
	}
	return seen.refusal == nil
}

// stayAtPosition reports whether the present position will do, and lets a writer join its batch.
func (c *copier) stayAtPosition(ctx context.Context, seen sighting, isWriting bool) (bool, error) {
	next := seen.state
	// A snapshot of a stopped server must lack the position of all later writes, so a process joins no batch from before its start.
	isInBatch := next.IsInBatch(time.Now(), clockSlack) && next.AdvancedAt.After(c.service.started)
	if !isInBatch && (isWriting || !c.isAtRest(seen)) {
		return false, nil
	}
	next.IsAdded, next.IsOpen = false, next.IsOpen || isWriting
	if !isSameJSON(next, seen.state) {
		if err := c.replaceState(ctx, seen.state, next); err != nil {
			return false, err
		}
	}
	c.batch.closesAt.Store(nil)
	if next.IsOpen {
		c.batch.closesAt.Store(new(time.Now().Add(time.Until(next.Until))))
		c.batch.admitsUntil.Store(new(time.Now().Add(min(time.Until(next.Until), 2*c.service.cfg.CheckEvery))))
	}
	return true, nil
}

func (c *copier) writeRecord(ctx context.Context, old, next writer.Record) error {
	if !c.mayRecord {
		return errNeedsUpgrade
	}
	return c.store.WriteWriter(ctx, old, next)
}

// advance stores the position after next here, and then at the target.
func (c *copier) advance(ctx context.Context, seen sighting, next writer.State) error {
	pace := c.pace()
	if err := retry.Sleep(ctx, min(pace.Shortest, time.Until(next.AdvancedAt.Add(pace.Shortest)))); err != nil {
		return err
	}
	token := rand.Text()
	next.Advance(c.recordPrefixes(), seen.records, token, time.Now().UTC())
	if err := c.replaceState(ctx, seen.state, next); err != nil {
		return err
	}
	record, err := writer.Record{Writer: next.Writer, Source: c.sourceID(), Position: next.Position, Token: token}, seen.refusal
	for _, old := range seen.records {
		if err = c.writeRecord(ctx, old, record); err != nil {
			break
		}
	}
	refusal := ""
	if errors.Is(err, remote.ErrNoRecord) {
		refusal = scrub(err, c.secret())
	} else if err != nil {
		return err
	}
	c.batch.closesAt.Store(nil)
	return c.service.changeState(ctx, c.ID, func(state *writer.State) error {
		state.Finish(record, refusal, pace, time.Now().UTC())
		return nil
	})
}

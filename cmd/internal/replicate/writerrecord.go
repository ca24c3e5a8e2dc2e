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

// This file keeps an outdated site from overwriting a target. A site is outdated if it was restored from a snapshot, or if another
// site has taken the target over.
//
// The target has a writer record, which names the site that writes to it and that site's position, a counter. The site stores what
// it expects the record to be (writer.State). It reads the record before it sends, and holds the replication if the record has
// another writer or an unknown position. Package writer has the rules, and this file does the I/O.
//
// Advancing the position for each key would cost too much. So the writes of a short time, a batch, share one position, and the
// position advances again after them. A snapshot that lacks a write then lacks a position too.
//
// Replications to a standby skip all this. See standby/rollback.go.

var (
	errTakingOver = errors.New("the target is being checked for newer objects")
	errHeld       = errors.New("the replication is held")
	// errMayNotSend wraps the errors of awaitPermission. They concern the whole target.
	errMayNotSend   = errors.New("nothing can be sent now")
	errNeedsUpgrade = fmt.Errorf("%w: this site needs `catena upgrade`", remote.ErrNoWriterRecord)
)

// writeGate is what one gateway knows about its permission to send.
type writeGate struct {
	// checking is a lock that is held while the gateway reads or writes the writer record.
	checking chan struct{}
	// openUntil is how long keys may be sent without reading the record again. batchEndsAt is when the position must advance, if the
	// current batch has writes. Both may be nil.
	openUntil, batchEndsAt atomic.Pointer[time.Time]
	// readAt is when the gateway last began to read the record. writerSince is when this site became the writer. Both are in Unix
	// milliseconds.
	readAt, writerSince atomic.Int64
	// failure is the last error. It is reused for a moment, or each waiting key would repeat the request.
	failure targetCheck
	// needsTakeOver stops all writes until the watcher has searched the target for newer objects.
	needsTakeOver atomic.Bool
}

// writerReading has the writer records of a target, and the state that this site had while they were read.
type writerReading struct {
	state   writer.State
	records []writer.Record
	// refusal is set in place of the records if the target does not keep or reveal them.
	refusal error
	verdict writer.Verdict
}

// decodeWriterState returns the zero state for a damaged entry. The target's record then looks like another site's, which leads to
// a search for newer objects.
func decodeWriterState(e *registry.Entry) (state writer.State) {
	if e == nil || json.Unmarshal(e.Public, &state) != nil {
		return writer.State{}
	}
	return state
}

func (s *Service) readWriterState(ctx context.Context, id string) (writer.State, error) {
	e, err := s.cfg.Registry.Get(ctx, writerSpace, id)
	if errors.Is(err, registry.ErrNotFound) {
		return writer.State{}, nil
	}
	return decodeWriterState(&e), err
}

func (s *Service) changeWriterState(ctx context.Context, id string, change func(*writer.State) error) error {
	return s.cfg.Registry.Update(ctx, writerSpace, id, func(e *registry.Entry) (*registry.Entry, error) {
		state := decodeWriterState(e)
		if err := change(&state); err != nil {
			return nil, err
		}
		public, err := json.Marshal(state)
		return &registry.Entry{Public: public}, err
	})
}

// replaceWriterState is a compare-and-set. It returns remote.ErrWriterRecordChanged if another gateway was faster.
func (c *copier) replaceWriterState(ctx context.Context, old, next writer.State) error {
	return c.service.changeWriterState(ctx, c.ID, func(stored *writer.State) error {
		if !isSameJSON(*stored, old) {
			return remote.ErrWriterRecordChanged
		}
		*stored = next
		return nil
	})
}

// recordPrefixes returns the prefixes that have a writer record. A Catena has one record for the whole bucket.
func (c *copier) recordPrefixes() []string {
	if c.Target.IsCatena {
		return []string{""}
	}
	return c.Rules.Prefixes()
}

// sourceID identifies the bucket in a writer record. It is the same at a standby, so a promoted site recognizes its copies.
func (c *copier) sourceID() string { return replica.SourceOf(c.Bucket, c.BucketCreated.UnixMilli()) }

// awaitPermission returns nil once the caller may send. The caller must read its versions first, so that the position that covers
// them is stored after they were written.
func (c *copier) awaitPermission(ctx context.Context) error {
	if c.isGateOpen() {
		return nil
	}
	if err := c.checkWriter(ctx, beforeWrite); err != nil {
		return fmt.Errorf("%w: %w", errMayNotSend, err)
	}
	return nil
}

func (c *copier) isGateOpen() bool {
	until := c.gate.openUntil.Load()
	return until != nil && time.Now().Before(*until)
}

// These are the values of isWriting for checkWriter.
const beforeWrite, routineCheck = true, false

// checkWriter reads the writer record, and advances the position if that is due. It holds the replication if this site is outdated.
// isWriting is set if the caller is about to send, and unset for a routine check.
func (c *copier) checkWriter(parent context.Context, isWriting bool) error {
	if c.IsToStandby() {
		return nil
	}
	gate := &c.gate
	select {
	case gate.checking <- struct{}{}:
		defer func() { <-gate.checking }()
	case <-parent.Done():
		return context.Cause(parent)
	}
	switch {
	case gate.needsTakeOver.Load():
		return errTakingOver
	case isWriting && c.isGateOpen():
		return nil
	case time.Since(gate.failure.at) < c.pace().Shortest:
		return gate.failure.err
	}
	ctx, cancel := context.WithTimeout(parent, 2*c.service.timeout())
	defer cancel()
	gate.readAt.Store(time.Now().UnixMilli())
	waitUntil := time.Now().Add(c.service.timeout()) // this leaves half of the time for a position of its own
	err := remote.ErrWriterRecordChanged
	for errors.Is(err, remote.ErrWriterRecordChanged) && ctx.Err() == nil {
		err = c.checkWriterOnce(ctx, isWriting, waitUntil)
	}
	if err != nil {
		gate.openUntil.Store(nil)
	}
	if parent.Err() != nil || errors.Is(err, errTakingOver) || errors.Is(err, errHeld) {
		return err
	}
	if err != nil {
		err = fmt.Errorf("the record of the target's writer: %w", err)
		gate.failure = targetCheck{at: time.Now(), err: err}
	}
	c.recordOutcome(writerRecordError, "", err)
	return err
}

// readWriterRecords reads the records of some prefixes, and compares them with this site's state. It returns
// remote.ErrWriterRecordChanged if another gateway has changed that state meanwhile.
func (c *copier) readWriterRecords(ctx context.Context, prefixes []string) (seen writerReading, err error) {
	if seen.state, err = c.service.readWriterState(ctx, c.ID); err != nil {
		return seen, err
	}
	for _, prefix := range prefixes {
		r, err := c.remote.ReadWriter(ctx, prefix)
		if errors.Is(err, remote.ErrNoWriterRecord) {
			seen.records, seen.refusal = nil, err
			break
		}
		if err != nil {
			return seen, err
		}
		seen.records = append(seen.records, r)
	}
	after, err := c.service.readWriterState(ctx, c.ID)
	if err == nil && !isSameJSON(after, seen.state) {
		err = remote.ErrWriterRecordChanged
	}
	c.gate.writerSince.Store(seen.state.Since.UnixMilli())
	seen.verdict = seen.state.Check(seen.records)
	if c.needsSearchInPlaceOfRecord(seen) {
		seen.verdict = max(seen.verdict, writer.NeedsSearch)
	}
	return seen, err
}

// needsSearchInPlaceOfRecord reports whether the target is a Catena without this site's writer record, as in release 0.4. Its copies
// have their dates from here, so one search for newer copies after each start protects them as the record would.
func (c *copier) needsSearchInPlaceOfRecord(seen writerReading) bool {
	isOwn := func(r writer.Record) bool {
		return r.Writer == seen.state.Writer || slices.Contains(seen.state.Sent, r.Token) // gateways may take over at the same time
	}
	hasOwn := slices.ContainsFunc(seen.records, isOwn)
	return c.Target.IsCatena && (seen.verdict == writer.NoRecordYet || !hasOwn && !c.hasTakenOver.Load())
}

// checkWriterOnce is one attempt of checkWriter. waitUntil bounds its wait for another gateway.
func (c *copier) checkWriterOnce(ctx context.Context, isWriting bool, waitUntil time.Time) error {
	prefixes := c.recordPrefixes()
	if !isWriting && !c.isBusy() && len(prefixes) > 1 { // while idle, read only one record, since requests are billed
		seen, err := c.readWriterRecords(ctx, prefixes[:1])
		if err != nil || seen.verdict == writer.Current && c.needsNoNewPosition(seen) {
			return err
		}
	}
	seen, err := c.readWriterRecords(ctx, prefixes)
	if err != nil {
		return err
	}
	next := seen.state
	if !c.mayWriteWriterRecords && isSameJSON(next, writer.State{}) && next.Check(seen.records) == writer.NeedsSearch {
		// Before its upgrade, this site cannot replace the other writer's record. With an id of its own, the next attempt holds it.
		return cmp.Or(c.replaceWriterState(ctx, next, writer.State{Writer: rand.Text(), Prefixes: prefixes}), remote.ErrWriterRecordChanged)
	}
	switch seen.verdict {
	case writer.Replaced:
		return c.holdReplication(ctx, rule.HoldReason{Cause: rule.HoldReplaced})
	case writer.SiteRolledBack:
		return c.holdReplication(ctx, rule.HoldReason{Cause: rule.HoldRolledBack})
	case writer.NeedsSearch:
		c.gate.needsTakeOver.Store(true)
		return errTakingOver
	case writer.NoRecordYet:
		next.TakeOver(rand.Text())
	case writer.TargetRolledBack:
		if err := c.resyncRolledBackTarget(ctx); err != nil {
			return err
		}
	case writer.Current:
		if hasStayed, err := c.stayAtPosition(ctx, seen, isWriting); hasStayed || err != nil {
			return err
		}
		if err := c.awaitOtherGateway(ctx, seen.state, waitUntil); err != nil {
			return err
		}
	}
	return c.advancePosition(ctx, seen, next)
}

// awaitOtherGateway waits while another gateway writes a position to the target. A position that is replaced on its way begins no
// batch. So without this wait, the gateways would replace each other's positions for as long as the target is slow.
//
// After a wait it returns remote.ErrWriterRecordChanged, so that the caller reads the record again. It returns nil if the caller
// should begin a position itself: none is on its way, or the other gateway seems to have died.
func (c *copier) awaitOtherGateway(ctx context.Context, seen writer.State, waitUntil time.Time) error {
	isOnItsWay := seen.IsOnItsWay() && seen.AdvancedAt.After(c.started) // an earlier copier may have stopped during its write
	mayWait := func() bool { return time.Now().Before(waitUntil) && time.Since(seen.AdvancedAt) < c.service.timeout() }
	if !isOnItsWay || !mayWait() {
		return nil
	}
	for mayWait() {
		if err := retry.Sleep(ctx, c.pace().Shortest/4); err != nil {
			return err
		}
		state, err := c.service.readWriterState(ctx, c.ID)
		if err != nil {
			return err
		}
		if !isSameJSON(state, seen) {
			break
		}
	}
	return remote.ErrWriterRecordChanged
}

// needsNoNewPosition reports whether the position can stay as long as nothing is sent. If the target has refused the last record,
// each new copier tries once more. A Catena gets another try as soon as it accepts records, since it may have been upgraded.
func (c *copier) needsNoNewPosition(seen writerReading) bool {
	s := &seen.state
	if s.IsOpen || s.IsAdded || s.Until.IsZero() || !slices.Equal(s.Prefixes, c.recordPrefixes()) {
		return false
	}
	if s.Refusal != "" {
		mayAccept := c.Target.IsCatena && c.mayWriteWriterRecords && seen.refusal == nil
		return s.AdvancedAt.After(c.started) && !mayAccept
	}
	return seen.refusal == nil
}

// stayAtPosition reports whether the current position can stay. If so, a caller that is about to send joins its batch.
func (c *copier) stayAtPosition(ctx context.Context, seen writerReading, isWriting bool) (bool, error) {
	next := seen.state
	// A process joins no batch from before its start. A snapshot of the stopped server would otherwise have the position of later writes.
	isInBatch := next.IsInBatch(time.Now(), clockSlack) && next.AdvancedAt.After(c.service.started)
	if !isInBatch && (isWriting || !c.needsNoNewPosition(seen)) {
		return false, nil
	}
	next.IsAdded, next.IsOpen = false, next.IsOpen || isWriting
	if !isSameJSON(next, seen.state) {
		if err := c.replaceWriterState(ctx, seen.state, next); err != nil {
			return false, err
		}
	}
	c.gate.batchEndsAt.Store(nil)
	if next.IsOpen {
		c.gate.batchEndsAt.Store(new(time.Now().Add(time.Until(next.Until))))
		c.gate.openUntil.Store(new(time.Now().Add(min(time.Until(next.Until), 2*c.service.cfg.CheckEvery))))
	}
	return true, nil
}

func (c *copier) writeWriterRecord(ctx context.Context, old, next writer.Record) error {
	if !c.mayWriteWriterRecords {
		return errNeedsUpgrade
	}
	return c.remote.WriteWriter(ctx, old, next)
}

// advancePosition advances the position of next. It stores the new position here first, and then at the target. So after a crash
// the target never has a position that this site does not know.
func (c *copier) advancePosition(ctx context.Context, seen writerReading, next writer.State) error {
	pace := c.pace()
	if err := retry.Sleep(ctx, min(pace.Shortest, time.Until(next.AdvancedAt.Add(pace.Shortest)))); err != nil {
		return err
	}
	token := rand.Text()
	next.Advance(c.recordPrefixes(), seen.records, token, time.Now().UTC())
	if err := c.replaceWriterState(ctx, seen.state, next); err != nil {
		return err
	}
	record, err := writer.Record{Writer: next.Writer, Source: c.sourceID(), Position: next.Position, Token: token}, seen.refusal
	for _, old := range seen.records {
		if err = c.writeWriterRecord(ctx, old, record); err != nil {
			break
		}
	}
	refusal := ""
	if errors.Is(err, remote.ErrNoWriterRecord) {
		refusal = redact(err, c.secret())
	} else if err != nil {
		// If this fails too, the next position only begins later. The caller needs the target's error.
		_ = c.service.changeWriterState(ctx, c.ID, func(state *writer.State) error {
			state.Fail(record)
			return nil
		})
		return err
	}
	c.gate.batchEndsAt.Store(nil)
	return c.service.changeWriterState(ctx, c.ID, func(state *writer.State) error {
		state.Finish(record, refusal, pace, time.Now().UTC())
		return nil
	})
}

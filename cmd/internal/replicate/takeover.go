package replicate

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"catena/chain/tablet"
	"catena/chain/transport/retry"
	"catena/cmd/internal/copying/plan"
	"catena/cmd/internal/events/registry"
	"catena/cmd/internal/replicate/local"
	"catena/cmd/internal/replicate/remote"
	"catena/cmd/internal/replicate/rule"
	"catena/cmd/internal/replicate/writer"
)

// This file decides whether this site may begin to write to a target whose writer record proves nothing: a new target, one that
// another site has written, or one that has lost its record. writerrecord.go explains the record.
//
// The site compares both listings while it sends nothing. If copying would overwrite an object that may be newer than its own, it
// holds the replication, so that the operator decides. Otherwise it takes the target over: it writes a record with a new writer id,
// which stops each earlier writer.

// takeOver makes this site the writer of the target if that overwrites no newer copy. Otherwise it holds the replication.
func (c *copier) takeOver(ctx context.Context) error {
	before, err := c.readWriterRecords(ctx, c.recordPrefixes())
	if err != nil || before.verdict != writer.NeedsSearch {
		return err
	}
	hasLostOwnRecord := before.state.Confirmed > 0 && slices.Equal(before.state.Prefixes, c.recordPrefixes()) && before.refusal == nil
	if hasLostOwnRecord {
		if err := c.resyncRolledBackTarget(ctx); err != nil { // whatever has replaced the record may have replaced objects
			return err
		}
	}
	others, err := c.enclosingRecords(ctx)
	if err != nil {
		return err
	}
	isOtherBucket := slices.ContainsFunc(slices.Concat(before.records, others), c.isOfOtherBucket)
	for _, prefix := range c.recordPrefixes() {
		inner, err := c.searchNewer(ctx, prefix, isOtherBucket, before.state.MayOverwrite)
		if err != nil {
			return err
		}
		others = append(others, inner...)
	}
	seen, err := c.readWriterRecords(ctx, c.recordPrefixes())
	if err != nil || seen.verdict != writer.NeedsSearch {
		return err
	}
	if !slices.Equal(seen.records, before.records) && !seen.state.MayOverwrite { // the search may have missed what that site is writing
		return c.holdReplication(ctx, rule.HoldReason{Cause: rule.HoldReplaced})
	}
	for _, old := range others { // replacing the records of overlapping prefixes stops their writers
		err := c.writeWriterRecord(ctx, old, writer.Record{Writer: rand.Text(), Source: c.sourceID(), Token: rand.Text()})
		if err != nil && !errors.Is(err, remote.ErrNoWriterRecord) {
			return err
		}
	}
	next := seen.state
	next.TakeOver(rand.Text())
	err = c.advancePosition(ctx, seen, next)
	c.hasTakenOver.Store(err == nil)
	return err
}

// isOfOtherBucket reports whether the writer of a record copies another bucket than this one.
func (c *copier) isOfOtherBucket(r writer.Record) bool {
	return r.Token != "" && r.Source != c.sourceID()
}

// enclosingRecords returns the records of shorter prefixes, whose writers cover this one's keys too.
func (c *copier) enclosingRecords(ctx context.Context) (found []writer.Record, err error) {
	isRead := map[string]bool{}
	for _, prefix := range c.recordPrefixes() {
		for end := range prefix {
			if isRead[prefix[:end]] {
				continue
			}
			isRead[prefix[:end]] = true
			if found, err = c.appendRecord(ctx, found, prefix[:end]); err != nil {
				return nil, err
			}
		}
	}
	return found, nil
}

// appendRecord adds the record of a prefix, if the target has one and the keys may read it.
func (c *copier) appendRecord(ctx context.Context, records []writer.Record, prefix string) ([]writer.Record, error) {
	r, err := c.remote.ReadWriter(ctx, prefix)
	if err == nil && r.Token != "" {
		records = append(records, r)
	}
	if errors.Is(err, remote.ErrNoWriterRecord) {
		err = nil
	}
	return records, err
}

// searchNewer compares the keys with a prefix, and holds the replication at the first copy that must not be overwritten. It returns
// the writer records of the longer prefixes that it has passed. isOtherBucket is set if the copies are those of another bucket, and
// mayOverwrite if the operator has agreed to lose them.
func (c *copier) searchNewer(ctx context.Context, prefix string, isOtherBucket, mayOverwrite bool) (inner []writer.Record, _ error) {
	if isEmpty, err := isEmpty(c.remote.List(ctx, prefix, "", remote.Depth{})); isEmpty || err != nil {
		return nil, err
	}
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(parallelChecks)
	for pair, err := range plan.Merge(c.source.List(ctx, prefix, ""), c.remote.List(ctx, prefix, "", remote.Depth{})) {
		isRecord := plan.IsWriterRecord(pair.Key) && !c.Target.IsCatena
		switch {
		case errors.Is(err, local.ErrGone): // the bucket is deleted here, so only its last deletions are left to copy
			return inner, g.Wait()
		case err != nil, len(pair.Target) == 0:
		case isRecord && pair.Key != prefix+plan.WriterName:
			inner, err = c.appendRecord(ctx, inner, strings.TrimSuffix(pair.Key, plan.WriterName))
		case !isRecord && !mayOverwrite && c.Rules.Covers(pair.Key):
			g.Go(func() error { return c.holdIfAtRisk(ctx, pair, isOtherBucket) })
		}
		if err != nil {
			return nil, cmp.Or(g.Wait(), err)
		}
	}
	return inner, g.Wait()
}

func (c *copier) holdIfAtRisk(ctx context.Context, pair plan.Pair, isOtherBucket bool) error {
	isAtRisk, err := c.isAtRisk(ctx, pair, isOtherBucket)
	if isAtRisk && err == nil && c.Target.IsCatena { // another gateway may have copied a write that the listing here has missed
		if pair.Source, err = c.versions(ctx, pair.Key); err == nil {
			isAtRisk, err = c.isAtRisk(ctx, pair, isOtherBucket)
		}
	}
	switch {
	case err != nil, !isAtRisk:
		return err
	case isOtherBucket:
		return c.holdReplication(ctx, rule.HoldReason{Cause: rule.HoldOtherBucket})
	}
	return c.holdReplication(ctx, rule.HoldReason{Cause: rule.HoldNewer, Key: pair.Key})
}

// isAtRisk reports whether copying a key would destroy a copy that is neither equal to the version here, nor known to be older.
func (c *copier) isAtRisk(ctx context.Context, pair plan.Pair, isOtherBucket bool) (bool, error) {
	there, versions := pair.Target[len(pair.Target)-1], pair.Source
	if c.Target.IsCatena { // a Catena can lose only a version with the id "null", since no other id is used twice
		isNull := func(v plan.Version) bool { return v.ID == plan.NullID }
		i := slices.IndexFunc(pair.Target, isNull)
		if i < 0 {
			return false, nil
		}
		there, versions = pair.Target[i], slices.DeleteFunc(slices.Clone(versions), func(v plan.Version) bool { return !isNull(v) })
	}
	if there.Marker || there.Modified.Before(c.ResumedAt) { // with `resume --overwrite`, the operator has given up all older copies
		return false, nil
	}
	if len(versions) == 0 {
		return c.isDeletionStale(ctx, there)
	}
	here := versions[len(versions)-1]
	switch {
	case c.Target.IsCatena:
		return there.Modified.After(here.Modified), nil
	case !c.remote.MayDiffer(pair, remote.Depth{}), hasETag(versions, there.ETag):
		return false, nil
	case !isOtherBucket && !mayBeNewer(there, here):
		return false, nil
	}
	if isEarlier, err := c.foreign.HasEarlier(ctx, versions); err != nil || isEarlier || here.Marker {
		return !isEarlier, err
	}
	isSame, err := c.foreign.HasBytes(ctx, here)
	return !isSame, err
}

// mayBeNewer reports whether a copy at a foreign target may have arrived after a version was written here. Some services list only
// seconds.
func mayBeNewer(there, here plan.Version) bool {
	return there.Modified.Add(time.Second).After(here.Modified) || isFromFuture(here)
}

// isFromFuture reports whether a version here is from a time when the clock was ahead. Its date then proves no order.
func isFromFuture(here plan.Version) bool { return time.Until(here.Modified) > clockSlack }

func hasETag(versions []plan.Version, etag string) bool {
	return slices.ContainsFunc(versions, func(v plan.Version) bool { return !v.Marker && v.ETag == etag })
}

// isDeletionStale reports whether a pending deletion is older than the copy that it would remove. Another site has then written
// that copy since.
func (c *copier) isDeletionStale(ctx context.Context, there plan.Version) (bool, error) {
	if !c.Rules.HasDeletes() {
		return false, nil
	}
	feed, err := c.feed(ctx)
	if errors.Is(err, local.ErrGone) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	rows, err := c.service.changeRowsOf(ctx, feed, there.Key, keyPending, tablet.MaxPage)
	isLater := func(row tablet.Change) bool { return max(row.Time, row.Modified) >= there.Modified.UnixMilli() }
	return len(removedIDs(rows)) > 0 && !slices.ContainsFunc(rows, isLater), err
}

// holdReplication stores the replication as held, unless the operator has changed it since the copier began. It returns errHeld.
func (c *copier) holdReplication(ctx context.Context, why rule.HoldReason) error {
	hasChanged := false
	err := c.service.changeReplication(ctx, &c.storedReplication, func(r *rule.Replication) error {
		if hasChanged = isSameJSON(r, c.Replication); hasChanged {
			r.RecoveryID, r.HoldReason = heldRecoveryID, why
		}
		return nil
	})
	if err != nil {
		return err
	}
	if hasChanged {
		c.service.cfg.Logger.Warn("replication is held; see `catena replicate status`", "bucket", c.Bucket, "target", c.Target.URL(), "reason", why.String())
	}
	return errHeld
}

// protectExisting warns if a new foreign target has objects. If they are the copy of a deleted bucket of the same name, it holds
// the replication, because they may be all that is left of that bucket.
func (s *Service) protectExisting(ctx context.Context, r *rule.Replication, secret string, isRecreated bool, out *PutResult) error {
	if r.Target.IsCatena {
		return nil
	}
	c := &copier{storedReplication: storedReplication{Replication: *r, entry: registry.Entry{Secret: []byte(secret)}}, service: s}
	if err := c.connect(); err != nil {
		return err
	}
	isEmpty, err := isEmpty(c.listCopies(ctx, "", remote.Depth{}))
	if err == nil && !isEmpty { // the first comparison reports a listing that fails
		out.Notes = append(out.Notes, "The target already has objects. A write here replaces the one with the same key, so fetch those that you need "+
			"with `catena replicate copy-back` first. That also brings back objects that were deleted only here.")
	}
	if isRecreated && !isEmpty {
		r.RecoveryID, r.HoldReason = heldRecoveryID, rule.HoldReason{Cause: rule.HoldOtherBucket}
	}
	return nil
}

// requestTakeOver lets a replication that an operator adds take its target from another writer.
func (s *Service) requestTakeOver(ctx context.Context, r *rule.Replication, isNew bool) error {
	if r.IsToStandby() {
		return nil
	}
	return s.changeWriterState(ctx, r.ID, func(state *writer.State) error {
		if isNew {
			*state = writer.State{}
		}
		state.IsAdded = state.IsAdded || isNew || state.Writer != "" // a replication from release 0.4 keeps its target without a search
		return nil
	})
}

// takeOverTime bounds how long Put waits to tell the operator whether the replication is held.
const takeOverTime = 5 * time.Second

// awaitTakeOver waits for the search that follows Put, and adds its result to out. The search goes on in the background if it takes
// too long.
func (s *Service) awaitTakeOver(ctx context.Context, out *PutResult) error {
	for end := time.Now().Add(takeOverTime); time.Now().Before(end); {
		state, err := s.readWriterState(ctx, out.Replication.ID)
		if err != nil {
			return err
		}
		r, err := s.readReplication(ctx, out.Replication.ID)
		switch {
		case err != nil, r == nil:
			return err
		case s.isHeld(&r.Replication):
			out.HeldReason = heldReason(&r.Replication)
			return nil
		case r.IsPaused, len(r.Rules.Enabled()) == 0:
			return nil
		case !state.IsAdded && !state.Until.IsZero():
			out.Notes = append(out.Notes, writerRecordWarnings(state)...)
			return nil
		}
		if err := retry.Sleep(ctx, 20*time.Millisecond); err != nil {
			return err
		}
	}
	out.Notes = append(out.Notes, "The target is still being checked. If it has newer objects than this site, the copy is held, and `catena status` says so.")
	return nil
}

// writerRecordWarnings warns the operator if the target keeps no writer record.
func writerRecordWarnings(state writer.State) []string {
	if state.Refusal == "" {
		return nil
	}
	return []string{"Another site, or an older copy of this one, may overwrite newer objects unnoticed, because " + state.Refusal + "."}
}

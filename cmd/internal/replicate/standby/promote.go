package standby

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"catena/chain"
	"catena/chain/tablet"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/replicate/health"
	"catena/s3api/iam"
)

// This file promotes a standby, which makes it writable. It needs no answer from the source. The steps are:
//   - Record an attempt, a random number. The source's calls fail from then on.
//   - Fence the source: make the attempt the only writer of the directory and of each bucket, which also ends requests in flight.
//   - If a time is given, restore each key (rewind.go) and the catalog of buckets and identities to that time.
//   - Open the buckets, record the promotion, and let clients write.
//
// Each step can be repeated. A new attempt begins at the first step, and fences the earlier one.

// promoteWait is how long Promote waits for the end.
const promoteWait = 5 * time.Second

// promotion is an attempt to promote the site. It outlives the request that began it.
type promotion struct {
	request adminapi.PromoteRequest
	cancel  context.CancelFunc
	// done is closed once err, problems and changes are set.
	done     chan struct{}
	err      error
	problems []string
	changes  []adminapi.SiteChange

	// These count the keys that were examined, and the versions that were restored, were hidden, or have lost their bytes.
	keys, restored, removed, lost atomic.Int64
	// futureDated counts the versions whose time of arrival is in the future, because this site's clock was ahead.
	futureDated atomic.Int64
}

// Promote makes a single replica or the whole standby writable. If the result is not done yet, repeating the request polls the same
// attempt. After a crash or an error, it begins again without harm.
func (s *Service) Promote(ctx context.Context, q adminapi.PromoteRequest) (out adminapi.Promotion, err error) {
	if err := s.requireUpgrade(); err != nil {
		return out, err
	}
	if q.DryRun && q.At.IsZero() {
		return out, refuse("--dry-run shows what a return to a time would change: pass --at")
	}
	if q.Bucket != "" {
		if !q.At.IsZero() || q.DisableKeys || q.Again {
			return out, refuse("a single replica keeps no earlier states and has no copied keys, so --bucket goes with no other option")
		}
		return adminapi.Promotion{IsDone: true, Health: health.Sanitize(health.OfBucket(s.health.get(ctx), q.Bucket))}, s.promoteSingle(ctx, q.Bucket)
	}
	q.At = q.At.UTC().Truncate(time.Millisecond)
	p, err := s.joinPromotion(q)
	if err != nil {
		return out, err
	}
	select {
	case <-p.done:
		s.forgetPromotion(p)
		out.IsDone, out.Problems, out.Changes, err = true, p.problems, p.changes, p.err
	case <-time.After(promoteWait):
	case <-ctx.Done():
		return out, ctx.Err()
	}
	out.Keys, out.Restored, out.Removed, out.Lost = p.keys.Load(), p.restored.Load(), p.removed.Load(), p.lost.Load()
	if errors.Is(err, errFenced) {
		err = refuse("another `catena replicate promote` has taken over")
	}
	if err != nil || !out.IsDone {
		return out, err
	}
	var at time.Time
	if q.DryRun {
		at = q.At
	} else if out.Waiting, err = s.WaitingTargets(ctx); err != nil {
		return out, err
	}
	if !q.DryRun {
		if out.NewOperators, err = s.newOperators(ctx); err != nil {
			return out, err
		}
	}
	out.Standby, err = s.standbyStatus(ctx, at)
	return out, err
}

// joinPromotion returns this gateway's attempt for a request, and starts one if there is none. It cancels the attempt for a
// different request.
func (s *Service) joinPromotion(q adminapi.PromoteRequest) (*promotion, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.lifetime.Err(); err != nil {
		return nil, err
	}
	if p := s.promotions[q.DryRun]; p != nil {
		if p.request == q {
			return p, nil
		}
		p.cancel()
	}
	ctx, cancel := context.WithCancel(s.lifetime)
	p := &promotion{request: q, cancel: cancel, done: make(chan struct{})}
	s.promotions[q.DryRun] = p
	s.workers.Go(func() {
		defer close(p.done)
		defer cancel()
		if q.DryRun {
			p.err = s.previewPromotion(ctx, p)
			return
		}
		p.err = s.promote(ctx, p)
		if p.err == nil {
			p.err = s.countOnlyCopies(ctx, q)
		}
	})
	return p, nil
}

// countOnlyCopies counts again the hidden versions that may exist nowhere else. That is slow, so the command waits for it only if
// its output depends on it: clients have written to this site, or it is about to say that no write is missing.
func (s *Service) countOnlyCopies(ctx context.Context, q adminapi.PromoteRequest) error {
	in, err := inboundRecord.read(ctx, s.records)
	if err == nil && in != nil && !in.HadData && !q.Again && !in.Report.IsFinal {
		s.needsRecount.Store(true)
		return nil
	}
	if err := s.recount(ctx); err != nil {
		return fmt.Errorf("this site is writable, but cannot count its hidden writes; see `catena replicate kept list --only-copies`: %w", err)
	}
	return nil
}

func (s *Service) forgetPromotion(p *promotion) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.promotions[p.request.DryRun] == p {
		delete(s.promotions, p.request.DryRun)
	}
}

func (s *Service) promote(ctx context.Context, p *promotion) error {
	if err := cmp.Or(s.checkFinal(ctx, p.request), s.checkOperators(ctx, p.request)); err != nil {
		return err
	}
	in, past, err := s.beginPromotion(ctx, p.request)
	if err != nil {
		return err
	}
	if err := s.checkFinal(ctx, p.request); err != nil {
		return err
	}
	if in.State == adminapi.SitePromoted { // an earlier attempt may have stopped before its last step
		p.problems = in.Problems
		return s.endPromotion(ctx, in)
	}
	if in, err = s.fenceSource(ctx, in); err != nil {
		return err
	}
	if err := s.checkOperators(ctx, p.request); err != nil { // check again, now that the source can add no more
		return err
	}
	a := &applier{Service: s, in: in}
	if past != nil {
		if err := s.stopRecording(ctx); err != nil {
			return err
		}
		if a.rewound, err = s.rewindAll(ctx, in, p); err != nil {
			return err
		}
		if n := p.futureDated.Load(); n > 0 {
			a.problems.add("%d versions arrived while a clock of this site was ahead, so they count as later. `catena replicate kept list` has them", n)
		}
		if err := a.apply(ctx, past); err != nil {
			return err
		}
	}
	if in.DisableKeys {
		if err := a.disableKeys(ctx); err != nil {
			return err
		}
	}
	if err := a.startRecording(ctx); err != nil {
		return err
	}
	p.problems = a.problems
	if err := s.openAll(ctx, in); err != nil {
		return err
	}
	in, err = s.changeAttempt(ctx, in, func(in *inbound) { in.State, in.Problems = adminapi.SitePromoted, a.problems })
	if err != nil {
		return err
	}
	s.cfg.Logger.Warn("promoted this standby", "at", in.RestoreTo, "complete_up_to", in.Report.CompleteUpTo, "keys_disabled", in.DisableKeys)
	return s.endPromotion(ctx, in)
}

// beginPromotion records the attempt, which makes the source's calls fail. It returns the catalog of the time to restore, or nil.
// If the request repeats a promotion that has ended, it changes nothing, and the state of the result is promoted.
func (s *Service) beginPromotion(ctx context.Context, q adminapi.PromoteRequest) (in *inbound, past catalog, err error) {
	attempt, err := s.cfg.Backend.NewRun()
	if err != nil {
		return nil, nil, err
	}
	out, err := outboundRecord.read(ctx, s.records)
	if err != nil {
		return nil, nil, err
	}
	in, err = inboundRecord.update(ctx, s.records, func(in *inbound) (*inbound, error) {
		if in == nil {
			return s.rebuildInbound(ctx, q, attempt)
		}
		isRepeated := !q.Again && (q.At.IsZero() || q.At.Equal(in.RestoreTo)) && (!q.DisableKeys || in.DisableKeys)
		if in.State == adminapi.SitePromoted && isRepeated && out == nil {
			return in, nil
		}
		if err := checkPromotion(in, out, q); err != nil {
			return nil, err
		}
		in.State, in.Attempt, in.DisableKeys = adminapi.SitePromoting, attempt, in.DisableKeys || q.DisableKeys
		if !q.At.IsZero() {
			in.RestoreTo = q.At
		}
		var err error
		past, err = s.catalogs.catalogAt(ctx, in.RestoreTo) // before any change, because the log may be unreadable
		return in, err
	})
	return in, past, err
}

// rebuildInbound returns the record for a standby that has lost its own in a recovery. It infers the pairing from a bucket.
func (s *Service) rebuildInbound(ctx context.Context, q adminapi.PromoteRequest, attempt uint64) (*inbound, error) {
	records, err := s.cfg.Backend.AllBuckets(ctx)
	if err != nil {
		return nil, err
	}
	for _, rec := range records {
		m := rec.Migration
		// A single replica keeps nothing, and a bucket that is frozen for a handover belongs to a source.
		isOfStandby := m.State == tablet.ReplicaFollowing && m.Keep > 0 && m.Source != handoverSource
		if isOfStandby && q.At.IsZero() {
			keep := time.Duration(m.Keep) * time.Millisecond
			return &inbound{State: adminapi.SitePromoting, Pairing: m.Source, Keep: keep, Attempt: attempt, DisableKeys: q.DisableKeys}, nil
		}
	}
	return nil, refuse("this site is not a standby, or has lost its history. Name a single replica with --bucket")
}

// checkPromotion returns why a promotion is refused. out is nil unless this site has a standby of its own.
func checkPromotion(in *inbound, out *outbound, q adminapi.PromoteRequest) error {
	isPromoted, earliest := in.State == adminapi.SitePromoted, in.earliest()
	switch {
	case isPromoted && out != nil:
		return refuse("this site is not a standby: it has one at %s. To correct the time of its own promotion, run `catena replicate unpair` first", out.Endpoint)
	case isPromoted && q.Again && q.At.IsZero():
		return refuse("--again needs the time to return to: pass --at")
	case isPromoted && !q.Again && (q.At.IsZero() || q.At.Equal(in.RestoreTo)):
		return refuse("this site has been promoted already. Disable keys with `catena account disable-keys`")
	case isPromoted && !q.Again:
		return refuse("this site has been promoted already. With --again it returns to the other time. The objects and buckets that clients have " +
			"added since are then hidden and kept, but their changes of identities and settings are lost")
	case !isPromoted && (q.At.IsZero() || q.At.Equal(in.RestoreTo)):
		return nil
	case q.At.After(now()):
		return refuse("%s is in the future: the standby's clock shows %s", formatTime(q.At), formatTime(now()))
	case !in.FencedAt.IsZero() && q.At.After(in.FencedAt):
		return refuse("the last state that came from the source is that of %s", formatTime(in.FencedAt))
	case earliest.IsZero():
		return refuse("this site has no earlier states: it has never had the source's whole catalog, or has freed what it had kept")
	case q.At.Before(earliest):
		return refuse("the earliest state that this site has is that of %s", formatTime(earliest))
	}
	return nil
}

// changeAttempt changes the record unless another attempt has begun.
func (s *Service) changeAttempt(ctx context.Context, mine *inbound, change func(*inbound)) (*inbound, error) {
	return inboundRecord.update(ctx, s.records, func(in *inbound) (*inbound, error) {
		if in == nil || in.Attempt != mine.Attempt {
			return nil, errFenced
		}
		change(in)
		return in, nil
	})
}

// checkAttempt returns errFenced if another attempt has begun. Callers use it inside the compare-and-set of another record. If it
// succeeds, their change either commits before the newer attempt fences that record, or fails.
func (s *Service) checkAttempt(ctx context.Context, mine *inbound) error {
	in, err := inboundRecord.read(ctx, s.records)
	if err == nil && (in == nil || in.Attempt != mine.Attempt) {
		return errFenced
	}
	return err
}

// fenceSource makes the attempt the only writer of the directory and of all buckets. That shuts out the source, clients and earlier
// attempts. It then stores the last progress report, which can no longer change.
func (s *Service) fenceSource(ctx context.Context, in *inbound) (*inbound, error) {
	err := s.cfg.Directory.Update(ctx, nil, func(tx *iam.Tx) error {
		if err := s.checkAttempt(ctx, in); err != nil {
			return err
		}
		return tx.SetSite(iam.Site{IsReadOnly: true, IsStandby: true, Writer: directoryWriter(in)})
	})
	if err != nil {
		return nil, err
	}
	// A request in flight can rename a bucket that a pass has listed, so passes repeat until one finds nothing to change.
	for isChanged := true; isChanged; {
		var changes atomic.Int64
		err := s.eachReplicaChange(ctx, in.isTakenByPromotion, func(rec *tablet.Record) error {
			m := &rec.Migration
			if m.Run != in.Attempt {
				changes.Add(1)
			}
			if !m.IsReplication {
				m.IsReplication, m.Shared = true, nothingShared
			}
			if m.State != tablet.ReplicaDeleted {
				m.State = tablet.ReplicaRewinding
			}
			m.Source, m.Run, m.Keep = in.promotedSource(), in.Attempt, in.Keep.Milliseconds()
			return s.checkAttempt(ctx, in)
		})
		if err != nil {
			return nil, err
		}
		isChanged = changes.Load() > 0
	}
	last, err := s.reports.at(ctx, in, in.RestoreTo)
	if err != nil {
		return nil, err
	}
	return s.changeAttempt(ctx, in, func(in *inbound) {
		in.Report = last
		if in.FencedAt.IsZero() {
			in.FencedAt = now()
		}
	})
}

// isTakenByPromotion reports whether a promotion fences a bucket. One to an earlier time also takes the buckets that were added
// here, so that it can hide them, except those of an unfinished migration.
func (in *inbound) isTakenByPromotion(m tablet.Migration) bool {
	if in.RestoreTo.IsZero() {
		return m.Source == in.Pairing || m.Source == in.promotedSource()
	}
	return m.IsReplica() || !m.IsUnfinished()
}

// rewindAll restores all buckets to the time of the promotion. It includes hidden ones, or the lock of a later version could keep
// them from being freed.
func (s *Service) rewindAll(ctx context.Context, in *inbound, p *promotion) (map[chain.BucketID]bucketNeeds, error) {
	records, err := s.cfg.Backend.AllBuckets(ctx)
	if err != nil {
		return nil, err
	}
	rewound := map[chain.BucketID]bucketNeeds{}
	for name, rec := range records {
		if rec.Migration.Run != in.Attempt {
			continue
		}
		if rewound[rec.ID], err = s.rewindBucket(ctx, in, p, name); err != nil {
			return nil, fmt.Errorf("bucket %s: %w", name, err)
		}
	}
	return rewound, nil
}

// openAll makes the tablets of all buckets accept the writes of clients. The gateways refuse those until endPromotion.
func (s *Service) openAll(ctx context.Context, in *inbound) error {
	records, err := s.cfg.Backend.AllBuckets(ctx)
	if err != nil {
		return err
	}
	for name, rec := range records {
		if rec.Migration.Run != in.Attempt || isDeletedBucket(name) {
			continue
		}
		if err := s.openForClients(ctx, name, in.Attempt); err != nil {
			return fmt.Errorf("bucket %s: %w", name, err)
		}
	}
	return nil
}

// endPromotion lets clients write.
func (s *Service) endPromotion(ctx context.Context, in *inbound) error {
	return s.cfg.Directory.Update(ctx, nil, func(tx *iam.Tx) error {
		if tx.Site().Writer != directoryWriter(in) {
			return nil
		}
		return tx.SetSite(iam.Site{})
	})
}

package replicate

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"catena/cmd/internal/events/registry"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/replicate/foreign"
	"catena/cmd/internal/replicate/remote"
	"catena/cmd/internal/replicate/rule"
	"catena/cmd/internal/replicate/writer"
	"catena/s3api/cluster"
	"catena/s3api/objects"
)

// This file has the operator's commands: add, change, pause, resume, resync and remove a replication.
//
// They return an *adminapi.Refusal for a request that retrying does not help. Their argument name is the id, ARN, URL or endpoint
// of a target. It may be empty if the bucket has only one.
//
// A paused replication and a held one both send nothing. An operator pauses it. The service holds it when the target may have newer
// data than this site, and the operator must then agree to overwrite that.

// PutOptions are the options of Put.
type PutOptions struct {
	// DryRun stores nothing, and sends nothing to the target.
	DryRun bool
	// Keep names the settings that an existing replication keeps. See rule.SettingNames.
	Keep []string
	// HoldCause makes a new replication begin as held. It is a value for rule.HoldReason.Cause, or empty.
	HoldCause string
	// IsHandedOver is set after a planned switch of sites. The old site has written the target until then, and this one has all its
	// writes.
	IsHandedOver bool
}

// PutResult is the result of Put and Resync.
type PutResult struct {
	Replication      rule.Replication
	IsNew, IsChanged bool
	// Changes has a line for each setting of an existing replication that Put has changed.
	Changes []string
	// Notes has a sentence for each thing that the operator should know.
	Notes []string
	// HeldReason is set if Put has left the replication held. It tells the operator why, and what to do.
	HeldReason string
}

// List returns the replications of a bucket, or of all if bucket is empty. It sets IsPaused for a held one too.
func (s *Service) List(ctx context.Context, bucket string) ([]rule.Replication, error) {
	records, err := s.readReplications(ctx, bucket)
	var all []rule.Replication
	for _, r := range records {
		r.IsPaused = r.IsPaused || s.isHeld(&r.Replication)
		all = append(all, r.Replication)
	}
	return all, err
}

// Find returns one replication of a bucket.
func (s *Service) Find(ctx context.Context, bucket, name string) (rule.Replication, error) {
	r, err := s.find(ctx, bucket, name)
	return r.Replication, err
}

// isHeld reports whether a replication must not send, because the target may have newer data. That is so if the cluster has been
// recovered since the operator started the replication. Each other cause stores heldRecoveryID, which matches no cluster.
func (s *Service) isHeld(r *rule.Replication) bool {
	return r.RecoveryID != s.cfg.RecoveryID() || s.mustHold.Load()
}

// Put adds a replication, or changes the one with the same bucket and target. An empty secret keeps the stored one. It probes the
// target, unless nothing changes or the target is the standby. It neither pauses nor resumes an existing replication. If another
// site writes to the target, this one takes it over, unless that would overwrite newer objects.
func (s *Service) Put(ctx context.Context, r rule.Replication, secret string, o PutOptions) (PutResult, error) {
	if !s.cfg.Allowed() {
		return PutResult{}, refusal(registry.ErrNeedsUpgrade)
	}
	if err := r.Normalize(); err != nil {
		return PutResult{}, refusal(err)
	}
	bucket, err := s.cfg.Backend.Bucket(ctx, r.Bucket)
	if err != nil {
		return PutResult{}, err
	}
	r.BucketID, r.BucketCreated, r.ID = bucket.ID, bucket.Created.UTC(), idOf(bucket.ID, &r.Target)
	old, err := s.readReplication(ctx, r.ID)
	if err != nil {
		return PutResult{}, err
	}
	s.setServiceFields(&r, old)
	if old == nil && o.HoldCause != "" {
		r.RecoveryID, r.HoldReason = heldRecoveryID, rule.HoldReason{Cause: o.HoldCause}
	}
	if old != nil {
		if err := r.KeepSettings(&old.Replication, o.Keep); err != nil {
			return PutResult{}, refusal(err)
		}
	}
	if old != nil && old.Target.AccessKey == r.Target.AccessKey {
		secret = cmp.Or(secret, old.secret())
	}
	out := PutResult{Replication: r, IsNew: old == nil, IsChanged: old == nil || old.err != nil || secret != old.secret() || !isSameJSON(r, old.Replication)}
	switch {
	case secret == "":
		return out, refusal(errors.New("the target's secret key is missing"))
	case !out.IsChanged && s.isHeld(&r):
		out.HeldReason = heldReason(&r)
		return out, nil
	case !out.IsChanged && o.DryRun:
		return out, nil
	case !out.IsChanged:
		return out, s.requestTakeOver(ctx, &r, false)
	case old != nil && old.Pairing != r.Pairing && old.IsToStandby():
		return out, errGoesToStandby(&old.Replication)
	}
	out.Changes = changesOf(old, &r, secret)
	replaced, err := s.checkConflicts(ctx, &r, bucket)
	if err != nil || o.DryRun {
		return out, err
	}
	if out.Notes, err = s.probe(ctx, &r, secret, bucket); err != nil {
		return out, err
	}
	if out.IsNew && o.HoldCause == "" && !o.IsHandedOver { // neither needs the advice to copy back
		if err := s.protectExisting(ctx, &r, secret, len(replaced) > 0, &out); err != nil {
			return out, err
		}
	}
	for _, earlier := range replaced {
		if err := s.remove(ctx, &earlier); err != nil {
			return out, err
		}
	}
	if err := s.requestTakeOver(ctx, &r, out.IsNew); err != nil {
		return out, err
	}
	if out.Replication, err = s.save(ctx, r, secret); err != nil || r.IsToStandby() {
		return out, err
	}
	err = s.awaitTakeOver(ctx, &out)
	return out, err
}

// changesOf describes each changed setting for the operator. It returns nil if old is nil.
func changesOf(old *storedReplication, r *rule.Replication, secret string) []string {
	if old == nil {
		return nil
	}
	lines := r.ChangesSince(&old.Replication)
	if r.Target.AccessKey != old.Target.AccessKey || secret != old.secret() {
		lines = append(lines, "the target's keys")
	}
	return lines
}

// setServiceFields sets the fields that an operator does not enter. old may be nil.
func (s *Service) setServiceFields(r *rule.Replication, old *storedReplication) {
	if old == nil {
		r.Created, r.Revision, r.RecoveryID = time.Now().UTC(), 1, s.cfg.RecoveryID()
		r.Target.IsCatena, r.Target.Features = r.IsToStandby(), rule.Features{}
		return
	}
	s.keepState(r, old)
	r.Target.IsCatena, r.Target.Features = old.Target.IsCatena || r.IsToStandby(), old.Target.Features
	if old.err != nil { // its recovery id cannot be read, so assume a recovery
		r.Created, r.RecoveryID = time.Now().UTC(), heldRecoveryID
	}
}

// keepState copies the fields that the service has set. It ends a hold if adding the target again is the way out of that.
func (s *Service) keepState(r *rule.Replication, old *storedReplication) {
	r.Created, r.Revision, r.ResumedAt, r.IsPaused = old.Created, old.Revision, old.ResumedAt, old.IsPaused
	r.RecoveryID, r.HoldReason = old.RecoveryID, old.HoldReason
	if r.HoldReason.EndsWithAdd() {
		r.RecoveryID, r.HoldReason = s.cfg.RecoveryID(), rule.HoldReason{}
	}
}

func isSameJSON(a, b any) bool {
	textA, errA := json.Marshal(a)
	textB, errB := json.Marshal(b)
	return errA == nil && errB == nil && bytes.Equal(textA, textB)
}

func errGoesToStandby(r *rule.Replication) error {
	return refusal(fmt.Errorf("the bucket %s goes to %s because that is the standby of this site; `catena replicate unpair` ends that", r.Bucket, r.Target.Endpoint))
}

func errCopyOfCopy(bucket string) error {
	return refusal(fmt.Errorf("the bucket %s is itself a replica or an unfinished migration. Two-way replication is not supported, and copies of "+
		"copies could form a loop; add the target at its source, or finish the migration first", bucket))
}

// checkConflicts refuses a replication that would form a loop, or share its target with another bucket. It returns the replications
// that r replaces: those of a deleted bucket of the same name, with the same target.
func (s *Service) checkConflicts(ctx context.Context, r *rule.Replication, bucket objects.Bucket) (replaced []storedReplication, err error) {
	if bucket.IsMigrating && !r.IsToStandby() {
		return nil, errCopyOfCopy(r.Bucket)
	}
	records, err := s.readReplications(ctx, "")
	for _, other := range records {
		if r.IsToStandby() && other.Pairing == r.Pairing && other.err == nil && s.isHeld(&other.Replication) {
			r.RecoveryID = other.RecoveryID // all replications to a standby are held together
		}
		switch {
		case other.ID == r.ID || other.Target.URL() != r.Target.URL():
		case other.Bucket == r.Bucket:
			replaced = append(replaced, other)
		default:
			return nil, refusal(fmt.Errorf("%s already gets the bucket %s, and two buckets would overwrite each other", r.Target.URL(), other.Bucket))
		}
	}
	return replaced, err
}

// probe finds out what the target is and what it can keep, and records that in r. It returns notes for the operator.
func (s *Service) probe(ctx context.Context, r *rule.Replication, secret string, bucket objects.Bucket) (notes []string, err error) {
	a, err := s.accessTo(*r, secret)
	if err != nil {
		return nil, refusal(err)
	}
	if r.IsToStandby() {
		return nil, nil
	}
	if isReadOnly, err := s.checkReadOnly(ctx); err != nil || isReadOnly {
		return nil, cmp.Or(err, refusal(errors.New("this site is read-only, so it writes to no target")))
	}
	notes, err = s.probeTarget(ctx, a, &r.Target, bucket)
	if err != nil {
		return nil, &adminapi.Refusal{Reason: r.Target.URL() + ": " + redact(err, secret), Cause: adminapi.CauseProbeFailed}
	}
	if r.Target.IsCatena && slices.ContainsFunc(r.Rules, func(r rule.Rule) bool { return r.StorageClass != "" }) {
		notes = append(notes, "A Catena stores the copies in the default class of its bucket.")
	}
	if !r.Target.IsCatena {
		notes = append(notes, s.cfg.ForeignSchedule.estimate())
	}
	if len(r.Rules) > 0 && !r.Rules.HasDeletes() {
		notes = append(notes, "What is deleted here for good stays at the target.")
	}
	if r.Target.IsPlaintext() {
		notes = append(notes, "The address has no TLS, so all objects cross the network as plaintext, even encrypted ones.")
	}
	return append(notes, "Objects with a customer's key (SSE-C) cannot be copied, and are listed as failed."), nil
}

func (s *Service) probeTarget(ctx context.Context, a access, t *rule.Target, bucket objects.Bucket) ([]string, error) {
	if s.cfg.DialPeer != nil && !t.Features.IsProbed { // a Catena that was first probed as a foreign target stays one
		notes, err := s.cfg.DialPeer(a.Access).Prepare(ctx, bucket, false)
		if t.IsCatena || !errors.Is(err, remote.ErrNotCatena) {
			t.IsCatena = true
			return notes, err
		}
	}
	dest, err := foreign.New(a.Access, s.bucketOf(&a.Replication), a.streams)
	if err != nil {
		return nil, err
	}
	findings, err := dest.Probe(ctx, bucket)
	t.Features = findings.Features
	return findings.Notes, err
}

// save stores a replication, and returns once the bucket's tablets write change rows for it.
func (s *Service) save(ctx context.Context, wanted rule.Replication, secret string) (r rule.Replication, err error) {
	isNew := false
	err = s.cfg.Registry.Update(ctx, replicationSpace, wanted.ID, func(e *registry.Entry) (*registry.Entry, error) {
		r, isNew = wanted, e == nil
		if !isNew {
			if old := decodeReplication(*e); old.err == nil { // it may have changed during the probe
				s.keepState(&r, &old)
				if changesWhatIsCopied(&old.Replication, &r) {
					r.Revision++
				}
			}
		}
		public, err := json.Marshal(r)
		return &registry.Entry{Public: public, Secret: []byte(secret)}, err
	})
	if err != nil {
		return r, err
	}
	err = s.apply(ctx, &r)
	if errors.Is(err, cluster.ErrSubscribers) && isNew {
		return r, refusal(errors.Join(err, s.remove(ctx, &storedReplication{Replication: r})))
	}
	return r, err
}

// changesWhatIsCopied reports whether the target should have other contents after a change of settings. No change row covers that
// difference, so everything must be compared again.
func changesWhatIsCopied(old, r *rule.Replication) bool {
	return !isSameJSON(r.Rules, old.Rules) || !isSameJSON(r.Target.Features, old.Target.Features) || r.Prune != old.Prune || r.Pairing != old.Pairing
}

// apply puts a stored change into effect. The other gateways follow within staleAfter.
func (s *Service) apply(ctx context.Context, r *rule.Replication) error {
	err := s.subscribe(ctx, s.bucketOf(r), r.ID)
	s.refresh(ctx)
	return err
}

func (s *Service) change(ctx context.Context, r *storedReplication, change func(*rule.Replication) error) error {
	if err := s.changeReplication(ctx, r, change); err != nil {
		return err
	}
	return s.apply(ctx, &r.Replication)
}

func replaceRules(r *rule.Replication, rules rule.Rules) error {
	if r.IsToStandby() {
		return errGoesToStandby(r)
	}
	if len(rules)+len(r.Rules) > 0 && !isSameJSON(rules, r.Rules) {
		r.Rules = rules
		r.Revision++
	}
	return nil
}

// SetPaused pauses or resumes a replication. Changes are still recorded. It refuses to resume a held one.
func (s *Service) SetPaused(ctx context.Context, bucket, name string, isPaused bool) error {
	r, err := s.find(ctx, bucket, name)
	if err != nil {
		return err
	}
	return s.change(ctx, &r, func(r *rule.Replication) error {
		if !isPaused && s.isHeld(r) {
			return refusal(errors.New(heldReason(r)))
		}
		r.IsPaused = isPaused
		return nil
	})
}

// heldReason tells the operator why a replication is held, and which commands end that.
func heldReason(r *rule.Replication) string {
	names := r.Bucket + " --to " + r.Target.URL()
	if r.HoldReason.Cause == rule.HoldRestored { // copy-back would fetch what the operator has just undone
		return r.HoldReason.String() + ". Once you are sure of that time, replace those writes with `catena replicate resume " + names + " --overwrite`"
	}
	text := r.HoldReason.String() + ". Fetch what only the target has with `catena replicate copy-back " + names +
		"`, and then go on with `catena replicate resume " + names + " --overwrite`"
	if r.HoldReason.Cause == rule.HoldReplaced {
		text += ". If the other site is to keep the target, run `catena replicate remove " + names + "` instead"
	}
	return text
}

// HoldReplications holds all replications. Package standby calls it when it finds that this cluster has been rolled back.
func (s *Service) HoldReplications(ctx context.Context) error {
	err := s.holdAll(ctx)
	s.refresh(ctx)
	return err
}

// ResumeAndOverwrite resumes a replication even if it is held. The versions here then replace those at the target.
func (s *Service) ResumeAndOverwrite(ctx context.Context, bucket, name string) error {
	r, err := s.find(ctx, bucket, name)
	if err != nil {
		return err
	}
	if s.isHeld(&r.Replication) && !r.IsToStandby() {
		err := s.changeWriterState(ctx, r.ID, func(state *writer.State) error {
			state.MayOverwrite = true
			return nil
		})
		if err != nil {
			return err
		}
	}
	return s.change(ctx, &r, func(r *rule.Replication) error {
		if s.isHeld(r) {
			r.Revision++ // start a resync, because a recovery may have lost change rows too
			r.ResumedAt = time.Now().UTC()
		}
		r.IsPaused, r.RecoveryID, r.HoldReason = false, s.cfg.RecoveryID(), rule.HoldReason{}
		return nil
	})
}

// Resync probes the target again, compares everything, and repeats what has failed.
func (s *Service) Resync(ctx context.Context, bucket, name string) (PutResult, error) {
	r, err := s.find(ctx, bucket, name)
	if err != nil {
		return PutResult{}, err
	}
	described, err := s.bucketOf(&r.Replication).Describe(ctx)
	if err = cmp.Or(r.err, err); err != nil {
		return PutResult{}, refusal(err)
	}
	notes, err := s.probe(ctx, &r.Replication, r.secret(), described)
	if err != nil {
		return PutResult{}, err
	}
	err = s.change(ctx, &r, func(stored *rule.Replication) error {
		stored.Target.IsCatena, stored.Target.Features = r.Target.IsCatena, r.Target.Features
		stored.Revision++
		return nil
	})
	return PutResult{Replication: r.Replication, IsChanged: true, Notes: notes}, err
}

// Remove ends a replication, and forgets its pending changes. The target keeps what it has.
func (s *Service) Remove(ctx context.Context, bucket, name string) error {
	r, err := s.find(ctx, bucket, name)
	if err != nil {
		return err
	}
	return s.remove(ctx, &r)
}

// RemoveUnlessStandby is like Remove, for the requests of operators and clients. Only package standby may remove a replication to
// the standby.
func (s *Service) RemoveUnlessStandby(ctx context.Context, bucket, name string) error {
	r, err := s.find(ctx, bucket, name)
	if err != nil {
		return err
	}
	if r.IsToStandby() {
		return errGoesToStandby(&r.Replication)
	}
	return s.remove(ctx, &r)
}

// remove deletes the stored replication first. If the rest is interrupted, dropOrphans removes the subscriber.
func (s *Service) remove(ctx context.Context, r *storedReplication) error {
	absent := func(*registry.Entry) (*registry.Entry, error) { return nil, nil }
	if err := s.cfg.Registry.Update(ctx, replicationSpace, r.ID, absent); err != nil {
		return err
	}
	if err := s.apply(ctx, &r.Replication); err != nil {
		return err
	}
	s.metrics.forget(&r.Replication)
	return errors.Join(s.cfg.Registry.Update(ctx, progressSpace, r.ID, absent), s.cfg.Registry.Update(ctx, writerSpace, r.ID, absent))
}

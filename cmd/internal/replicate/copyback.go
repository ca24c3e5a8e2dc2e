package replicate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"catena/cmd/internal/copying/plan"
	"catena/cmd/internal/copying/s3client"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/replicate/local"
	"catena/cmd/internal/replicate/rule"
	"catena/cmd/internal/replicate/writer"
)

// This file implements `catena replicate copy-back`, which fetches objects from the target after this site has lost them.
//
// It must never replace a newer write with an older copy. A foreign target dates a copy by its arrival, so its dates do not prove
// which side is newer. Where that stays unclear, the key is listed as failed, and the operator decides.

// copyBack fetches the current version of each key that is missing, older or unreadable here. It becomes a new version, and nothing
// is removed on either side.
func (j *job) copyBack(ctx context.Context) error {
	if j.HoldReason.Cause == rule.HoldRestored {
		return errors.New("this would undo the return to an earlier time. To correct that time, run `catena replicate promote --at TIME --again`. " +
			"Fetch single objects with a client")
	}
	if err := j.ensureTarget(ctx, 0); err != nil {
		return err
	}
	p, err := j.service.readProgress(ctx, j.ID)
	if err != nil {
		return err
	}
	j.wasCompared = p.Last != nil
	if j.isOtherBucket, err = j.hasOtherBucketWritten(ctx); err != nil {
		return err
	}
	omission, err := j.remote.CheckListing(ctx, j.Rules.Prefix())
	if err != nil {
		return err
	}
	j.update(func(s *adminapi.ReplicationJob) { s.Unlisted = omission })
	return j.eachKey(ctx, func(ctx context.Context, pair plan.Pair) error {
		if len(pair.Target) == 0 {
			return nil
		}
		there := pair.Target[len(pair.Target)-1]
		reason, err := j.reasonToFetch(ctx, pair.Source, there)
		if err != nil || reason == "" {
			return err
		}
		if !j.request.DryRun || s3client.MayBeArchived(there.Class) { // a dry run opens archived copies too, to list those that need a restore
			if err := j.fetch(ctx, pair.Source, there); err != nil {
				return fmt.Errorf("%s, and cannot be copied back: %w", reason, err)
			}
		}
		j.addFinding(&j.state.Found, pair.Key, reason)
		return nil
	})
}

// hasOtherBucketWritten reports whether another bucket had the target before this one, or has taken it over since.
func (j *job) hasOtherBucketWritten(ctx context.Context) (_ bool, err error) {
	if j.IsToStandby() { // it has no writer record
		return false, nil
	}
	if j.HoldReason.Cause == rule.HoldOtherBucket {
		return true, nil
	}
	var records []writer.Record
	for _, prefix := range j.recordPrefixes() {
		if records, err = j.appendRecord(ctx, records, prefix); err != nil {
			return false, err
		}
	}
	return slices.ContainsFunc(records, j.isOfOtherBucket), nil
}

// reasonToFetch returns why the target's current version should replace what is here, or "". versions are those here, oldest first.
func (j *job) reasonToFetch(ctx context.Context, versions []plan.Version, there plan.Version) (string, error) {
	if there.Marker {
		return "", nil
	}
	if len(versions) == 0 {
		return "it is missing here", nil
	}
	here := versions[len(versions)-1]
	isSame := !here.Marker && here.ETag == there.ETag
	if !isSame && !here.Marker && !j.Target.IsCatena { // its ETags may differ
		var err error
		if isSame, err = j.foreign.HasBytes(ctx, here); err != nil {
			return "", err
		}
	}
	isNewer := j.Target.IsCatena && there.Modified.After(here.Modified)
	if !isSame && !j.Target.IsCatena && mayBeNewer(there, here) {
		isEarlier, err := j.foreign.HasEarlier(ctx, versions)
		if err != nil {
			return "", err
		}
		isNewer = !isEarlier
	}
	switch {
	case isSame:
		return j.checkReadable(ctx, here)
	case j.isOtherBucket:
		return "", errors.New("both buckets have written it, so neither replaces the other; compare them with a client")
	case !isNewer:
		return "", j.requireReadable(ctx, here)
	case !j.Target.IsCatena && isFromFuture(here): // with versioning, a deletion would only add a marker, and nothing would be fetched
		return "", errors.New("it differs, and its date here is in the future, so either side may be newer. " +
			"Compare them with a client. To take the target's, upload it here")
	}
	if !j.Target.IsCatena && !here.Marker && here.ID == plan.NullID {
		if err := j.requireCopied(ctx, here); err != nil {
			return "", err
		}
	}
	return "it is older here", nil
}

// requireCopied returns an error if a version may never have reached the target. The target's copy may then be its predecessor, and
// without versioning, fetching that would destroy the version.
func (j *job) requireCopied(ctx context.Context, here plan.Version) error {
	feed, err := j.feed(ctx)
	if err != nil {
		return err
	}
	state, _, err := j.service.keyStateOf(ctx, feed, here.Key)
	if err != nil {
		return local.Error{Cause: err}
	}
	// A write from before the replication was added has no row until the first comparison has queued it.
	if state != keyIdle || !j.wasCompared && here.Modified.Before(j.Created) {
		return errors.New("it differs, and its last change here may not have been copied, so either side may be newer. " +
			"Compare them with a client. To take the target's, delete it here and repeat this command")
	}
	return nil
}

// requireReadable reports a lost version of which the target has only a predecessor. The operator must decide whether that will do.
func (j *job) requireReadable(ctx context.Context, here plan.Version) error {
	if here.Marker {
		return nil
	}
	loss, err := j.checkReadable(ctx, here)
	if loss != "" {
		return errors.New(loss + ", and the target has only an earlier version; fetch that with a client")
	}
	return err
}

// checkReadable returns a reason to fetch a version if it is listed here but its data is lost, or "". Opening a range is enough to
// find that out.
func (j *job) checkReadable(ctx context.Context, v plan.Version) (string, error) {
	o, err := j.source.Open(ctx, v)
	if errors.Is(err, local.ErrGone) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	defer o.Close()
	body, err := o.Range(ctx, 0, o.Size)
	if local.IsLost(err) {
		return "its data is lost here", nil
	}
	if err != nil {
		return "", err
	}
	return "", body.Close()
}

// fetch writes the target's version as a new version here, unless a client has written the key meanwhile.
func (j *job) fetch(ctx context.Context, versions []plan.Version, there plan.Version) error {
	var current *plan.Version
	if n := len(versions); n > 0 && !versions[n-1].Marker {
		current = &versions[n-1]
	}
	there, body, err := j.remote.Open(ctx, there)
	if err != nil {
		return err
	}
	defer body.Close()
	if j.request.DryRun {
		return nil
	}
	var parts []plan.Part
	if !j.Target.IsCatena {
		if parts, err = j.foreign.Parts(ctx, there); err != nil {
			return err
		}
	}
	if err := j.announceWrites(ctx); err != nil {
		return local.Error{Cause: err}
	}
	if err := j.source.Write(ctx, there, parts, body, current); err != nil {
		return err
	}
	j.update(func(s *adminapi.ReplicationJob) { s.Bytes += there.Size })
	return nil
}

// announceWrites makes all gateways ask the target before they send a new object, for the next hour. They would otherwise send each
// fetched object back, and a target with versioning would keep and bill it twice.
func (j *job) announceWrites(ctx context.Context) error {
	if time.Until(time.UnixMilli(j.copiesBackUntil.Load())) > time.Hour/2 {
		return nil
	}
	p, err := j.service.changeProgress(ctx, j.ID, func(p *progress) error {
		p.CopiesBackUntil = time.Now().Add(time.Hour).UTC()
		return nil
	})
	if err == nil {
		j.copiesBackUntil.Store(p.CopiesBackUntil.UnixMilli())
	}
	return err
}

package native

import (
	"context"
	"slices"
	"time"

	"catena/chain/tablet"
	"catena/cmd/internal/copying/plan"
	"catena/s3api/objects"
)

// This file keeps a source from destroying data at its standby by accident. The standby can have versions and locks that the source
// lacks, because the source has lost them or never had them. So a difference does not prove that a client has deleted anything.
//
// Before the source removes a version or weakens a lock there, it looks for evidence that a client asked for that. Without
// evidence, the lock stays, and the version is hidden as an only copy, which the standby keeps until its operator discards it.
//
// Another Catena than a standby gets only recorded deletions anyway, so UnconfirmedChanges is nil for it, and nothing is looked up.
// A variable named there is the copy at the target.

// replacements has the kinds of change that replace or remove the version with the id "null".
const replacements = tablet.Creations | tablet.Removals | tablet.ChangeMarker | tablet.ChangeExpireMarker

// clientChanges is the evidence of what clients have done to a key at this site.
type clientChanges struct {
	// unconfirmed has the key's change rows.
	unconfirmed []tablet.Change
	// sincePromotion has the states that clients have superseded since this site's own promotion. It covers the time before the
	// pairing, which has no change rows.
	sincePromotion []tablet.Object
}

// wasChangedByClient reports whether a client has superseded the state that a copy has, with one of these kinds of change.
func (k *keySync) wasChangedByClient(ctx context.Context, there plan.Version, kinds tablet.ChangeKind) (_ bool, err error) {
	isChange := func(c tablet.Change) bool { return c.VersionID == there.ID && c.Kind&kinds != 0 }
	if k.UnconfirmedChanges == nil || slices.ContainsFunc(k.Changes, isChange) {
		return true, nil
	}
	if k.evidence == nil {
		var r clientChanges
		if r.unconfirmed, err = k.UnconfirmedChanges(ctx, k.Key); err != nil {
			return false, err
		}
		if r.sincePromotion, err = k.Source.SupersededSincePromotion(ctx, k.Key); err != nil {
			return false, err
		}
		k.evidence = &r
	}
	isSameState := func(o tablet.Object) bool {
		hadLegalHold := !hasLegalHold(there) || o.Meta.Lock.Hold == tablet.HoldOn
		hadRetention := !isRetained(there) || o.Meta.Lock.Retention.Until >= there.RetainUntil.UnixMilli()
		return o.VersionID == there.ID && o.Modified == there.Modified.UnixMilli() && hadLegalHold && hadRetention
	}
	return slices.ContainsFunc(k.evidence.unconfirmed, isChange) || slices.ContainsFunc(k.evidence.sincePromotion, isSameState), nil
}

func hasLegalHold(v plan.Version) bool { return v.Details != nil && v.Hold }

func isRetained(v plan.Version) bool { return v.Details != nil && v.RetainUntil.After(time.Now()) }

// isInCompliance reports whether a version has a retention that nobody can weaken.
func isInCompliance(v plan.Version) bool {
	return isRetained(v) && v.LockMode == objects.Compliance.String()
}

// remove removes the copy of a version that this site lacks.
func (k *keySync) remove(ctx context.Context, there plan.Version) error {
	if k.UnconfirmedChanges != nil && isInCompliance(there) && !there.IsLost { // nobody can remove it, and that must not fail the key
		return nil
	}
	isDeleted, err := k.wasChangedByClient(ctx, there, tablet.Removals)
	if isDeleted && hasLegalHold(there) { // the client may not have known of the standby's legal hold
		isDeleted, err = k.wasChangedByClient(ctx, there, tablet.ChangeLegalHold)
	}
	if err != nil {
		return err
	}
	if isDeleted {
		return k.to.Remove(ctx, there.Key, there.ID)
	}
	return k.hideOnlyCopy(ctx, there.Key, there.ID)
}

// replacesOnlyCopy reports whether sending v would overwrite a different version with the same id, which no client has replaced
// here. there may be nil.
func (k *keySync) replacesOnlyCopy(ctx context.Context, v plan.Version, there *plan.Version) (bool, error) {
	if there == nil || there.ETag == v.ETag && there.Modified.Equal(v.Modified) {
		return false, nil
	}
	isReplaced, err := k.wasChangedByClient(ctx, *there, replacements)
	return !isReplaced, err
}

// withLocks adds the legal hold and the retention of a copy to its version, unless a client has weakened them here. there may be nil.
func (k *keySync) withLocks(ctx context.Context, v plan.Version, there *plan.Version) (plan.Version, error) {
	if k.UnconfirmedChanges == nil || there == nil || v.Marker {
		return v, nil
	}
	v.Details = new(*v.Details)
	if hasLegalHold(*there) && !v.Hold {
		isLifted, err := k.wasChangedByClient(ctx, *there, tablet.ChangeLegalHold)
		if err != nil {
			return v, err
		}
		v.Hold = !isLifted
	}
	isWeaker := isRetained(*there) && v.RetainUntil.Before(there.RetainUntil) || isInCompliance(*there) && !isInCompliance(v)
	if !isWeaker {
		return v, nil
	}
	isShortened, err := k.wasChangedByClient(ctx, *there, tablet.ChangeRetention)
	if !isShortened || isInCompliance(*there) {
		v.LockMode, v.RetainUntil = there.LockMode, there.RetainUntil
	}
	return v, err
}

package native

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"catena/cmd/internal/copying/imports"
	"catena/cmd/internal/copying/plan"
	"catena/cmd/internal/copying/protocol"
	"catena/cmd/internal/copying/transfer"
	"catena/cmd/internal/replicate/local"
	"catena/cmd/internal/replicate/remote"
	"catena/s3api/objects"
)

// This file makes another Catena have the same versions of a key as this site, in the same order. It sends them as the imports of a
// migration, which keep their ids, dates and ETags. A variable named there is the copy at the target.

// keySync is the work on one key.
type keySync struct {
	*Bucket
	remote.Task
	to   transfer.Destination
	work remote.Work
	// refusal is the first failure that concerns only one version. The other versions are copied nevertheless.
	refusal error
	// gone is set if a version was deleted here before it was sent.
	gone error
	// evidence is nil until wasChangedByClient needs it.
	evidence *clientChanges
}

// Sync implements remote.Bucket.
func (s *Bucket) Sync(ctx context.Context, t remote.Task) (remote.Work, error) {
	k := &keySync{Bucket: s, Task: t}
	var hasWritten atomic.Bool
	k.to.Sender = s.Streams.Sender()
	k.to.Write = func(_ context.Context, attempt func(*imports.Run) error) error {
		hasWritten.Store(true)
		return s.Peer.Write(attempt)
	}
	err := k.run(ctx)
	k.work.HasWritten = hasWritten.Load()
	return k.work, cmp.Or(err, k.refusal, k.gone)
}

func (k *keySync) run(ctx context.Context) error {
	copies, err := k.readCopies(ctx)
	if err != nil {
		return err
	}
	index := plan.NewHistory(plan.Pair{Target: copies})
	wanted, removals := k.wanted(k.Versions, copies), k.removals(copies)
	if err := k.repairCopies(ctx, wanted, copies); err != nil {
		return err
	}
	// Additions come first, so that the target does not lack both an old version and its successor.
	for _, v := range wanted {
		if err := k.classify(v, k.place(ctx, index, v)); err != nil {
			return err
		}
	}
	for _, v := range removals {
		if err := k.classify(v, k.remove(ctx, v)); err != nil {
			return err
		}
	}
	return nil
}

// readCopies returns the key's versions at the target. It assumes none for a small new object, which saves a round trip: the target
// ignores an import that it already has.
func (k *keySync) readCopies(ctx context.Context) ([]plan.Version, error) {
	if k.IsNew && len(k.Removed) == 0 && len(k.Versions) == 1 && !k.Versions[0].Marker && k.Versions[0].Size <= remote.SmallBody {
		return nil, nil
	}
	return k.versions(ctx, k.Key)
}

// classify records the failure of one version, or returns it if the others would fail too.
func (k *keySync) classify(v plan.Version, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, local.ErrGone):
		k.gone = err
		return nil
	case !errors.Is(err, local.ErrUnreadable) && !errors.Is(err, imports.ErrUnacceptable) && !errors.Is(err, imports.ErrLocked):
		return err
	case v.ID != plan.NullID:
		err = fmt.Errorf("version %s: %w", v.ID, err)
	}
	k.refusal = cmp.Or(k.refusal, err)
	return nil
}

// removals returns the copies to remove: those whose deletion was recorded here, if the rule copies such deletions.
func (k *keySync) removals(copies []plan.Version) []plan.Version {
	isRemoved := map[string]bool{}
	for _, id := range k.Removed {
		isRemoved[id] = true
	}
	for _, v := range k.Versions {
		delete(isRemoved, v.ID)
	}
	var removals []plan.Version
	for i, r := range k.Rules.Of(copies) {
		v := copies[i]
		// Removing a marker destroys nothing. But once all versions are gone here, it would uncover those that the target keeps.
		isUndelete := v.Marker && len(k.Versions) > 0
		if isRemoved[v.ID] && r != nil && (r.Deletes || isUndelete) {
			removals = append(removals, v)
		}
	}
	return removals
}

// place makes the copy of a version agree, and puts it above the older ones.
func (k *keySync) place(ctx context.Context, index *plan.History, v plan.Version) error {
	there := index.Copy(v.ID)
	if there != nil && slices.Contains(k.Damaged, v.ID) {
		there.IsLost = true
	}
	if isRetainedPlaintext(v, there) {
		return fmt.Errorf("%w: its copy lacks its encryption; run `catena kms encrypt` at the target too", imports.ErrLocked)
	}
	placed, err := k.to.Place(ctx, index, v, func(outdated *plan.Version) (plan.Version, error) { return k.importVersion(ctx, v, outdated) })
	if err != nil {
		return err
	}
	v, err = k.withLocks(ctx, placed.Version, there)
	if err != nil || k.hasAttributes(v, placed.Copy) {
		return err
	}
	return k.setAttributes(ctx, v, placed.Copy)
}

// isRetainedPlaintext reports whether a version was encrypted after it was copied, and the mode Compliance keeps that copy from being replaced.
func isRetainedPlaintext(v plan.Version, there *plan.Version) bool {
	return there != nil && v.Encryption != "" && there.Encryption == "" && v.ETag == there.ETag &&
		there.LockMode == objects.Compliance.String() && there.RetainUntil.After(time.Now())
}

func (k *keySync) setAttributes(ctx context.Context, v plan.Version, there plan.Attributes) error {
	wanted := protocol.FromPlan(v)
	if there.Hold && !v.Hold {
		wanted.Lock.Hold = objects.HoldOff
	}
	switch {
	case !k.CopiesACLs:
		wanted.ACL = ""
	case there.ACL != "" && v.ACL == "":
		wanted.ACL = "private"
	}
	return k.to.SetAttributes(ctx, wanted)
}

// importVersion sends a version, and returns what it has read. there is its outdated copy, or nil.
func (k *keySync) importVersion(ctx context.Context, v plan.Version, there *plan.Version) (plan.Version, error) {
	hidesOnlyCopy, err := k.replacesOnlyCopy(ctx, v, there)
	if err != nil {
		return v, err
	}
	if v.Marker {
		if hidesOnlyCopy {
			if err := k.hideOnlyCopy(ctx, v.Key, v.ID); err != nil {
				return v, err
			}
		}
		marker := protocol.Version{Key: v.Key, ID: v.ID, IsMarker: true, Modified: v.Modified}
		return protocol.ToPlan(marker), k.to.Import(ctx, marker, nil, nil)
	}
	o, err := k.Source.Open(ctx, v)
	if err != nil {
		return v, err
	}
	defer o.Close()
	switch {
	case hidesOnlyCopy:
		err = k.removeBeforeReplacing(ctx, o, k.hideOnlyCopy)
	case there != nil && there.ETag == o.ETag && there.Modified.Equal(o.Modified): // an import would take it for the same version
		err = k.removeBeforeReplacing(ctx, o, k.to.Remove)
	}
	if err != nil {
		return v, err
	}
	parts, err := o.Parts(ctx)
	if err != nil {
		return v, err
	}
	if err := k.to.Import(ctx, o.Version, parts, o.Range); err != nil {
		return v, err
	}
	k.work.Objects++
	k.work.Bytes += o.Size
	return protocol.ToPlan(o.Version), nil
}

// removeBeforeReplacing removes the copy that a version is to replace. It reads the whole version first, since the copy may be the
// last good one.
func (k *keySync) removeBeforeReplacing(ctx context.Context, o *local.Object, remove func(ctx context.Context, key, id string) error) error {
	if _, err := o.MD5(ctx, 0, o.Size); err != nil {
		return err
	}
	return remove(ctx, o.Key, o.ID)
}

func (k *keySync) hideOnlyCopy(ctx context.Context, key, id string) error {
	return k.to.Write(ctx, func(run *imports.Run) error { return run.HideOnlyCopy(ctx, key, id) })
}

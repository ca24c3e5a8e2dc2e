package replicate

import (
	"context"
	"errors"
	"slices"

	"catena/chain/tablet"
	"catena/cmd/internal/copying/plan"
	"catena/cmd/internal/replicate/local"
	"catena/cmd/internal/replicate/remote"
)

// This file handles a version that was changed, and then deleted before the change was copied. For example, a client sets a tag and
// then deletes the version. The copier cannot send the tag any more. If it just dropped that change row, the status would call the
// copy complete up to a time at which the version had the tag, while the target has it without. So the row counts as copied only
// together with the later deletion.

// trigger has the change rows that cause a key to be synced. It is zero if something else does, such as a recheck.
type trigger struct {
	feed    tablet.FeedID
	changes []tablet.Change
}

// mayNameDeletedVersion reports whether a row may concern a version that the task lacks.
func (why trigger) mayNameDeletedVersion(t *remote.Task) bool {
	return slices.ContainsFunc(why.changes, func(change tablet.Change) bool {
		switch {
		case change.Kind&tablet.Removals != 0:
			return false
		case change.VersionID == "": // a comparison has queued the whole key, and a target that lacks it has nothing to delete
			return !t.IsNew || len(t.Versions) == 0
		}
		return !slices.ContainsFunc(t.Versions, func(v plan.Version) bool { return v.ID == change.VersionID })
	})
}

// addLaterRemovals adds to a task the deletions that were recorded after its rows. The caller must have read t.Versions first, so
// that each deletion that they reflect has a row by now. Failed rows count too, because they may be retried only after the task's
// rows.
func (c *copier) addLaterRemovals(ctx context.Context, t *remote.Task, why trigger) error {
	if !why.mayNameDeletedVersion(t) {
		return nil
	}
	// The failed rows are read first, so that one that is repeated meanwhile is found among the pending ones.
	failed, err := c.service.changeRowsOf(ctx, why.feed, t.Key, keyFailed, tablet.MaxPage)
	if err != nil {
		return local.Error{Cause: err}
	}
	pending, err := c.service.changeRowsOf(ctx, why.feed, t.Key, keyPending, tablet.MaxPage)
	if err != nil {
		return local.Error{Cause: err}
	}
	failed = slices.DeleteFunc(failed, func(row tablet.Change) bool { return !why.namesVersion(row.VersionID) })
	t.Removed = slices.Concat(t.Removed, removedIDs(failed), removedIDs(pending))
	return nil
}

func (why trigger) namesVersion(id string) bool {
	return slices.ContainsFunc(why.changes, func(change tablet.Change) bool { return change.VersionID == id })
}

// unconfirmedChanges returns the pending and the failed change rows of a key, at most tablet.MaxPage of each. It finds none once
// the bucket is gone. Omitting further rows is safe: a standby keeps a version, or its lock, unless it finds the client's change
// among them.
func (c *copier) unconfirmedChanges(ctx context.Context, key string) (all []tablet.Change, _ error) {
	feed, err := c.feed(ctx)
	if errors.Is(err, local.ErrGone) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	for _, state := range []keyState{keyPending, keyFailed} {
		rows, err := c.service.changeRowsOf(ctx, feed, key, state, tablet.MaxPage)
		if err != nil {
			return nil, local.Error{Cause: err}
		}
		all = append(all, rows...)
	}
	return all, nil
}

func removedIDs(changes []tablet.Change) (ids []string) {
	for i := range changes {
		if changes[i].Kind&tablet.Removals != 0 {
			ids = append(ids, changes[i].VersionID)
		}
	}
	return ids
}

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

// A change of a version that has since been deleted cannot be copied. It counts as copied only together with that deletion,
// because the target would otherwise keep the version as it was before the change.

// cause has the change rows for which a key is synced. It is zero for other work.
type cause struct {
	feed    tablet.FeedID
	changes []tablet.Change
}

// mayNameDeletedVersion reports whether a row may concern a version that the task lacks.
func (why cause) mayNameDeletedVersion(t *remote.Task) bool {
	return slices.ContainsFunc(why.changes, func(change tablet.Change) bool {
		switch {
		case change.Kind&tablet.Removals != 0:
			return false
		case change.VersionID == "": // a mark stands for all versions, and an empty target has none to remove
			return !t.IsNew || len(t.Versions) == 0
		}
		return !slices.ContainsFunc(t.Versions, func(v plan.Version) bool { return v.ID == change.VersionID })
	})
}

// addLaterRemovals adds the deletions that were recorded after the rows of a task. Its versions must have been read, so that each one that is
// missing has its row by now. That row may have failed, and be repeated only later than the task's rows.
func (c *copier) addLaterRemovals(ctx context.Context, t *remote.Task, why cause) error {
	if !why.mayNameDeletedVersion(t) {
		return nil
	}
	// The failed rows are read first, so that one that is repeated meanwhile is found among the pending ones.
	failed, err := c.service.rowsOf(ctx, why.feed, t.Key, keyFailed, tablet.MaxPage)
	if err != nil {
		return local.Error{Cause: err}
	}
	pending, err := c.service.rowsOf(ctx, why.feed, t.Key, keyPending, tablet.MaxPage)
	if err != nil {
		return local.Error{Cause: err}
	}
	failed = slices.DeleteFunc(failed, func(row tablet.Change) bool { return !why.namesVersion(row.VersionID) })
	t.Removed = slices.Concat(t.Removed, removedIDs(failed), removedIDs(pending))
	return nil
}

func (why cause) namesVersion(id string) bool {
	return slices.ContainsFunc(why.changes, func(change tablet.Change) bool { return change.VersionID == id })
}

// unsent returns the change rows of a key, also those that have failed. It finds none once the bucket is gone.
func (c *copier) unsent(ctx context.Context, key string) (all []tablet.Change, _ error) {
	feed, err := c.feed(ctx)
	if errors.Is(err, local.ErrGone) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	for _, state := range []keyState{keyPending, keyFailed} {
		rows, err := c.service.rowsOf(ctx, feed, key, state, tablet.MaxPage)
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

package replicate

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"

	"catena/chain/tablet"
	"catena/cmd/internal/copying/plan"
	"catena/cmd/internal/replicate/remote"
)

// This file keeps a key from being sent endlessly. A target may confirm a version, and yet keep something else, such as other
// metadata. Each comparison would then find the difference and queue the key again, and a target with versioning would keep every
// upload. So a key that a comparison has queued is inspected after it was sent, and counts as failed if it still differs.

const (
	// maxIneffectiveSends allows a second attempt, because a late write or a target's clock can spoil the first.
	maxIneffectiveSends = 2
	// maxIneffectiveKeys bounds the memory. Further keys are sent again whenever their failed changes are repeated.
	maxIneffectiveKeys = 1 << 20
)

var errStillDiffers = errors.New("the target has accepted it, but its copy still differs")

// sendCounts counts how often in a row each state of a key was sent without effect, by digestOf. It ends with its copier, so
// `catena replicate resync` tries again.
type sendCounts map[[sha256.Size]byte]int

func digestOf(versions []plan.Version) [sha256.Size]byte {
	hash := sha256.New()
	for _, v := range versions {
		fmt.Fprintln(hash, v.Key, v.ID, v.ETag, v.Modified.UnixMilli(), v.Details)
	}
	return [sha256.Size]byte(hash.Sum(nil))
}

// syncWithResendLimit is like remote.Bucket.Sync. For a key that a comparison has queued, it returns errStillDiffers if sending
// does not help.
func (c *copier) syncWithResendLimit(ctx context.Context, t remote.Task, why trigger) (work remote.Work, err error) {
	isMark := func(change tablet.Change) bool { return change.Kind == tablet.ChangeMarked }
	if t.IsNew || !slices.ContainsFunc(why.changes, isMark) {
		return c.remote.Sync(ctx, t)
	}
	state, sends := digestOf(t.Versions), 0
	c.locked(func() { sends = c.ineffectiveSends[state] })
	if sends < maxIneffectiveSends || len(t.Removed) > 0 {
		if work, err = c.remote.Sync(ctx, t); err != nil {
			return work, err
		}
	}
	difference, err := c.remote.Inspect(ctx, t.Key, t.Versions)
	if err != nil {
		return work, err
	}
	if difference == "" {
		c.locked(func() { delete(c.ineffectiveSends, state) })
		return work, nil
	}
	now, err := c.versions(ctx, t.Key)
	if err != nil || !slices.EqualFunc(now, t.Versions, isSameVersion) { // the newer change has its own row
		return work, err
	}
	c.locked(func() {
		if len(c.ineffectiveSends) < maxIneffectiveKeys {
			c.ineffectiveSends[state]++
		}
	})
	return work, fmt.Errorf("%w: %s", errStillDiffers, difference)
}

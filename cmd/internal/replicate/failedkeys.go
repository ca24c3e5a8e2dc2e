package replicate

import (
	"context"

	"catena/chain/tablet"
)

// The change rows of a key that keeps failing are set aside, and retried with a backoff of 15 minutes or more. A client that
// deletes or replaces the failing version removes the cause. So this file retries the key's failed rows as soon as a later change
// of it has been copied.

// maxFailedKeys bounds the memory. Further keys wait for the backoff.
const maxFailedKeys = 4096

// rememberFailedKey records that this gateway sets the rows of a key aside.
func (l *keyTracker) rememberFailedKey(key string) {
	l.locked(func() {
		if len(l.failedKeys) < maxFailedKeys {
			l.failedKeys[key] = true
		}
	})
}

// resendFailed makes the failed rows of a key pending again, if this gateway has set any aside.
func (c *copier) resendFailed(ctx context.Context, feed tablet.FeedID, key string) error {
	hasFailed := false
	c.locked(func() {
		hasFailed = c.failedKeys[key]
		delete(c.failedKeys, key)
	})
	if !hasFailed {
		return nil
	}
	rows, err := c.service.changeRowsOf(ctx, feed, key, keyFailed, tablet.MaxPage)
	if err != nil {
		return err
	}
	edits := make([]tablet.Edit, len(rows))
	for i := range rows {
		edits[i] = tablet.Edit{ChangeID: rows[i].ChangeID, Verb: tablet.EditResend}
	}
	return c.service.cfg.Backend.EditChanges(ctx, feed, edits)
}

package server

import (
	"context"
	"time"

	"catena/chain/transport/retry"
	"catena/cmd/internal/node/datadir"
)

const (
	// The pause between two repairs of a store doubles from minHealPause to maxHealPause. It halves with each check that
	// finds the store working.
	minHealPause = time.Second
	maxHealPause = 10 * time.Minute
	// maxHeals limits the repairs of a store in one process, because the memory of a failed store is never freed.
	maxHeals = 32
)

// healBackoff limits how often a store is repaired.
type healBackoff struct {
	attempts int
	last     time.Time
	pause    time.Duration
}

func (b *healBackoff) isDue(now time.Time) bool {
	return b.attempts < maxHeals && now.Sub(b.last) >= b.pause
}

func (b *healBackoff) record(now time.Time) {
	b.attempts, b.last, b.pause = b.attempts+1, now, retry.Backoff(b.pause, minHealPause, maxHealPause)
}

// canHeal reports whether the store is down for damage that the server can repair now.
func (w *storeWatch) canHeal() bool {
	srv := w.srv
	return w.backoff.isDue(time.Now()) && srv.Node.CanReopen(w.id) && srv.Identity.IsLive(w.id) && srv.Identity.Intact(w.id) == nil
}

// heal repairs the store and opens it again, with a new incarnation.
func (w *storeWatch) heal(ctx context.Context, dir string) error {
	srv := w.srv
	srv.addingDir.Lock() // an operator may replace the store meanwhile
	defer srv.addingDir.Unlock()
	if !srv.Node.CanReopen(w.id) { // other stores may have failed during the wait
		return nil
	}
	defer func() { w.backoff.record(time.Now()) }()
	if err := srv.Identity.Revive(w.id); err != nil {
		return err
	}
	srv.Log.Info("repairing damaged store", "store", w.id.String(), "dir", dir)
	rec := srv.Identity.Record()
	_, disk := srv.describeStore(&rec, datadir.Use{Store: w.id, Path: dir})
	if err := srv.ReopenDisk(ctx, disk); err != nil {
		return err
	}
	srv.Log.Info("store repaired; it rejoins its chains", "store", w.id.String(), "dir", dir)
	return nil
}

package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/node/datadir"
	"catena/cmd/internal/node/network"
	"catena/objectd"
)

// This file brings back a disk that only hung. Its old store and voter have ended for good, and new ones open its files as after a crash.
//
// Invariant: they do so only when every call of the old ones has ended without an I/O error, and no further one can begin.

// returnEvery limits the returns of a disk. Each further hang stalls the writes again, and the memory of a failed store is never freed.
const returnEvery = 24 * time.Hour

// hasHung reports whether the store is down because its disk hung, also at the start.
func (w *storeWatch) hasHung() bool {
	plan := w.srv.Identity.Plan()
	lost, _ := plan.FindLost(w.id)
	return lost.Hung && !lost.Store.GivenUp || errors.Is(w.srv.Node.Failure(w.id), objectd.ErrHung)
}

// bringBack reopens a disk that hung, if that is possible now.
func (w *storeWatch) bringBack(ctx context.Context, dir string) {
	srv := w.srv
	ended, ioErr := w.callsEnded()
	isSettled := !srv.Node.IsLocal(w.id) || srv.Node.CanReopen(w.id) // the masters have dealt with the failure
	if isSettled && srv.runsVoter(w.id) {
		w.publish(adminapi.Hung{Refusal: "the server could not go on without its directory, and still uses it"}, dir)
		return
	}
	if !w.mayReturn(ioErr, dir) || !ended || !isSettled {
		return
	}
	switch err := w.reopen(ctx, datadir.Use{Store: w.id, Path: dir}); {
	case err == nil:
		srv.Log.Info("disk responds again; its store was opened again and catches up", "store", w.id.String(), "dir", dir)
	case errors.Is(err, datadir.ErrHangs), errors.Is(err, objectd.ErrHung):
	default:
		w.refusal = err
	}
}

// mayReturn reports whether the disk may return once its calls have ended, and publishes that. ioErr is the first error of these.
func (w *storeWatch) mayReturn(ioErr error, dir string) bool {
	if ioErr != nil && w.refusal == nil {
		w.refusal = fmt.Errorf("it has had an I/O error: %w", ioErr)
	}
	hung := adminapi.Hung{Refusal: phrase.FirstLine(w.refusal)}
	if w.refusal == nil && time.Now().Before(w.nextReturn) {
		hung.NotBefore = status.ToSecond(w.nextReturn)
	}
	w.publish(hung, dir)
	return hung == adminapi.Hung{}
}

// callsEnded reports whether the calls of the old store, its voter and its small files have ended, and the first I/O error of any.
func (w *storeWatch) callsEnded() (bool, error) {
	ended, ioErr := w.srv.Identity.CallsEnded(w.id)
	if fs := w.srv.dirs.get(w.id).fs; fs != nil {
		storeEnded, storeErr := fs.Ended()
		return ended && storeEnded, errors.Join(storeErr, ioErr)
	}
	return ended, ioErr
}

// publish passes the prospects of a disk that hung to the status, and logs them if they have changed.
func (w *storeWatch) publish(hung adminapi.Hung, dir string) {
	if old, _ := w.srv.dirs.hung.Swap(w.id, hung); old == hung {
		return
	}
	log := w.srv.Log.With("store", w.id.String(), "dir", dir)
	switch {
	case hung.Refusal != "":
		log.Warn("disk hung and does not return by itself; check it, then restart or replace it", "reason", hung.Refusal)
	case !hung.NotBefore.IsZero():
		log.Warn("disk hung again and returns by itself only once a day; check it, then restart or replace it", "not_before", hung.NotBefore)
	default:
		log.Warn("disk hung; it returns by itself when it responds")
	}
}

// reopen opens the directory, the store and the voter of a disk, with the checks of a start.
func (w *storeWatch) reopen(ctx context.Context, u datadir.Use) error {
	srv := w.srv
	if network.HasKeys(srv.Config.Roles) && srv.Keys.IsOutdated() {
		return errors.New("it may have newer keys than the server, which only a start reads")
	}
	dir, err := srv.Identity.Relock(u)
	if err != nil {
		return err
	}
	if err := w.reopenStore(ctx, u, dir); err != nil {
		return err
	}
	_ = srv.Identity.WriteHostRecords() // the status shows the error
	srv.watchSmallFiles(u)
	srv.reviewWitness()
	return srv.reopenVoter(u)
}

// reopenStore records the return of a directory, and opens its store.
func (w *storeWatch) reopenStore(ctx context.Context, u datadir.Use, dir datadir.Relocked) error {
	srv := w.srv
	srv.addingDir.Lock() // an operator may replace the store meanwhile
	defer srv.addingDir.Unlock()
	if err := srv.Identity.Resume(dir); err != nil {
		return err
	}
	w.released, w.nextReturn = false, time.Now().Add(returnEvery)
	defer srv.dirs.hung.Delete(w.id)
	srv.followDirs()
	srv.dirs.open(u, srv.heldBy(w.id))
	rec := srv.Identity.Record()
	srv.offerDirs(&rec)
	offer, disk := srv.describeStore(&rec, u)
	srv.Offer(offer, rec.Predecessor(w.id))
	return srv.ReopenDisk(ctx, disk)
}

// bringBackVoter reopens a voter that was given up during a hang which its store has outlasted.
func (w *storeWatch) bringBackVoter(dir string) {
	srv := w.srv
	if srv.Masters == nil || !srv.Masters.HasVoterHung(w.id) {
		return
	}
	old := srv.dirs.get(w.id).voterFS
	old.Revoke()
	ended, voterErr := old.Ended()
	_, ioErr := w.callsEnded()
	if !w.mayReturn(cmp.Or(voterErr, ioErr), dir) || !ended {
		return
	}
	if w.refusal = srv.reopenVoter(datadir.Use{Store: w.id, Path: dir}); w.refusal != nil {
		return
	}
	w.nextReturn = time.Now().Add(returnEvery)
	srv.dirs.hung.Delete(w.id)
	srv.Log.Info("disk responds again; its voter was opened again", "store", w.id.String(), "dir", dir)
}

// reopenVoter lets the masters use a directory again, with a new file system.
func (srv *server) reopenVoter(u datadir.Use) error {
	if srv.Masters == nil {
		return nil
	}
	d, err := MasterDir(u, srv.dirs.openVoter(u.Store))
	if err == nil {
		srv.Masters.ReopenDir(d)
	}
	return err
}

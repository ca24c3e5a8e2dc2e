package iam

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	mathrand "math/rand/v2"
	"slices"
	"time"

	"catena/s3api/objects"
	"catena/s3api/stage"
)

const (
	updateTimeout = 20 * time.Second
	maxJitter     = 20 * time.Millisecond

	// A slow gateway would lose every race against a busy one. So after some conflicts it writes a
	// reservation, and the others pause until that is deleted or has expired. A reservation affects
	// only fairness: the sequence number alone decides whether a commit succeeds.
	conflictsBeforeReserving = 2
	reservationLifetime      = 2 * time.Second
)

// Update calls f on the latest state and commits its changes, unless it returns an error. After a
// conflict it calls f again. The caller is used only to share resources fairly, and is nil for the operator.
func (d *Directory) Update(ctx context.Context, caller *Identity, f func(*Tx) error) error {
	ctx, cancel := context.WithTimeout(ctx, updateTimeout)
	defer cancel()
	return d.writers.run(ctx, callerQueues(caller), func() error {
		if err := d.awaitRate(ctx, caller); err != nil {
			return err
		}
		return d.writers.run(ctx, []string{gatewayQueue}, func() error { return d.transact(ctx, caller, f) })
	})
}

// transact is Update for a transaction that has passed all queues.
func (d *Directory) transact(ctx context.Context, caller *Identity, f func(*Tx) error) error {
	u := &update{dir: d, caller: caller, nonce: rand.Text()}
	err := u.run(ctx, f)
	if u.reserved {
		u.swapReservation(ctx, u.nonce, "")
	}
	time.Sleep(u.pause) // ignores ctx, or a client could skip it by disconnecting
	return err
}

// update holds the state of one call of Update across its attempts.
type update struct {
	dir       *Directory
	caller    *Identity
	nonce     string
	conflicts int
	reserved  bool
	charged   int           // bytes taken from the caller's allowance
	pause     time.Duration // how long the next transaction must wait
}

func (u *update) run(ctx context.Context, f func(*Tx) error) error {
	for ; ; u.conflicts++ {
		base, err := u.awaitTurn(ctx)
		if err != nil {
			return storeError(err)
		}
		if err := base.Site().CheckWrite(); err != nil && u.caller != nil {
			return err
		}
		tx := &Tx{Snapshot: base.clone()}
		if err := f(tx); err != nil || len(tx.changes) == 0 {
			return err
		}
		if err := tx.checkSize(); err != nil {
			return err
		}
		if err := tx.saveReplacedGeneration(); err != nil {
			return err
		}
		if err = u.commit(ctx, base, tx); err == nil {
			u.publish(ctx, base, tx)
			return nil
		}
		if objects.KindOf(err) != objects.KindConflict || stage.SleepInSlot(ctx, mathrand.N(maxJitter)) != nil {
			return storeError(err)
		}
	}
}

// awaitTurn returns the latest snapshot once no other gateway has a reservation.
func (u *update) awaitTurn(ctx context.Context) (*Snapshot, error) {
	var seen string
	var since time.Time
	for {
		if u.conflicts >= conflictsBeforeReserving && !u.reserved {
			u.swapReservation(ctx, "", u.nonce)
		}
		st, err := u.dir.refresh(ctx)
		if err != nil {
			return nil, err
		}
		switch u.reserved = st.reservation == u.nonce; {
		case u.reserved || st.reservation == "":
			return st.snapshot, nil
		case st.reservation != seen:
			seen, since = st.reservation, time.Now()
			u.conflicts++
		case time.Since(since) > reservationLifetime:
			u.swapReservation(ctx, seen, "")
		}
		if err := stage.SleepInSlot(ctx, mathrand.N(maxJitter)); err != nil {
			return nil, err
		}
	}
}

// swapReservation tries to replace the reservation. A failure only delays a transaction.
func (u *update) swapReservation(ctx context.Context, from, to string) {
	_ = u.dir.cfg.Records.CommitRecordsInReserve(ctx, objects.Record{Name: reservationRecord, Value: []byte(from)},
		[]objects.Record{{Name: reservationRecord, Value: []byte(to)}})
}

func (u *update) commit(ctx context.Context, base *Snapshot, tx *Tx) error {
	entry, err := json.Marshal(logEntry{Format: formatVersion, Nonce: u.nonce, Changes: tx.changes})
	if err != nil {
		return err
	}
	seq := tx.seq + 1
	records := append(tx.records(), seqAt(seq), objects.Record{Name: logName(seq), Value: entry})
	if seq > logLength {
		records = append(records, objects.Record{Name: logName(seq - logLength)})
	}
	large := u.dir.large.with(seq, len(entry))
	deletions := large.deletions()
	err = u.checkOutcome(ctx, u.write(ctx, base, tx, slices.Concat(records, deletions)), seq, entry)
	switch kind := objects.KindOf(err); {
	case err == nil:
		large = large[len(deletions):]
	case kind == objects.KindConflict || kind == objects.KindFull:
		return err
	}
	// A client can cause an unknown outcome by disconnecting. It counts as a write, but its deletions are repeated.
	u.dir.large = large
	u.dir.chargeWrite(u.caller, sizeOf(records))
	return err
}

// checkOutcome returns the error of a commit, or nil if its log entry was written nevertheless. A commit that is resent after a
// lost reply conflicts with itself. Running the transaction again would, for example, create a second key.
func (u *update) checkOutcome(ctx context.Context, err error, seq uint64, entry []byte) error {
	if kind := objects.KindOf(err); kind != objects.KindConflict && kind != objects.KindUnknown {
		return err
	}
	page, _, scanErr := u.dir.cfg.Records.ScanRecords(ctx, logName(seq), "")
	if scanErr != nil || len(page) == 1 && bytes.Equal(page[0].Value, entry) {
		return scanErr
	}
	if len(page) == 0 && objects.KindOf(err) == objects.KindConflict {
		return errLogGap // the entry has left the log, so the outcome is unknown
	}
	return err
}

// publish makes a committed transaction visible at this gateway without waiting for a refresh.
func (u *update) publish(ctx context.Context, base *Snapshot, tx *Tx) {
	d := u.dir
	if d.publishing.Acquire(ctx, 1) != nil {
		return
	}
	defer d.publishing.Release(1)
	if st := *d.state.Load(); st.snapshot == base {
		// The clone drops the logins that the transaction cached before its changes.
		st.snapshot = tx.clone()
		st.snapshot.seq++
		d.state.Store(&st)
	}
}

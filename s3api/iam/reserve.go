package iam

import (
	"context"
	"slices"
	"time"

	"catena/s3api/objects"
)

// A revocation must work on a full store, so it uses the space that is reserved for deletes. Almost any change can revoke a
// right. The limits therefore apply to the space that changes take, and not to their meaning.
const (
	// reserveGrowth is the number of bytes that the callers of one allowance may add to the entities.
	reserveGrowth = 256 << 10
	// reserveLogLength replaces logLength, because each log entry holds a copy of its entities.
	reserveLogLength = 32
	// reserveRate, in bytes per second, lets compaction keep up with the overwritten records.
	reserveRate = 512 << 10
	// minReservePause lets other gateways keep up with the short log.
	minReservePause = 125 * time.Millisecond
)

// allowance identifies the callers that share reserveGrowth and writeRate. A root has its own, so that its users cannot use it up.
type allowance struct {
	account string
	isRoot  bool
}

func allowanceOf(caller *Identity) allowance {
	return allowance{caller.Entity.Account, caller.Principal.Root}
}

// write commits the records of a transaction. It uses the reserve if the store is full.
func (u *update) write(ctx context.Context, base *Snapshot, tx *Tx, records []objects.Record) error {
	err := u.dir.cfg.Records.CommitRecords(ctx, seqAt(tx.seq), records)
	if err == nil {
		clear(u.dir.reserveUsed)
	}
	if objects.KindOf(err) != objects.KindFull {
		return err
	}
	if err := u.chargeGrowth(base, tx); err != nil {
		return err
	}
	if seq := tx.seq + 1; seq > reserveLogLength {
		old := logName(seq - reserveLogLength) // largeEntries may delete it too, and names must be distinct
		records = append(slices.DeleteFunc(records, func(r objects.Record) bool { return r.Name == old }), objects.Record{Name: old})
	}
	u.pause = reservePause(records)
	return u.dir.cfg.Records.CommitRecordsInReserve(ctx, seqAt(tx.seq), records)
}

// chargeGrowth takes a transaction's growth from the caller's allowance, once for all attempts. The operator has no limit.
func (u *update) chargeGrowth(base *Snapshot, tx *Tx) error {
	if u.caller == nil {
		return nil
	}
	a := allowanceOf(u.caller)
	growth := max(tx.accountBytes(a.account)-base.accountBytes(a.account)-u.charged, 0)
	if u.dir.reserveUsed[a]+growth > reserveGrowth {
		return &objects.Error{Kind: objects.KindFull}
	}
	u.dir.reserveUsed[a] += growth
	u.charged += growth
	return nil
}

func reservePause(records []objects.Record) time.Duration {
	return max(time.Duration(sizeOf(records))*time.Second/reserveRate, minReservePause)
}

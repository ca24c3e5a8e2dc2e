package iam

import (
	"context"
	"math"
	"slices"
	"time"

	"catena/s3api/objects"
	"catena/s3api/stage"
	"catena/s3api/throttle"
)

// Each transaction writes its entities twice, as records and as a log entry, however small its change is. No quota covers that, because
// a revocation must always work. So two limits keep a client that repeats a change from filling the disks.
const (
	// writeRate, in bytes per second, applies to the callers of one allowance once they have written writeBurst bytes.
	writeRate  = 1 << 20
	writeBurst = 16 << 20
	// If a gateway's entries of more than largeEntryBytes exceed largeLogBytes, it deletes the oldest ones before they are logLength
	// transactions old. Gateways that have missed one load all records. A load needs the entries that are added meanwhile, so
	// each is kept for minLogAge.
	minLogAge       = 15 * time.Second
	largeEntryBytes = 16 << 10
	largeLogBytes   = 16 << 20
	// maxLogDeletions keeps a transaction below the store's limit of records.
	maxLogDeletions = 64
)

// callerRate never refuses, because a transaction is charged after its write. Its size is unknown before.
var callerRate = throttle.Rate{BytesPerSecond: writeRate, Burst: writeBurst / writeRate * time.Second, MaxWait: math.MaxInt64}

// chargeWrite records that the caller has written size bytes, and returns how long it had to wait before. The operator has no limit.
func (d *Directory) chargeWrite(caller *Identity, size int) (wait time.Duration) {
	if caller != nil {
		wait, _ = d.writes.Reserve(allowanceOf(caller), size, callerRate)
	}
	return wait
}

// awaitRate waits until the caller may write again.
func (d *Directory) awaitRate(ctx context.Context, caller *Identity) error {
	if stage.Sleep(ctx, d.chargeWrite(caller, 0)) != nil {
		return errThrottled()
	}
	return nil
}

func sizeOf(records []objects.Record) (size int) {
	for _, r := range records {
		size += len(r.Value)
	}
	return size
}

// largeEntries lists the large log entries that this gateway may have written, oldest first.
type largeEntries []loggedEntry

type loggedEntry struct {
	seq     uint64
	bytes   int
	written time.Time
}

// with returns a copy of the list for the transaction seq, whose entry has that many bytes. It omits the entries that logLength
// removes, and those of failed attempts.
func (l largeEntries) with(seq uint64, bytes int) largeEntries {
	l = slices.DeleteFunc(slices.Clone(l), func(e loggedEntry) bool { return e.seq >= seq || e.seq+logLength <= seq })
	if bytes > largeEntryBytes {
		l = append(l, loggedEntry{seq, bytes, time.Now()})
	}
	return l
}

// deletions returns the records that delete the first entries of the list, so that the rest fits into largeLogBytes or is recent.
func (l largeEntries) deletions() (records []objects.Record) {
	excess := -largeLogBytes
	for _, e := range l {
		excess += e.bytes
	}
	for i := 0; excess > 0 && i < maxLogDeletions && time.Since(l[i].written) >= minLogAge; i++ {
		records = append(records, objects.Record{Name: logName(l[i].seq)})
		excess -= l[i].bytes
	}
	return records
}

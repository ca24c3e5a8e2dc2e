package iam

import (
	"context"
	"slices"
	"sync"
	"time"

	"catena/s3api/objects"
	"catena/s3api/stage"
)

// Each transaction writes its entities twice, as records and as a log entry, however small its change is. No quota covers that, because
// a revocation must always work. So two limits keep a client that repeats a change from filling the disks.
const (
	// writeRate, in bytes per second, applies to the callers of one allowance once they have written writeBurst bytes.
	writeRate  = 1 << 20
	writeBurst = 16 << 20
	// A gateway keeps at most largeLogBytes in its entries of more than largeEntry bytes. It deletes the oldest ones before they are
	// logLength transactions old. At writeRate, the other gateways have 16 s to read an entry, and otherwise load all records.
	largeEntry    = 16 << 10
	largeLogBytes = 16 << 20
	// maxLogDeletions keeps a transaction below the store's limit of records.
	maxLogDeletions = 64
)

// throttle delays the transactions of callers that exceed writeRate. The zero value is ready to use.
type throttle struct {
	mu sync.Mutex
	// paidAt has the time at which all writes so far would have ended at writeRate.
	paidAt map[allowance]time.Time
}

func timeToWrite(bytes int) time.Duration { return time.Duration(bytes) * time.Second / writeRate }

// wait waits until the caller may write again. The operator never waits.
func (t *throttle) wait(ctx context.Context, caller *Identity) error {
	if caller == nil {
		return nil
	}
	t.mu.Lock()
	delay := time.Until(t.paidAt[allowanceOf(caller)].Add(-timeToWrite(writeBurst)))
	t.mu.Unlock()
	if delay <= 0 {
		return nil
	}
	defer stage.Wait(ctx)()
	if sleep(ctx, delay) != nil {
		return errThrottled()
	}
	return nil
}

// charge records that the caller has written records.
func (t *throttle) charge(caller *Identity, records []objects.Record) {
	if caller == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.paidAt == nil {
		t.paidAt = map[allowance]time.Time{}
	}
	a, now := allowanceOf(caller), time.Now()
	t.paidAt[a] = now.Add(max(t.paidAt[a].Sub(now), 0) + timeToWrite(sizeOf(records)))
}

func sizeOf(records []objects.Record) (size int) {
	for _, r := range records {
		size += len(r.Value)
	}
	return size
}

// largeEntries lists the large log entries that this gateway may have written, oldest first.
type largeEntries []entrySize

type entrySize struct {
	seq   uint64
	bytes int
}

// with returns a copy of the list for the transaction seq, whose entry has that many bytes. It omits the entries that logLength
// removes, and those of failed attempts.
func (l largeEntries) with(seq uint64, bytes int) largeEntries {
	l = slices.DeleteFunc(slices.Clone(l), func(e entrySize) bool { return e.seq >= seq || e.seq+logLength <= seq })
	if bytes > largeEntry {
		l = append(l, entrySize{seq, bytes})
	}
	return l
}

// deletions returns the records that delete the first entries of the list, so that the rest fits into largeLogBytes.
func (l largeEntries) deletions() (records []objects.Record) {
	excess := -largeLogBytes
	for _, e := range l {
		excess += e.bytes
	}
	for i := 0; excess > 0 && i < maxLogDeletions; i++ {
		records = append(records, objects.Record{Name: logName(l[i].seq)})
		excess -= l[i].bytes
	}
	return records
}

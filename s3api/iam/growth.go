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
	// If a gateway's entries of more than largeEntryBytes exceed largeLogBytes, it deletes the oldest ones before they are logLength
	// transactions old. Gateways that have missed one load all records. A load needs the entries that are added meanwhile, so
	// each is kept for minLogAge.
	minLogAge       = 15 * time.Second
	largeEntryBytes = 16 << 10
	largeLogBytes   = 16 << 20
	// maxLogDeletions keeps a transaction below the store's limit of records.
	maxLogDeletions = 64
)

// throttle delays the transactions of callers that exceed writeRate. The zero value is ready to use.
type throttle struct {
	mu sync.Mutex
	// busyUntil has the time at which all writes so far would end at writeRate.
	busyUntil map[allowance]time.Time
}

func timeToWrite(bytes int) time.Duration { return time.Duration(bytes) * time.Second / writeRate }

// wait waits until the caller may write again. The operator never waits.
func (t *throttle) wait(ctx context.Context, caller *Identity) error {
	if caller == nil {
		return nil
	}
	t.mu.Lock()
	delay := time.Until(t.busyUntil[allowanceOf(caller)].Add(-timeToWrite(writeBurst)))
	t.mu.Unlock()
	if delay <= 0 {
		return nil
	}
	defer stage.BeginWait(ctx)()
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
	if t.busyUntil == nil {
		t.busyUntil = map[allowance]time.Time{}
	}
	a, now := allowanceOf(caller), time.Now()
	t.busyUntil[a] = now.Add(max(t.busyUntil[a].Sub(now), 0) + timeToWrite(sizeOf(records)))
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

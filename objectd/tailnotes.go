package objectd

import (
	"maps"
	"sync"
	"time"

	"catena/chain"
	"catena/chain/index"
	"catena/chain/tablet"
)

const (
	// noteLifetime is how long a tail remembers a hold or a mark.
	noteLifetime = tablet.MaxHoldMs * chain.Millisecond
	// maxHolds and maxMarks limit the notes of a replica.
	maxHolds = 1 << 14
	maxMarks = 1 << 10
	// maxLeaseGap is the time without a lease after which a tail may have missed renewals. Senders retry across shorter gaps.
	maxLeaseGap = int64(10 * time.Second)
)

// tailNotes has the holds of long reads and the marks of damaged chunks. They are only in the memory of the tail. Their
// senders renew them, so they reach a new tail or the child of a split.
type tailNotes struct {
	mu sync.Mutex
	// lease is the last read lease. The replica has received all notes from tailSince on.
	lease     index.Serve
	tailSince chain.Instant
	// holds has the time of the last renewal for each content.
	holds map[chain.ID128]chain.Instant
	marks map[chain.ChunkID]damageMark
	// partStarts has the time at which each upload last began to receive a part. A slow part then holds the upload's id.
	// Unlike a hold, a start does not delay the release of the upload's chunks.
	partStarts map[chain.ID128]chain.Instant
}

type damageMark struct {
	key     string
	renewed chain.Instant
}

// recordLease records a new or revoked read lease. A skipped epoch may have had another tail.
func (t *tailNotes) recordLease(s index.Serve, now chain.Instant) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if s.Until == 0 {
		t.lease.Until = min(t.lease.Until, now)
		return
	}
	// The lease of a sole member never expires, so adding to its end would overflow.
	if t.lease.Until == 0 || s.Epoch.N > t.lease.Epoch.N+1 || now.Add(-maxLeaseGap) > t.lease.Until {
		t.tailSince = now
	}
	t.lease = s
}

// apply records the note in a successful query, or adds the notes to its result.
func (t *tailNotes) apply(q *tablet.Query, res *tablet.Result, now chain.Instant) {
	t.mu.Lock()
	defer t.mu.Unlock()
	ok := true
	switch a := q.Ask.(type) {
	case tablet.AskHold:
		ok = putBounded(&t.holds, a.Content, now, maxHolds)
	case tablet.AskMarkDamaged:
		ok = putBounded(&t.marks, a.Chunk, damageMark{q.Key, now}, maxMarks)
	case tablet.AskReleases: // the removal worker sends one at least once a minute
		t.expire(now.Add(-noteLifetime))
		t.setHeld(res.Releases.Items, now.Add(-a.HoldMs*chain.Millisecond))
	case tablet.AskUpload:
		t.setDamaged(res.Parts, q.Key)
		if a.Max == 0 { // a gateway asks this before it reads a part; listings ask for parts
			putBounded(&t.partStarts, a.Upload, now, maxHolds)
		}
	case tablet.AskUnfinished:
		t.setReceiving(res.Unfinished.Uploads, now.Add(-a.HoldMs*chain.Millisecond))
	case tablet.AskObject:
		if a.Bytes && res.Object.Object.Layout.HasChunks() {
			res.Object.Damaged = t.markedChunks(q.Key)
		}
	}
	if !ok {
		res.Status, res.Detail = tablet.RefusedInvalid, "too many holds or marks"
	}
}

func (t *tailNotes) expire(before chain.Instant) {
	maps.DeleteFunc(t.holds, func(_ chain.ID128, renewed chain.Instant) bool { return renewed < before })
	maps.DeleteFunc(t.partStarts, func(_ chain.ID128, began chain.Instant) bool { return began < before })
	maps.DeleteFunc(t.marks, func(_ chain.ChunkID, m damageMark) bool { return m.renewed < before })
}

func (t *tailNotes) setHeld(items []tablet.ReleaseItem, since chain.Instant) {
	for i := range items {
		renewed, ok := t.holds[items[i].Release.Content()]
		items[i].Held = t.tailSince > since || ok && renewed > since
	}
}

func (t *tailNotes) setReceiving(uploads []tablet.UnfinishedUpload, since chain.Instant) {
	for i := range uploads {
		began, hasBegun := t.partStarts[uploads[i].ID]
		renewed, isHeld := t.holds[uploads[i].ID]
		uploads[i].Receiving = t.tailSince > since || hasBegun && began > since || isHeld && renewed > since
	}
}

func (t *tailNotes) setDamaged(parts []tablet.PartResult, key string) {
	marked := map[chain.BlobID]bool{}
	for _, id := range t.markedChunks(key) {
		marked[id.Blob] = true
	}
	for i := range parts {
		parts[i].Damaged = marked[parts[i].Part.Layout.Content()]
	}
}

// markedChunks returns the marked chunks of a key in any bucket. Readers ignore chunks of other objects.
func (t *tailNotes) markedChunks(key string) (ids []chain.ChunkID) {
	for id, m := range t.marks {
		if m.key == key {
			ids = append(ids, id)
		}
	}
	return ids
}

// putBounded sets an element of a map, unless the map would exceed limit. It reports whether it has set the element.
func putBounded[K comparable, V any](m *map[K]V, key K, value V, limit int) bool {
	if _, exists := (*m)[key]; !exists && len(*m) >= limit {
		return false
	}
	if *m == nil {
		*m = map[K]V{}
	}
	(*m)[key] = value
	return true
}

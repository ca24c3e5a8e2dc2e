package quota

import "time"

// Replaced data keeps its space for a while, so a client that stays within its quota could still fill the disks by overwriting.
// A scope may therefore write only twice its quota within that time. It can fill the quota, delete everything, and fill it again at once.

// maxWritten returns the limit for stored chunks within the release grace. Small quotas get more, so that they can overwrite a few objects.
func maxWritten(limit int64) int64 { return max(2*limit, 256<<20) }

// maxLogged is like maxWritten for the bytes that a store frees without a grace: records in its log, and the chunks of failed writes.
func maxLogged(limit int64) int64 { return max(2*limit, 64<<20) }

// compactionWindow is the time for maxLogged. A store that lacks room finds dead records within half of it.
const compactionWindow = time.Minute

const windowSlots = 16

// windowSum sums bytes over a sliding window of time. It keeps them in slots, so they count for up to one slot longer.
// A zero window disables it: the sum is always 0. It has no lock, so the caller must hold one.
type windowSum struct {
	window time.Duration
	slots  []windowSlot // oldest first
}

type windowSlot struct {
	end   time.Time
	bytes int64
}

func (w *windowSum) add(n int64, now time.Time) {
	w.expire(now)
	if len(w.slots) == 0 || !now.Before(w.slots[len(w.slots)-1].end) {
		w.slots = append(w.slots, windowSlot{end: now.Add(w.window / windowSlots)})
	}
	w.slots[len(w.slots)-1].bytes += n
}

func (w *windowSum) sum(now time.Time) (n int64) {
	w.expire(now)
	for _, s := range w.slots {
		n += s.bytes
	}
	return n
}

func (w *windowSum) expire(now time.Time) {
	for len(w.slots) > 0 && now.Sub(w.slots[0].end) >= w.window {
		w.slots = w.slots[1:]
	}
}

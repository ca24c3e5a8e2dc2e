package quota

import "time"

// minWritten keeps a small quota from limiting the rate of a client that overwrites a few objects.
const minWritten = 256 << 20

// maxWritten returns how many bytes of chunks a scope may write within the release grace. A client can fill its quota, delete
// everything, and fill it again at once.
func maxWritten(limit int64) int64 { return max(2*limit, minWritten) }

const windowSlots = 16

// windowSum sums bytes over a sliding window of time. It keeps them in slots, so they count for up to one slot longer.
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

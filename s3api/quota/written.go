package quota

import "time"

// minTurnover keeps a small quota from limiting the rate of a client that overwrites a few objects.
const minTurnover = 256 << 20

// maxTurnover returns how many bytes of chunks a scope may write within the release grace. A client can fill its quota, delete
// everything, and fill it again at once.
func maxTurnover(limit int64) int64 { return max(2*limit, minTurnover) }

// turnoverSlots limits the memory of a turnover. Bytes count for up to one slot longer than necessary.
const turnoverSlots = 16

// turnover sums the bytes that were written within a window of time.
type turnover struct {
	window time.Duration
	slots  []turnoverSlot // oldest first
}

type turnoverSlot struct {
	end   time.Time
	bytes int64
}

func (t *turnover) add(n int64, now time.Time) {
	t.expire(now)
	if len(t.slots) == 0 || !now.Before(t.slots[len(t.slots)-1].end) {
		t.slots = append(t.slots, turnoverSlot{end: now.Add(t.window / turnoverSlots)})
	}
	t.slots[len(t.slots)-1].bytes += n
}

func (t *turnover) sum(now time.Time) (n int64) {
	t.expire(now)
	for _, s := range t.slots {
		n += s.bytes
	}
	return n
}

func (t *turnover) expire(now time.Time) {
	for len(t.slots) > 0 && now.Sub(t.slots[0].end) >= t.window {
		t.slots = t.slots[1:]
	}
}

package transport

import "slices"

// Background marks a message or reply as bulk work that no client waits for. The zero value marks none.
type Background struct {
	// Flow names the messages that must keep their order. Flows take turns.
	Flow uint64
	// Share is the part of the connection's bytes that the message gets while others wait. It is above 0, and at most 1.
	Share float64
}

// backgroundRoom is the limit of a backgroundQueue, as a multiple of Config.QueueBytes. Each disk of the peer may have requested a window.
const backgroundRoom = 16

// backgroundQueue holds the frames with a Background.
type backgroundQueue struct {
	// flows has no empty flow. The first is next.
	flows [][]frame
	bytes int
	// owed is the number of bytes that other frames may send first. It is negative if they have sent too many.
	owed float64
}

func (q *backgroundQueue) push(f frame) {
	q.bytes += f.size() + queueOverhead
	if i := slices.IndexFunc(q.flows, func(flow []frame) bool { return flow[0].Background.Flow == f.Background.Flow }); i >= 0 {
		q.flows[i] = append(q.flows[i], f)
	} else {
		q.flows = append(q.flows, []frame{f})
	}
}

// goesBefore decides between the next frame and another one of this size, or 0 if there is none. Neither side saves up while the
// other is idle.
func (q *backgroundQueue) goesBefore(size int) bool {
	switch {
	case len(q.flows) == 0:
		q.owed = max(q.owed-float64(size), 0)
		return false
	case size == 0:
		q.owed = 0
	case q.owed > 0:
		q.owed -= float64(size)
		return false
	}
	return true
}

func (q *backgroundQueue) pop() frame {
	flow := q.flows[0]
	f := flow[0]
	flow[0] = frame{} // releases the payload
	if q.flows = slices.Delete(q.flows, 0, 1); len(flow) > 1 {
		q.flows = append(q.flows, flow[1:])
	}
	q.bytes -= f.size() + queueOverhead
	q.owed += float64(f.size()) * (1/f.Background.Share - 1)
	return f
}

package notify

import (
	"log/slog"
	"slices"
	"sync"
	"time"

	"catena/cmd/internal/events/target"
)

// lossLog logs the problems that only a report of the whole cluster shows: dropped events, and targets that this gateway lacks.
type lossLog struct {
	mu     sync.Mutex
	logged map[target.ID]loggedLoss
}

// loggedLoss is what was last logged about a target.
type loggedLoss struct {
	dropped   uint64
	droppedAt time.Time
	isMissing bool
}

// log logs what has changed since the last report. It logs the drops of a target at most once in logEvery.
func (l *lossLog) log(to *slog.Logger, r *Report, host string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	next := map[target.ID]loggedLoss{}
	for i := range r.Targets {
		t := &r.Targets[i]
		last := l.logged[t.ID()]
		last.dropped = min(last.dropped, t.Dropped) // an acknowledgement resets the count
		if t.Dropped > last.dropped && r.At.Sub(last.droppedAt) >= logEvery {
			to.Error("events are lost because a backlog reached its bound; see `catena events list`", "target", t.ID(), "dropped", t.Dropped)
			last.dropped, last.droppedAt = t.Dropped, r.At
		}
		isMissing := slices.Contains(t.MissingAt, host) && (len(t.Buckets) > 0 || t.Backlog > 0)
		if isMissing && !last.isMissing {
			to.Warn("rules name a target that this gateway lacks, so its events wait; see `catena events list`", "target", t.ID(), "backlog", t.Backlog)
		}
		last.isMissing = isMissing
		next[t.ID()] = last
	}
	l.logged = next
}

package torture

import (
	"context"
	"fmt"
	"slices"
	"time"

	"catena/chain"
)

// This file follows a change to its end.

// course describes a finished change.
type course struct {
	// redundant is when a copy was last missing, and ended when replicas last moved.
	redundant, ended time.Time
}

// quietPeriod is how long no replica must move before a change counts as finished.
const quietPeriod = 5 * time.Second

// follow observes the cluster until it has reached the goal and full redundancy, and no replica moves.
func (c *change) follow(ctx context.Context, reached goal) (course, error) {
	out := course{redundant: c.began, ended: time.Now()}
	if len(c.lost) > 0 {
		out.redundant = out.ended // the repair may end before the first status
	}
	for time.Since(c.began) < changeWithin {
		st, m, err := c.observe(ctx)
		if err != nil {
			return out, err
		}
		now := time.Now()
		if st.ChunksBelow > 0 || lacksMember(m) {
			out.redundant = now
		}
		if st.Below > 0 || st.Above > 0 || hasJoiner(m) || !reached(&st) {
			out.ended = now
		} else if now.Sub(out.ended) > quietPeriod && st.CopySeconds == 0 {
			return out, nil
		}
	}
	return out, fmt.Errorf("torture: the change has not ended after %s", changeWithin)
}

func hasJoiner(m *chain.Map) bool {
	for _, cfg := range m.Chains {
		if len(cfg.Syncing) > 0 {
			return true
		}
	}
	return false
}

func hasMemberOn(m *chain.Map, store chain.StoreID) bool {
	for _, cfg := range m.Chains {
		if slices.ContainsFunc(cfg.Serving, func(r chain.ReplicaID) bool { return r.Store == store }) {
			return true
		}
	}
	return false
}

func lacksMember(m *chain.Map) bool {
	for _, cfg := range m.Chains {
		if len(cfg.Settled) < int(cfg.Factor) {
			return true
		}
	}
	return false
}

// reportCourse prints and records how long a change under load took.
func (c *change) reportCourse(course course, u *users) {
	seconds := func(until time.Time) float64 { return until.Sub(c.began).Round(100 * time.Millisecond).Seconds() }
	f, text := u.figures()
	c.figures["users"], c.figures["redundant_after_s"], c.figures["ended_after_s"] = f, seconds(course.redundant), seconds(course.ended)
	c.logf("%s (%s): fully redundant after %.1f s, ended after %.1f s; %s", c.name, c.victim.Name, seconds(course.redundant), seconds(course.ended), text)
}

package torture

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"catena/chain"
	"catena/cmd/internal/admin"
	"catena/cmd/internal/repair"
	"catena/cmd/internal/rig/load"
)

// This file follows a change to its end, and judges its speed.

// estimate is the time that a status has predicted for the remaining copies; zero if it had none.
type estimate struct {
	at   time.Time
	left time.Duration
	// isGuess is set if no rate has been measured for long enough.
	isGuess bool
}

func estimateOf(st *admin.Status, now time.Time) estimate {
	e := estimate{at: now, left: time.Duration(st.CopySeconds) * time.Second}
	if st.Copies != nil {
		basis := repair.Basis(st.Copies.Basis)
		e.isGuess = basis == repair.Assumed || basis == repair.Measuring
	}
	return e
}

// course describes a finished change.
type course struct {
	// redundant is when a copy was last missing, and ended when replicas last moved.
	redundant, ended time.Time
	estimates        []estimate
}

// quietPeriod is how long no replica must move before a change counts as finished.
const quietPeriod = 5 * time.Second

// follow observes the cluster until it has reached the goal and full redundancy, and no replica moves.
func (c *change) follow(ctx context.Context, reached goal) (course, error) {
	out := course{redundant: c.began, ended: time.Now()}
	for time.Since(c.began) < changeWithin {
		st, m, err := c.observe(ctx)
		if err != nil {
			return out, err
		}
		now := time.Now()
		out.estimates = append(out.estimates, estimateOf(&st, now))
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

// minJudged is the least remaining time for which an estimate is judged. Estimates are whole seconds.
const minJudged = 5 * time.Second

// estimateErrors returns the relative errors of the estimates, in ascending order, and the number of statuses without one.
// Each of these counts as an error of 100 %.
func (c *course) estimateErrors() (errs []float64, missing int) {
	for _, e := range c.estimates {
		left := c.ended.Sub(e.at)
		if left < minJudged {
			continue
		}
		if e.left == 0 {
			missing++
		}
		errs = append(errs, math.Abs(float64(e.left-left))/float64(left))
	}
	slices.Sort(errs)
	return errs, missing
}

// The goals are the ratio of the p99 during a change to the p99 before it, the worst error of the estimates, and the ratio of a
// rebuild's speed to that of a plain copy.
const maxSlowdown, maxEstimateError, minRebuildRatio = 2, 0.2, 0.5

// reportCourse prints and records how long a change under load took.
func (c *change) reportCourse(course course, u *users) {
	seconds := func(until time.Time) float64 { return until.Sub(c.began).Round(100 * time.Millisecond).Seconds() }
	f, text := u.figures()
	c.figures["users"], c.figures["redundant_after_s"], c.figures["ended_after_s"] = f, seconds(course.redundant), seconds(course.ended)
	c.logf("%s (%s): fully redundant after %.1f s, ended after %.1f s; %s", c.name, c.victim.Name, seconds(course.redundant), seconds(course.ended), text)
}

// report is like reportCourse, and also judges the p99 and the estimates. The change includes the failover after a loss.
func (c *change) report(course course, baseline []load.Operation, u *users) {
	c.reportCourse(course, u)
	before, during := p99(baseline), p99(u.between(c.began, course.ended))
	slowdown := float64(during) / float64(before)
	c.figures["p99_before_us"], c.figures["p99_during_us"] = before.Microseconds(), during.Microseconds()
	c.logf("  p99 %s before, %s during: %.2f times; goal at most %d: %s",
		before.Round(100*time.Microsecond), during.Round(100*time.Microsecond), slowdown, maxSlowdown, c.figures.judge("p99", slowdown <= maxSlowdown))
	// A stall of the machine during the baseline lowers the ratio.
	quieter := min(p99(baseline[:len(baseline)/2]), p99(baseline[len(baseline)/2:]))
	c.figures["p99_quieter_half_us"] = quieter.Microseconds()
	c.logf("  p99 %s in the quieter half of the time before: %.2f times", quieter.Round(100*time.Microsecond), float64(during)/float64(quieter))
	for _, op := range u.all() {
		if op.Took > before {
			c.cluster.Logf("slow %s at %s: %s", op.Name, op.Start.UTC().Format("15:04:05.000"), op.Took.Round(time.Millisecond))
		}
	}
	c.reportEstimates(course)
}

func (c *change) reportEstimates(course course) {
	for _, e := range course.estimates {
		c.cluster.Logf("estimate %s, real %s", e.left, course.ended.Sub(e.at).Round(100*time.Millisecond))
	}
	errs, missing := course.estimateErrors()
	c.figures["estimates"], c.figures["estimates_missing"] = len(errs), missing
	if len(errs) == 0 {
		c.logf("  the change was too short to judge estimates: raise -data")
		c.figures.judge("estimate", !c.hadLoad)
		return
	}
	median, worst := errs[len(errs)/2], errs[len(errs)-1]
	c.figures["estimate_error_median"], c.figures["estimate_error_worst"] = median, worst
	within, _ := slices.BinarySearch(errs, maxEstimateError)
	c.figures["estimates_within_goal"] = within
	c.logf("  error of %d estimates: median %.0f %%, worst %.0f %%; %d statuses had none; %d are within %.0f %%; goal for the worst: %s",
		len(errs), 100*median, 100*worst, missing, within, 100*maxEstimateError, c.figures.judge("estimate", worst <= maxEstimateError))
}

package redundancy

import (
	"math"
	"slices"

	"catena/chain"
	"catena/master/state"
	"catena/objectd"
)

// Basis is where the rates of an estimate come from.
type Basis string

// The bases of an estimate.
const (
	// Measured means that copies are running at these rates.
	Measured Basis = "measured"
	// Measuring means that copies have not yet settled on a rate, and no store has a better one.
	Measuring Basis = "measuring"
	// Earlier means that no copy has run for long enough. The rates are those of the last ones.
	Earlier Basis = "earlier"
	// Assumed means that no store has measured a rate since its start.
	Assumed Basis = "assumed"
	// Stalled means that a store has copied nothing for half a minute. The estimate then has no duration.
	Stalled Basis = "stalled"
)

// assumedRate is the rate of one store, in bytes per second. It suits a hard disk or a gigabit link.
const assumedRate = 100 << 20

// tabletCost is how many bytes of chunks a hard disk copies in the time of one byte of a tablet. Tablets go first, so without this
// weight, their rate would be applied to all chunks that follow.
const tabletCost = 3

// Estimate is how long some moves take. It is zero if there are none.
type Estimate struct {
	// Bytes is what remains to be copied.
	Bytes int64
	// Seconds is at least 1, unless Basis is Stalled. Rate is the average in bytes per second.
	Seconds, Rate int64
	Basis         Basis
	// Yields is set if the copies are slowed down for clients.
	Yields bool
}

// Estimate returns how long the moves take from now on. The planner begins other moves only after the repairs, so their
// times add up.
func (c *Cluster) Estimate(moves []state.Move) Estimate {
	var repairs, later []state.Move
	for _, m := range moves {
		if m.From.IsZero() || m.Running {
			repairs = append(repairs, m)
		} else {
			later = append(later, m)
		}
	}
	if !slices.ContainsFunc(repairs, func(m state.Move) bool { return m.From.IsZero() }) || len(later) == 0 {
		return c.concurrent(moves)
	}
	e, rest := c.concurrent(repairs), c.concurrent(later)
	e.Bytes += rest.Bytes
	if e.Basis == Stalled || rest.Basis == Stalled {
		return Estimate{Bytes: e.Bytes, Basis: Stalled}
	}
	e.Seconds += rest.Seconds
	e.Rate = e.Bytes / e.Seconds
	return e
}

// concurrent returns the estimate for moves that do not wait for each other.
//
// The stores that receive copies limit the speed. Under a cap, or while they yield to clients, each has its own rate, and the last one
// determines the time. Otherwise they may also share a limit, such as a link or a source, and the others speed up when one is
// done. That is unknown, so the estimate is the geometric mean of both cases.
func (c *Cluster) concurrent(moves []state.Move) (e Estimate) {
	if len(moves) == 0 {
		return e
	}
	// left, work and the rates are weighted by tabletCost.
	var work int64
	left, waits := map[chain.StoreID]int64{}, map[chain.StoreID]int64{}
	for _, m := range moves {
		bytes := c.bytesLeft(m)
		waits[m.To] = max(waits[m.To], m.WaitSeconds)
		if e.Bytes += bytes; m.Kind == chain.KindIndex {
			bytes *= c.tabletCost()
		}
		left[m.To], work = left[m.To]+bytes, work+bytes
	}
	usual := c.usualRate(left)
	e.Basis, e.Yields = usual.basis, usual.yields
	var longest, together, afterWait float64
	for id, bytes := range left {
		r := c.rates[id]
		if r.Stalled && bytes > 0 {
			return Estimate{Bytes: e.Bytes, Basis: Stalled}
		}
		rate := usual.expectedRate(r)
		if c.cap > 0 && !r.Current {
			rate = min(rate, float64(c.cap))
		}
		longest, together = max(longest, float64(bytes)/rate), together+rate
		if waits[id] > 0 {
			afterWait = max(afterWait, float64(waits[id])+float64(bytes)/rate)
		}
	}
	seconds := longest
	if !e.Yields && c.cap == 0 {
		seconds = math.Sqrt(longest * float64(work) / together)
	}
	// Rounding up allows for the changes of members after the last copy, which take about half a second.
	e.Seconds = max(int64(math.Ceil(max(seconds, afterWait))), 1)
	if seconds > 0 {
		e.Rate = int64(float64(e.Bytes) / seconds)
	}
	return e
}

// tabletCost returns the weight of a tablet's bytes. A cap treats all bytes alike.
func (c *Cluster) tabletCost() int64 {
	if c.cap > 0 {
		return 1
	}
	return tabletCost
}

// isRebuild reports whether a move decodes the shards of a position.
func isRebuild(m state.Move) bool { return m.Kind == chain.KindCoded && m.From.IsZero() }

// bytesLeft returns the number of bytes that a move still has to copy. It prefers the sizes that the replicas report, which are
// newer than the size in the move.
func (c *Cluster) bytesLeft(m state.Move) int64 {
	cfg := c.chains[m.Chain]
	size := m.Bytes
	if source, known := c.source(&cfg); known {
		size = source.Size
	}
	if rebuilt, known := c.rebuiltSize(&cfg); known && isRebuild(m) { // its only member is the target
		size = rebuilt
	}
	for _, r := range slices.Concat(cfg.Serving, cfg.Syncing) {
		if has, known := c.contents[replicaKey{m.Chain, r}]; known && r.Store == m.To {
			return max(size-has.Size, 0)
		}
	}
	if m.Bytes == 0 && cfg.Kind != chain.KindCoded { // the store has an older replica, and lacks only what has changed
		return 0
	}
	return size
}

// basisOf returns the basis that a store's rate provides. Only the rates of targets count as measured.
func basisOf(r objectd.CopyRate, isTarget bool) Basis {
	isRunning := r.Current && isTarget
	switch {
	case isRunning && r.Tentative:
		return Measuring
	case isRunning:
		return Measured
	case r.Bytes > 0 && !r.Tentative:
		return Earlier
	}
	return Assumed
}

// storeRate is the fallback rate for a store that has not measured its own.
type storeRate struct {
	bytes  float64
	basis  Basis
	yields bool
}

// expectedRate returns the rate to expect from a target. A tentative rate is averaged with the usual one, because early samples are noisy.
func (usual storeRate) expectedRate(r objectd.CopyRate) float64 {
	switch basis := basisOf(r, true); {
	case basis == Measuring:
		return (usual.bytes + float64(r.Bytes)) / 2
	case basis == usual.basis && basis != Assumed:
		return float64(r.Bytes)
	}
	return usual.bytes
}

// usualRate returns the mean of the most reliable rates available.
func (c *Cluster) usualRate(targets map[chain.StoreID]int64) storeRate {
	rates, yields := map[Basis][]int64{}, false
	for id, r := range c.rates {
		_, isTarget := targets[id]
		basis := basisOf(r, isTarget)
		rates[basis] = append(rates[basis], r.Bytes)
		yields = yields || r.Yields
	}
	for _, basis := range []Basis{Measured, Earlier, Measuring} {
		if len(rates[basis]) > 0 {
			return storeRate{mean(rates[basis]), basis, yields}
		}
	}
	return storeRate{assumedRate, Assumed, yields}
}

func mean(values []int64) (sum float64) {
	for _, v := range values {
		sum += float64(v)
	}
	return sum / float64(len(values))
}

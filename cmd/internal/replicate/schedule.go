package replicate

import (
	"fmt"
	"time"

	"catena/cmd/internal/replicate/writer"
)

// This file decides how often a target is checked and compared while nothing changes. A Catena is asked often. A foreign target,
// which is any other S3 service, may bill each request, so it is asked rarely.

// Schedule is how often a foreign target is checked and compared while nothing changes.
type Schedule struct{ Check, Compare time.Duration }

// defaultSchedule is read-only.
var defaultSchedule = Schedule{Check: 3 * time.Hour, Compare: 7 * 24 * time.Hour}

const (
	month = 30 * 24 * time.Hour
	// requestsPerCheck is the most that a check takes: three for the bucket's settings, four for a writer record that is refused, and
	// two for the oldest object. One more covers the checks that precede the listings.
	requestsPerCheck = 10
	// The pause between the comparisons with a Catena grows with the keys, in multiples of Config.CheckEvery.
	minComparisonPause, maxComparisonPause, keysPerCheck = 6, 8640, 500
	// timeToStop is how long a site may still send after another has taken its target over, in multiples of Config.CheckEvery. It
	// covers the time until that site reads the writer record, and the timeout of that read.
	timeToStop = 6
)

// idleRequests returns the most requests in a month without changes, apart from the listings.
func (s Schedule) idleRequests() int64 { return requestsPerCheck * int64(month/s.Check) }

func (s Schedule) estimate() string {
	return fmt.Sprintf("While nothing changes, the target gets at most %d requests a month. It is also listed every %.0f days, and after each restart "+
		"or outage, with about one request for 1,000 keys. Keys that fail add their attempts.", s.idleRequests(), s.Compare.Hours()/24)
}

// checkPause returns how long the target is left alone while there is no work.
func (c *copier) checkPause() time.Duration {
	if c.Target.IsCatena {
		return 0
	}
	return c.service.cfg.ForeignSchedule.Check
}

// comparisonPause returns the time between two routine comparisons.
func (c *copier) comparisonPause(keys int64) time.Duration {
	if !c.Target.IsCatena {
		return c.service.cfg.ForeignSchedule.Compare
	}
	return time.Duration(min(max(keys/keysPerCheck, minComparisonPause), maxComparisonPause)) * c.service.cfg.CheckEvery
}

// pace returns how often the writer record may be replaced: once a second at first, and under steady writes every 10 s at a Catena,
// and every minute elsewhere. A foreign bucket with versioning keeps each record, so it gets one every 10 minutes. That risks
// little, because it also keeps each copy that is overwritten.
func (c *copier) pace() writer.Pace {
	every := c.service.cfg.CheckEvery
	pace := writer.Pace{Shortest: every / 10, Average: 6 * every, Burst: 60}
	switch {
	case c.Target.IsCatena:
		pace.Average = every
	case c.Target.Features.HasVersions:
		pace.Average = 60 * every
	}
	return pace
}

package torture

import (
	"errors"
	"fmt"
	"strings"

	"catena/cmd/internal/rig/load"
)

const (
	// siegeSlowdown is the goal for the ratio of an operation's p99 to that in the quiet phases, while
	// one attack or exhaustSet runs.
	siegeSlowdown = 3
	// siegeMedian is the goal for the median of an operation in ms in a saturated phase.
	// Latencies are corrected for coordinated omission (phase.observe). So if each operation takes a
	// second, the median is half a second.
	siegeMedian = 500
	// siegeMemory is the maximum memory of the server.
	siegeMemory = 1 << 30
	// siegeSamples is the minimum number of samples for a p99.
	siegeSamples = 100
)

// siegeVerdict returns an error for every violated limit. Latency has goals instead: see missedLatencyGoals.
func siegeVerdict(quiet *phase, attacks []*phase) error {
	errs := violations(quiet)
	var culprits []string
	for _, a := range attacks {
		if found := violations(a); len(found) > 0 {
			culprits = append(culprits, a.name)
			errs = append(errs, found...)
		}
	}
	findings := errors.Join(errs...)
	if findings == nil {
		return nil
	}
	return fmt.Errorf("siege: %d findings; %d of %d attacks broke a limit by themselves: %s\n%w",
		len(errs), len(culprits), len(attacks), strings.Join(culprits, ", "), findings)
}

// missedLatencyGoals describes each missed goal. It compares the attacks with all quiet phases together.
// Latency depends on the machine, so a miss fails no run.
//
// There are two goals. Over all single attacks and exhaustSet, the p99 of an operation may at
// most triple. During each of them, the p95 must stay below the same bound. Otherwise, an attack
// that slows down every tenth operation could go unnoticed among the others. A p95 needs fewer
// samples than a p99.
//
// The other sets keep all processors of a small machine busy, and the attackers use up to
// half of them. Then tail latencies measure the machine, and only the medians have a goal.
//
// Quiet phases and attacks alternate, so other load on the machine affects both.
func missedLatencyGoals(quiet *phase, attacks []*phase) (misses []string) {
	all := newPhase("all attacks")
	for _, a := range attacks {
		if a.saturated {
			misses = append(misses, standstills(a)...)
			continue
		}
		all.merge(a)
		misses = append(misses, slowdowns(a, quiet, 95)...)
	}
	for _, op := range load.Operations {
		if n := min(quiet.samples(op), all.samples(op)); n < siegeSamples && all.duration > 0 {
			misses = append(misses, fmt.Sprintf("%s: %d samples are too few for a p99: the siege was too short", op, n))
		}
	}
	return append(misses, slowdowns(all, quiet, 99)...)
}

// violations returns an error for each limit that a phase has violated by itself.
func violations(p *phase) (errs []error) {
	if p.failed > 0 {
		errs = append(errs, fmt.Errorf("%s: %d operations failed for good, the first: %w", p.name, p.failed, p.failure))
	}
	if p.memory == 0 {
		errs = append(errs, fmt.Errorf("%s: the server's memory was not measured", p.name))
	}
	if p.memory > siegeMemory {
		errs = append(errs, fmt.Errorf("%s: the server took %d MiB of memory, the limit is %d", p.name, p.memory>>20, siegeMemory>>20))
	}
	if p.leadersLost > 0 {
		errs = append(errs, fmt.Errorf("%s: the masters lost their leader %d times", p.name, p.leadersLost))
	}
	// If the attack brought the server down, it could not open all its connections.
	if p.incomplete != nil && p.recoveryErr == nil {
		errs = append(errs, fmt.Errorf("%s: tested nothing: %w", p.name, p.incomplete))
	}
	if p.recoveryErr != nil {
		errs = append(errs, fmt.Errorf("%s: afterwards: %w", p.name, p.recoveryErr))
	}
	return errs
}

// standstills describes each operation whose median exceeds siegeMedian.
func standstills(p *phase) (misses []string) {
	for _, op := range load.Operations {
		if is := p.percentile(op, 50); is > siegeMedian {
			misses = append(misses, fmt.Sprintf("%s: %s: the median is %s ms, the goal %d", p.name, op, millis(is), siegeMedian))
		}
	}
	return misses
}

// slowdowns describes each operation whose percentile exceeds the goal for the p99. It
// ignores operations with too few samples.
func slowdowns(p, quiet *phase, percentile float64) (misses []string) {
	for _, op := range load.Operations {
		if min(quiet.samples(op), p.samples(op)) < siegeSamples {
			continue
		}
		was, is := quiet.percentile(op, 99), p.percentile(op, percentile)
		if is > siegeSlowdown*was {
			misses = append(misses, fmt.Sprintf("%s: %s: p%v is %s ms, the p99 without attacks %s ms", p.name, op, percentile, millis(is), millis(was)))
		}
	}
	return misses
}

package torture

import (
	"errors"
	"fmt"
	"strings"

	"catena/cmd/internal/workload"
)

const (
	// siegeSlowdown is the maximum ratio of an operation's p99 to that in the quiet phases, while
	// one attack or exhaustSet runs.
	siegeSlowdown = 3
	// siegeMedian is the maximum median of an operation in ms in a saturated phase.
	// Latencies are corrected for coordinated omission (phase.observe). So if each operation takes a
	// second, the median is half a second.
	siegeMedian = 500
	// siegeMemory is the maximum memory of the server.
	siegeMemory = 1 << 30
	// siegeSamples is the minimum number of samples for a p99.
	siegeSamples = 100
)

// siegeVerdict returns an error for every violated limit. It compares the attacks with all quiet
// phases together.
//
// There are two checks of latency. Over all single attacks and exhaustSet, the p99 of an operation may at
// most triple. During each of them, the p95 must stay below the same bound. Otherwise, an attack
// that slows down every tenth operation could go unnoticed among the others. A p95 needs fewer
// samples than a p99.
//
// The other sets keep all processors of a small machine busy, and the attackers use up to
// half of them. Then tail latencies measure the machine, and only the medians are limited.
//
// Quiet phases and attacks alternate, so other load on the machine affects both.
func siegeVerdict(quiet *phase, attacks []*phase) error {
	all := newPhase("all attacks")
	errs := violations(quiet, quiet)
	var culprits []string
	for _, a := range attacks {
		if !a.saturated {
			all.merge(a)
		}
		if found := violations(a, quiet); len(found) > 0 {
			culprits = append(culprits, a.name)
			errs = append(errs, found...)
		}
	}
	for _, op := range workload.Operations {
		if n := min(quiet.samples(op), all.samples(op)); n < siegeSamples && all.duration > 0 {
			errs = append(errs, fmt.Errorf("%s: %d samples are too few for a p99: the siege was too short", op, n))
		}
	}
	errs = append(errs, slowdowns(all, quiet, 99)...)
	findings := errors.Join(errs...)
	if findings == nil {
		return nil
	}
	return fmt.Errorf("siege: %d findings; %d of %d attacks broke a limit by themselves: %s\n%w",
		len(errs), len(culprits), len(attacks), strings.Join(culprits, ", "), findings)
}

// violations returns an error for each limit that a phase has violated by itself.
func violations(p, quiet *phase) (errs []error) {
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
	if p.saturated {
		return append(errs, standstills(p)...)
	}
	return append(errs, slowdowns(p, quiet, 95)...)
}

// standstills returns an error for each operation whose median exceeds siegeMedian.
func standstills(p *phase) (errs []error) {
	for _, op := range workload.Operations {
		if is := p.percentile(op, 50); is > siegeMedian {
			errs = append(errs, fmt.Errorf("%s: %s: the median is %s ms, the limit %d", p.name, op, millis(is), siegeMedian))
		}
	}
	return errs
}

// slowdowns returns an error for each operation whose percentile exceeds the bound for the p99. It
// ignores operations with too few samples.
func slowdowns(p, quiet *phase, percentile float64) (errs []error) {
	for _, op := range workload.Operations {
		if min(quiet.samples(op), p.samples(op)) < siegeSamples {
			continue
		}
		was, is := quiet.percentile(op, 99), p.percentile(op, percentile)
		if is > siegeSlowdown*was {
			errs = append(errs, fmt.Errorf("%s: %s: p%v is %s ms, the p99 without attacks %s ms", p.name, op, percentile, millis(is), millis(was)))
		}
	}
	return errs
}

package torture

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// A partition has a victim and a manner. Its name is "VICTIM-MANNER", or halves.
const (
	victimStorage, victimLeader, victimGateway = "storage", "leader", "gateway"
	oneWay, twoWay, flapping                   = "one-way", "two-way", "flapping"
	halves                                     = "halves"
)

// The faults beside a partition.
const faultNone, faultKill, faultPause, faultPower, faultClock = "none", "kill", "pause", "power", "clock"

var faults = []string{faultNone, faultKill, faultPause, faultPower, faultClock}

func partitions() (names []string) {
	for _, victim := range []string{victimStorage, victimLeader, victimGateway} {
		for _, manner := range []string{oneWay, twoWay, flapping} {
			names = append(names, victim+"-"+manner)
		}
	}
	return append(names, halves)
}

// allPairs returns every "PARTITION+FAULT". Neighbours differ in both, so that a short run sees all kinds.
func allPairs() (pairs []string) {
	all := partitions()
	for shift := range faults {
		for i, p := range all {
			pairs = append(pairs, p+"+"+faults[(i+shift)%len(faults)])
		}
	}
	return pairs
}

// shortPairs has each victim, each manner and each fault once.
var shortPairs = []string{"storage-two-way+clock", "leader-one-way+pause", "gateway-flapping+power", "halves+kill"}

// event is a partition or a fault.
type event struct {
	name string
	// at is its start within the round.
	at, length time.Duration
	// seed determines its victims and details.
	seed uint64
}

// schedule has the events of a round, which lasts until the last one has ended, or for length.
// Partitions do not overlap. Faults may, and then hit different nodes.
type schedule struct {
	name               string
	length             time.Duration
	partitions, faults []event
}

func between(rng *rand.Rand, low, high time.Duration) time.Duration {
	return low + time.Duration(rng.Int64N(int64(high-low)))
}

// newFault returns a fault for a round of the given length. A pause lasts up to 30 s.
func newFault(rng *rand.Rand, name string, at, round time.Duration) event {
	longest := min(round, 30*time.Second)
	if name != faultPause {
		longest /= 2
	}
	return event{name, at, between(rng, time.Second, longest), rng.Uint64()}
}

// pairSchedule returns a round in which the fault begins during the partition.
func pairSchedule(rng *rand.Rand, pair string, length time.Duration) schedule {
	partition, fault, _ := strings.Cut(pair, "+")
	s := schedule{name: pair, length: length, partitions: []event{{partition, length / 10, length * 7 / 10, rng.Uint64()}}}
	if fault != faultNone {
		s.faults = []event{newFault(rng, fault, between(rng, length/10, length*6/10), length)}
	}
	return s
}

// randomSchedule returns a round with a series of partitions and two independent series of faults.
func randomSchedule(rng *rand.Rand, length time.Duration) schedule {
	s := schedule{name: "random", length: length}
	names := partitions()
	for at := between(rng, time.Second, 8*time.Second); at < length-5*time.Second; {
		e := event{names[rng.IntN(len(names))], at, min(between(rng, 2*time.Second, 15*time.Second), length-at), rng.Uint64()}
		s.partitions = append(s.partitions, e)
		at += e.length + between(rng, time.Second, 12*time.Second)
	}
	for range 2 {
		for at := between(rng, 3*time.Second, 30*time.Second); at < length-5*time.Second; {
			e := newFault(rng, faults[1+rng.IntN(len(faults)-1)], at, length-at)
			s.faults = append(s.faults, e)
			at += e.length + between(rng, 5*time.Second, 30*time.Second)
		}
	}
	return s
}

func checkPairs(pairs []string) error {
	for _, p := range pairs {
		if !slices.Contains(allPairs(), p) {
			return fmt.Errorf("torture: no pair %q; join one of %v and one of %v with +", p, partitions(), faults)
		}
	}
	return nil
}

// wrongClocks returns the largest number of clocks that are wrong at once. A neighbour remembers a clock for a moment.
func (s schedule) wrongClocks() (most int) {
	const remembered = 2 * time.Second
	for _, a := range s.faults {
		n := 0
		for _, b := range s.faults {
			if b.name == faultClock && b.at <= a.at && a.at < b.at+b.length+remembered {
				n++
			}
		}
		most = max(most, n)
	}
	return most
}

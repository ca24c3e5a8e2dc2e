package state

import (
	"cmp"

	"catena/chain"
)

// Layout describes a server or a cluster whose nodes all have the roles of a master and a store.
type Layout struct {
	// Stores has the number of stores on each host, beginning with the founder. Each store counts as a disk.
	Stores []int
	// Code is zero if all objects are replicated.
	Code chain.Code
	// Factor defaults to that of a new cluster.
	Factor uint8
	// HasWitness has no effect with several hosts.
	HasWitness bool
}

// Tolerance is the number of disks that may be lost at once, whichever they are.
type Tolerance struct {
	// Data is the number of lost disks that all objects and the index survive.
	Data int
	// Service is the number of lost disks with which the store goes on without `catena recover`. It is at most Data.
	Service int
}

// Tolerance returns the losses that the layout survives while all its chains and groups are complete.
func (l Layout) Tolerance() Tolerance {
	stores := 0
	for _, n := range l.Stores {
		stores += n
	}
	if stores == 0 {
		return Tolerance{}
	}
	copies := min(int(cmp.Or(l.Factor, FactorFor(l.Code))), stores)
	data := copies - 1
	if !l.Code.IsZero() {
		data = min(data, int(l.Code.M))
	}
	voters := l.voters(stores)
	spareVoters := (voters - 1) / 2
	if l.HasWitness && len(l.Stores) == 1 {
		spareVoters = voters - 1
	}
	return Tolerance{Data: data, Service: min(data, spareVoters)}
}

// voters returns the number of voters that the masters choose. See canSpreadVoters.
func (l Layout) voters(stores int) int {
	if needed := VotersForParity(l.Code.M); needed > voterSpread && stores >= needed {
		return needed
	}
	if len(l.Stores) >= voterSpread {
		return voterSpread
	}
	return min(l.Stores[0], voterSpread)
}

// HostsFor returns the number of hosts that the copies of a chain should be on. The copies that only a code's parity requires
// are for lost disks: on three hosts, a chain already commits without any one of them.
func HostsFor(factor, parity uint8) int {
	if factor == parity+1 {
		return int(min(factor, defaultFactor))
	}
	return int(factor)
}

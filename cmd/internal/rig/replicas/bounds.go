package replicas

import (
	"slices"

	"catena/chain"
	"catena/cmd/internal/node/census"
)

// Range has the least and the greatest value of an Amount.
type Range struct{ Min, Max Amount }

// Bounds limits the counts that are possible between two snapshots. Without writes and copies, each range is a single value.
type Bounds struct {
	// Uncopied has a range for each chain; see Census.Uncopied.
	Uncopied []Range
	// Stores has a range for each store of the later snapshot.
	Stores map[chain.StoreID]Range
}

// Between returns the bounds for the time between two snapshots. It compares chunks instead of sums, because a sum can rise and
// fall again in that time.
func Between(before, after *Snapshot) Bounds {
	b := Bounds{Stores: map[chain.StoreID]Range{}}
	for id := range after.Map.Chains {
		b.Uncopied = append(b.Uncopied, uncopiedBetween(before.copiesOf(id), after.copiesOf(id)))
	}
	for id := range after.stores {
		b.Stores[id] = Range{}
	}
	for at := range merged(before.chunks, after.chunks) {
		if r, ok := b.Stores[at.store]; ok {
			r.addReplica(before.chunks[at], after.chunks[at])
			b.Stores[at.store] = r
		}
	}
	return b
}

func (r *Range) addReplica(before, after census.Sizes) {
	for _, size := range after {
		r.Max.add(size)
	}
	for id, size := range before {
		if _, stays := after[id]; stays {
			r.Min.add(size)
		} else {
			r.Max.add(size)
		}
	}
}

// uncopiedBetween returns the range of a chain.
//
// The status subtracts the joiner's count from a member's, and asks them at different moments. So each write in flight can raise
// the result if the chain lacks a member, and can lower it once a joiner has the chunk.
func uncopiedBetween(before, after copies) (r Range) {
	lacksMember := len(before.serving) < before.factor || len(after.serving) < after.factor
	var inFlightOnJoiner Amount
	for id, size := range merged(slices.Concat(before.serving, after.serving, after.joining)...) {
		was, is := before.isUncopied(id), after.isUncopied(id)
		inFlight := !before.isOnAllMembers(id) || !after.isOnAllMembers(id)
		if was || is || inFlight && lacksMember {
			r.Max.add(size)
		}
		if !inFlight && was && is {
			r.Min.add(size)
		}
		if inFlight && countCopies(id, after.joining) > 0 {
			inFlightOnJoiner.add(size)
		}
	}
	r.Min = Amount{max(r.Min.Chunks-inFlightOnJoiner.Chunks, 0), max(r.Min.Bytes-inFlightOnJoiner.Bytes, 0)}
	return r
}

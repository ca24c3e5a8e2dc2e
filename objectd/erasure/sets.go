package erasure

import (
	"iter"

	"catena/chain"
)

// SetsOfK yields each choice of K among the shards that are not nil, with nil for the others. It reuses the slice.
func SetsOfK(code chain.Code, shards [][]byte) iter.Seq[[][]byte] {
	return func(yield func([][]byte) bool) {
		set := make([][]byte, len(shards))
		var extend func(from, lacking int) (goOn bool)
		extend = func(from, lacking int) bool {
			if lacking == 0 {
				return yield(set)
			}
			for i := from; i <= len(shards)-lacking; i++ {
				set[i] = shards[i]
				if set[i] != nil && !extend(i+1, lacking-1) {
					return false
				}
				set[i] = nil
			}
			return true
		}
		extend(0, int(code.K))
	}
}

package status

import (
	"fmt"

	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
)

// minNotableBacklog is the size from which backlogs matter to a disk that lacks space.
const minNotableBacklog = 1 << 20

// AddBacklogAdvice names the backlogs of events in the advice of the stores that are full or nearly full. No listing shows their space.
func AddBacklogAdvice(st *adminapi.Status) {
	if st.Events == nil {
		return
	}
	var total int64
	var largest adminapi.Target
	for _, t := range st.Events.Targets {
		total += t.BacklogBytes
		if t.BacklogBytes > largest.BacklogBytes {
			largest = t
		}
	}
	if total < minNotableBacklog {
		return
	}
	advice := fmt.Sprintf("events that wait for targets take %s for each copy in the cluster, which `catena du` does not count: "+
		"let %s take its %s, or discard them with `catena events remove %[2]s`", phrase.FormatSize(total), largest.ID, phrase.FormatSize(largest.BacklogBytes))
	for i := range st.Stores {
		s := &st.Stores[i]
		isNearlyFull := !s.Full && s.Alive && s.Space != nil && s.Space.NearlyFull
		if s.Replicas > 0 && (lacksRoom(*s) || isNearlyFull) {
			s.Next = joinAdvice(s.Next, advice)
		}
	}
}

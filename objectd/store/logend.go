package store

import (
	"fmt"
	"time"

	"catena/chain/transport/ticks"
)

// saveLogEndEvery limits the age of the records whose loss looks like a torn write after a crash.
const saveLogEndEvery = 5 * time.Second

// trackLogEnd saves the end of the log after it has grown, until the store fails or quit is closed.
func (m *maintenance) trackLogEnd(quit <-chan struct{}) {
	var saved uint64
	for {
		select {
		case <-ticks.Next(saveLogEndEvery):
			end := m.s.positions.completed.Load()
			if end <= saved {
				continue
			}
			isSaved := m.s.dir.SaveLogEnd(end)
			if isSaved {
				saved = end
			}
		case <-m.s.status.Done():
			return
		case <-quit:
			return
		}
	}
}

func truncatedLogError(last, durable uint64) error {
	return &Error{Kind: ErrDamaged, Op: "open", Detail: fmt.Sprintf("log ends at record %d, but record %d was durable", last, durable)}
}

package store

import (
	"fmt"
	"time"

	"catena/chain/transport/ticks"
	"catena/objectd/store/internal/directory"
)

// saveLogEndEvery limits the age of the records whose loss looks like a torn write after a crash.
const saveLogEndEvery = 5 * time.Second

// trackLogEnd saves the end of the log after it has grown, until the store fails or quit is closed.
func trackLogEnd(dir *directory.Dir, completed func() uint64, st *status, quit <-chan struct{}) {
	var saved uint64
	for {
		select {
		case <-ticks.Next(saveLogEndEvery):
			end := completed()
			if end <= saved {
				continue
			}
			isSaved := dir.SaveLogEnd(end)
			if isSaved {
				saved = end
			}
		case <-st.Done():
			return
		case <-quit:
			return
		}
	}
}

func truncatedLogError(last, durable uint64) error {
	return &Error{Kind: ErrDamaged, Op: "open", Detail: fmt.Sprintf("log ends at record %d, but record %d was durable", last, durable)}
}

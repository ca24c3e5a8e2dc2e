package master

import (
	"slices"
	"sync/atomic"
	"time"

	"catena/chain"
)

// recorder passes the list of voters to Config.OnVoters.
type recorder struct {
	cfg *Config
	// announced is the list of voters last sent to toRecord. Only the driver uses it.
	announced []chain.StoreID
	// toRecord holds at most the newest list for run.
	toRecord chan []chain.StoreID
	// recorded is the list that OnVoters last recorded. It is nil before the first
	// success, and after a failure.
	recorded atomic.Pointer[[]chain.StoreID]
	// failed is set when OnVoters has failed and must be called again.
	failed atomic.Bool
	// done is closed when run has ended.
	done chan struct{}
}

// announce sends a list to run if it has changed, or if its record has failed.
func (r *recorder) announce(ids []chain.StoreID) {
	if slices.Equal(ids, r.announced) && (r.recorded.Load() != nil || !r.failed.Swap(false)) {
		return
	}
	r.announced = ids
	select {
	case <-r.toRecord: // replace a list that has not been read
	default:
	}
	r.toRecord <- slices.Clone(ids)
}

// recordRetry is the time between two attempts to record the voters.
const recordRetry = time.Second

// run calls OnVoters outside the driver, because it writes to disks that may hang.
func (r *recorder) run(stopping <-chan struct{}) {
	defer close(r.done)
	var failure error
	for {
		select {
		case <-stopping:
			return
		case ids := <-r.toRecord:
			r.recorded.Store(nil)
			if failure = r.try(ids, failure); failure != nil {
				sleep(recordRetry, stopping)
				r.failed.Store(true)
				continue
			}
			r.recorded.Store(&ids)
		}
	}
}

// try calls OnVoters. It logs an error only if the previous attempt did not fail: the text changes with each.
func (r *recorder) try(ids []chain.StoreID, previous error) error {
	if r.cfg.OnVoters == nil {
		return nil
	}
	err := r.cfg.OnVoters(ids)
	if err != nil && previous == nil {
		r.cfg.Logger.Error("failed to record the list of voters; will retry", "err", err)
	}
	return err
}

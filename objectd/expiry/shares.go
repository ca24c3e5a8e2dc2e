package expiry

import (
	"maps"
	"time"
)

// shares divides the time of the worker equally among the accounts with work. An account gets no credit for time without work. The zero
// value is ready to use.
type shares struct {
	// ahead has the accounts that have had more time than the one that is served now, and by how much.
	ahead map[string]time.Duration
}

// next returns the index of the first job of the account that has had the least time. queue must not be empty.
func (s *shares) next(queue []*job) (first int) {
	for i, j := range queue {
		if s.ahead[j.owner] < s.ahead[queue[first].owner] {
			first = i
		}
		if s.ahead[queue[first].owner] == 0 {
			break
		}
	}
	return first
}

// charge records a turn of the account that next has chosen.
func (s *shares) charge(account string, took time.Duration) {
	if s.ahead == nil {
		s.ahead = map[string]time.Duration{}
	}
	if least := s.ahead[account]; least > 0 {
		for other := range s.ahead {
			s.ahead[other] -= least
		}
		maps.DeleteFunc(s.ahead, func(_ string, d time.Duration) bool { return d <= 0 })
	}
	s.ahead[account] = max(took, 1)
}

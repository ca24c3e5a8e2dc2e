package scrub

import (
	"context"
	"fmt"
	"time"

	"catena/chain"
	"catena/chain/transport/retry"
)

// Check verifies something that belongs to a store but that the store cannot verify itself, such as the masters' files in
// its directory. Each pass runs every check after the store's own data.
type Check struct {
	// Name is shown to operators, for example "identity files".
	Name string
	// Run verifies, and repairs what it can. An error means that it could not verify everything. After an error, or while
	// damage is left, Run is called again with backoff. Calls for different stores may overlap.
	Run func(ctx context.Context, store chain.StoreID, pace Pace) (Result, error)
	// IsLocal is set if the check reads only the store's own disk. Its repairs then count as damaged reads of the store.
	IsLocal bool
}

// Pace accounts for bytes that a check has read, and waits until the check may read more. It returns an error if the scrub
// stops. The wait can be long, so the caller must not hold a lock or a snapshot. Calls must not overlap.
type Pace func(bytes int64) error

// Result has one line for each damaged item that a check found.
type Result struct {
	// Repaired describes the items that are intact again, and Damaged the others.
	Repaired, Damaged []string
}

const (
	// maxCheckBackoff is the longest wait before a check is repeated.
	maxCheckBackoff = time.Hour
	// maxProblems is the number of damaged items that are kept for each check.
	maxProblems = 10
)

// runChecks runs some checks, and plans the next attempt of those that leave problems.
func (s *Scrubber) runChecks(ctx context.Context, isDue func(Check) bool) error {
	began := time.Now()
	for _, c := range s.cfg.Checks {
		if !isDue(c) {
			continue
		}
		res, err := c.Run(ctx, s.id, func(n int64) error { return s.pace(ctx, n, 0) })
		if stopped := s.checkInterrupt(ctx); stopped != nil {
			return stopped
		}
		s.countDamage(c, res)
		s.record(c.Name, res, err)
	}
	s.checkBackoff = retry.Backoff(s.checkBackoff, max(pollEvery, time.Since(began)), maxCheckBackoff)
	s.retryAt = time.Now().Add(s.checkBackoff)
	return nil
}

func (s *Scrubber) countDamage(c Check, res Result) {
	found := len(res.Damaged)
	for range res.Repaired {
		if c.IsLocal {
			s.target.CountDamagedFile() // finishPass adds these to the pass
		} else {
			found++
		}
	}
	if p := &s.state.Pass; p.exists() {
		p.Found += uint64(found)
	}
}

// record replaces the problems of a check.
func (s *Scrubber) record(name string, res Result, err error) {
	for _, item := range res.Repaired {
		s.log.Warn("scrub repaired damage", "check", name, "item", item)
	}
	var problems []string
	for _, item := range res.Damaged[:min(len(res.Damaged), maxProblems)] {
		s.log.Error("scrub found damage", "check", name, "item", item)
		problems = append(problems, name+": "+item)
	}
	if n := len(res.Damaged) - maxProblems; n > 0 {
		problems = append(problems, fmt.Sprintf("%s: %d more", name, n))
	}
	if err != nil {
		problems = append(problems, fmt.Sprintf("%s: not verified: %v", name, err))
	}
	if s.state.Problems == nil {
		s.state.Problems = map[string][]string{}
	}
	s.state.Problems[name] = problems
	if problems == nil {
		delete(s.state.Problems, name)
	}
}

package state

import (
	"cmp"
	"errors"

	"catena/chain"
)

// SetRepair changes chain.RepairSettings. A nil field keeps its setting, and zero selects the default.
type SetRepair struct {
	Share          *uint8 `json:"share,omitempty"`
	Cap            *int64 `json:"cap,omitempty"`
	ReplaceAfterMs *int64 `json:"replace_after_ms,omitempty"`
}

const (
	// minRepairCap catches a forgotten unit, which would stop all repairs.
	minRepairCap = 1_000_000
	// minReplaceAfterMs outlasts an election and the restart of a process.
	minReplaceAfterMs = 10_000
	// maxWaitMs is the longest time for which an operator can have an absent store awaited.
	maxWaitMs = 30 * 24 * 3600_000
)

// Validate returns an error if a value is out of range. The log does not check that, so a later release may change the ranges.
func (c *SetRepair) Validate() error {
	var s chain.RepairSettings
	c.applyTo(&s)
	switch {
	case s.Share > 100:
		return errors.New("the share must be between 1 and 100 percent")
	case s.Cap != 0 && s.Cap < minRepairCap:
		return errors.New("the cap must be at least 1MB per second")
	case s.ReplaceAfterMs != 0 && (s.ReplaceAfterMs < minReplaceAfterMs || s.ReplaceAfterMs > maxWaitMs):
		return errors.New("the time until an absent store is replaced must be between 10 seconds and 30 days")
	}
	return nil
}

func (c *SetRepair) applyTo(s *chain.RepairSettings) {
	s.Share, s.Cap, s.ReplaceAfterMs = *cmp.Or(c.Share, &s.Share), *cmp.Or(c.Cap, &s.Cap), *cmp.Or(c.ReplaceAfterMs, &s.ReplaceAfterMs)
}

// With returns the limits as an operator's settings override them.
func (l Limits) With(s chain.RepairSettings) Limits {
	l.ReplaceAfter = cmp.Or(s.ReplaceAfterMs*chain.Millisecond, l.ReplaceAfter)
	return l
}

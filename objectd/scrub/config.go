package scrub

import (
	"errors"
	"fmt"
	"time"

	"catena/objectd/store"
)

// Config configures the scrub of every store of a node.
type Config struct {
	// Interval is the time between the beginnings of two passes, and the time that each may take. If it is 0, only requested
	// passes run.
	Interval time.Duration
	// CurrentInterval, if set, replaces Interval. It must not wait.
	CurrentInterval func() time.Duration
	// Neighbours, if set, returns the scrubbers of the node. The checks of a pass read other disks too, and would wake them.
	// So stores with the same interval begin their passes together.
	Neighbours func() []*Scrubber
	// Checks may be empty.
	Checks []Check
}

func (c *Config) interval() time.Duration {
	if c.CurrentInterval != nil {
		return c.CurrentInterval()
	}
	return c.Interval
}

// Validate returns all errors in the configuration, joined.
func (c *Config) Validate() error {
	var errs []error
	if c.Interval < 0 {
		errs = append(errs, fmt.Errorf("scrub config: Interval is negative: %s", c.Interval))
	}
	seen := map[string]bool{}
	for i, check := range c.Checks {
		if check.Name == "" || seen[check.Name] || check.Run == nil {
			errs = append(errs, fmt.Errorf("scrub config: check %d needs a unique Name and a Run", i))
		}
		seen[check.Name] = true
	}
	return errors.Join(errs...)
}

// Target is the store that a Scrubber reads.
type Target interface {
	// Verify runs a step of a pass, and starts the repair of what it finds.
	Verify(store.Cursor) (store.Step, error)
	// EstimatePassBytes, ScrubState and SaveScrubState are the methods of store.Store.
	EstimatePassBytes() int64
	ScrubState() []byte
	SaveScrubState([]byte) error

	// The remaining methods must not wait for the disk.

	// Faults returns the store's counters.
	Faults() Faults
	// CountDamagedFile increments Faults.DamagedReads.
	CountDamagedFile()
	// Unrepaired describes the known damage that is left, one line for each kind.
	Unrepaired() []string
	// IsBusy reports whether clients are using the node.
	IsBusy() bool
}

// Faults counts what has gone wrong since a store was created. Any change causes an early pass.
type Faults struct {
	Failures     uint64 `json:"failures"`
	DamagedReads uint64 `json:"damaged_reads"`
}

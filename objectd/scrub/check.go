package scrub

import (
	"context"

	"catena/chain"
)

// Check verifies something that belongs to a store but that the store cannot verify itself, such as the masters' files in
// its directory. Each pass runs every check after the store's own data.
type Check struct {
	// Name is shown to operators, for example "identity files".
	Name string
	// Run verifies, and repairs what it can. An error means that it could not verify everything. After an error, or while
	// damage is left, Run is called again with backoff. Calls for different stores may overlap.
	Run func(ctx context.Context, store chain.StoreID, pace Pace) (Result, error)
}

// Pace accounts for bytes that a check has read, and waits until the check may read more. It returns an error if the scrub
// stops. The wait can be long, so the caller must not hold a lock or a snapshot.
type Pace func(bytes int64) error

// Result has one line for each damaged item that a check found.
type Result struct {
	// Repaired describes the items that are intact again, and Damaged the others.
	Repaired, Damaged []string
}

package adminapi

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"catena/chain"
)

// Tablet is a tablet that is large, hot or splitting.
type Tablet struct {
	ID        chain.TabletID `json:"id"`                  // its number
	Chain     chain.ChainID  `json:"chain"`               // the number of its chain
	Stores    []string       `json:"stores"`              // the stores of its serving members, head first
	Buckets   []string       `json:"buckets,omitempty"`   // the buckets that overlap its range. Only gateways name them, and only among the first 1,000
	FirstKey  string         `json:"first_key,omitempty"` // the key at which it begins, if that is inside a bucket
	Bytes     int64          `json:"bytes"`               // its size at the last scan of its head's store. Just after a split, it still includes the child
	Writes    int64          `json:"writes_per_second"`   // over the last measurement of five seconds
	Reads     int64          `json:"reads_per_second"`    // the same for reads, including pages of listings
	Large     bool           `json:"large"`               // whether it has reached the size at which tablets split
	Hot       bool           `json:"hot"`                 // whether it has reached the load at which tablets split
	Splitting bool           `json:"splitting"`           // whether a split has begun and not ended
	Pending   bool           `json:"pending"`             // whether a split is running or queued, or a measurement is due
	Next      string         `json:"next"`                // what the masters do about it, or why they do nothing, for people
}

// Chain is a chain with a problem.
type Chain struct {
	ID   chain.ChainID `json:"id"`   // its number
	Kind string        `json:"kind"` // `index` (a tablet), `data`, or `coded` (a position of a coding group)
	// Group is the coding group of a position. A position is `unwritable` or `down` only if its group cannot be read, and it cannot be forced.
	Group       chain.ChainID `json:"group,omitempty"`
	Epoch       chain.Epoch   `json:"epoch"`        // the epoch of its configuration
	Factor      int           `json:"factor"`       // the factor in its configuration
	MinAck      int           `json:"min_ack"`      // the number of serving members below which it accepts no writes
	Serving     []Replica     `json:"serving"`      // the replicas, from head to tail
	Settled     []Replica     `json:"settled"`      // the serving replicas that count for a restart of the chain
	Syncing     []Replica     `json:"syncing"`      // the replicas that are joining
	Recoverable []Replica     `json:"recoverable"`  // the replicas that have every acknowledged write
	Former      []Replica     `json:"former"`       // the earlier members that may still have their rows, newest first
	FormerUntil []chain.Epoch `json:"former_until"` // the last epoch in which each of `former` served, or 0 if that is unknown
	Unwritable  bool          `json:"unwritable"`   // whether it accepts no writes
	// Down reports whether no complete member can serve. It then accepts no reads or writes until one is back, or until `catena recover` starts it
	// from another replica.
	Down       bool   `json:"down"`
	Confirming bool   `json:"confirming,omitempty"` // true if `chains_confirming` counts it
	Next       string `json:"next"`                 // what the masters do about it, or what they wait for, for people
	// PauseSeconds is set while it accepts no writes and the masters wait for a timer, which ends in that many seconds.
	PauseSeconds int64 `json:"pause_seconds,omitempty"`
}

// Known returns all replicas of the chain without duplicates.
func (c *Chain) Known() (out []Replica) {
	seen := map[Replica]bool{}
	for _, set := range [][]Replica{c.Serving, c.Syncing, c.Recoverable, c.Former} {
		for _, r := range set {
			if !seen[r] {
				out = append(out, r)
			}
			seen[r] = true
		}
	}
	return out
}

// Replica is the id of a replica. In JSON, it is the text STORE/INCARNATION.
type Replica chain.ReplicaID

// String returns STORE/INCARNATION.
func (r Replica) String() string { return fmt.Sprintf("%s/%d", r.Store, r.Incarnation) }

// MarshalText implements encoding.TextMarshaler.
func (r Replica) MarshalText() ([]byte, error) { return []byte(r.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (r *Replica) UnmarshalText(b []byte) error {
	store, inc, ok := strings.Cut(string(b[:min(len(b), 64)]), "/")
	n, err := strconv.ParseUint(inc, 10, 64)
	if !ok || err != nil || n == 0 {
		return errors.New("replica must be STORE/INCARNATION")
	}
	id, err := chain.ParseID128(store)
	if err != nil {
		return errors.New("replica must be STORE/INCARNATION, with 32 hex digits for the store")
	}
	*r = Replica{Store: id, Incarnation: n}
	return nil
}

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
	ID        chain.TabletID `json:"id"`
	Chain     chain.ChainID  `json:"chain"`
	Stores    []string       `json:"stores"`
	Buckets   []string       `json:"buckets,omitempty"`
	FirstKey  string         `json:"first_key,omitempty"`
	Bytes     int64          `json:"bytes"`
	Writes    int64          `json:"writes_per_second"`
	Reads     int64          `json:"reads_per_second"`
	Large     bool           `json:"large"`
	Hot       bool           `json:"hot"`
	Splitting bool           `json:"splitting"`
	Pending   bool           `json:"pending"`
	// Next is what the masters do about it, or why they do nothing.
	Next string `json:"next"`
}

// Chain is a chain with a problem.
type Chain struct {
	ID          chain.ChainID `json:"id"`
	Kind        string        `json:"kind"`
	Group       chain.ChainID `json:"group,omitempty"` // only for a position
	Epoch       chain.Epoch   `json:"epoch"`
	Factor      int           `json:"factor"`
	MinAck      int           `json:"min_ack"`
	Serving     []Replica     `json:"serving"`
	Settled     []Replica     `json:"settled"`
	Syncing     []Replica     `json:"syncing"`
	Recoverable []Replica     `json:"recoverable"`
	// Former has earlier members that may still have their rows, newest first. FormerUntil has the last epoch
	// in which each served, or zero if that is unknown.
	Former      []Replica     `json:"former"`
	FormerUntil []chain.Epoch `json:"former_until"`
	// Unwritable is set if the chain accepts no writes.
	Unwritable bool `json:"unwritable"`
	// Down is set if no complete member can serve.
	Down bool `json:"down"`
	// Confirming is set if Status.Confirming counts the chain.
	Confirming bool `json:"confirming,omitempty"`
	// Next is what the masters do about the chain, or what they wait for.
	Next string `json:"next"`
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

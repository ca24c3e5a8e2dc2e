package fsck

import (
	"maps"
	"slices"

	"catena/chain"
	"catena/chain/tablet"
)

// Kind classifies a Finding. docs/reference/recovery.md#check-consistency explains each to operators.
type Kind string

// The kinds of findings.
const (
	MissingRow           = Kind(tablet.MissingRow)
	ExtraRow             = Kind(tablet.ExtraRow)
	MalformedRow         = Kind(tablet.MalformedRow)
	WrongUsage           = Kind(tablet.WrongUsage)
	DifferingRow         = Kind("differing_row")
	DamagedRow           = Kind("damaged_row")
	MissingChunk         = Kind("missing_chunk")
	ExtraChunk           = Kind("extra_chunk")
	AlteredChunk         = Kind("altered_chunk")
	ShortChunk           = Kind("short_chunk")
	DamagedChunk         = Kind("damaged_chunk")
	MissingShard         = Kind("missing_shard")
	DamagedShard         = Kind("damaged_shard")
	AlteredShard         = Kind("altered_shard")
	WrongParity          = Kind("wrong_parity")
	UnreadableChunk      = Kind("unreadable_chunk")
	ReleaseWithoutChunks = Kind("release_without_chunks")
	NoBucket             = Kind("no_bucket")
	WrongCount           = Kind("wrong_count")
)

// Finding is a confirmed inconsistency of one row, chunk or count.
type Finding struct {
	Kind  Kind
	Chain chain.ChainID
	// Stores has the stores on which it was seen. If replicas differ and the wrong one is unknown, it has all.
	Stores []chain.StoreID
	// Owner is the owner key of the row or chunk, or nil.
	Owner  []byte
	Detail string
}

// maxListed limits the findings of each kind in a Report.
const maxListed = 200

// Report is the state of a Checker. Each row and chunk counts once, however many copies or shards it has.
type Report struct {
	// Phase is what the check is doing, or empty.
	Phase string
	// Usage counts the versions of all buckets.
	Usage                    tablet.Usage
	Rows, Chunks, ChunkBytes int64
	// Unreferenced counts the chunks without a row that are too young to be findings.
	Unreferenced int64
	// Counts has the number of findings of each kind. Findings lists only the first ones.
	Counts   map[Kind]int64
	Findings []Finding
	// Unchecked has a line for each chain or store that could not be checked completely.
	Unchecked []string
}

// Report returns the results so far. It may be called while the check runs.
func (c *Checker) Report() Report {
	c.mu.Lock()
	defer c.mu.Unlock()
	r := c.report
	r.Counts, r.Findings, r.Unchecked = maps.Clone(r.Counts), slices.Clone(r.Findings), slices.Clone(r.Unchecked)
	return r
}

func (c *Checker) update(change func(*Report)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change(&c.report)
}

// add records a finding, unless it concerns no store.
func (c *Checker) add(f Finding) {
	if len(f.Stores) == 0 {
		return
	}
	c.update(func(r *Report) {
		if r.Counts[f.Kind]++; r.Counts[f.Kind] <= maxListed {
			r.Findings = append(r.Findings, f)
		}
	})
}

func rowFinding(kind Kind, chainID chain.ChainID, row []byte, detail string, members ...chain.ReplicaID) Finding {
	f := Finding{Kind: kind, Chain: chainID, Detail: detail}
	f.Owner, _, _ = tablet.RowOwner(row) // a malformed key has none
	for _, m := range members {
		f.Stores = append(f.Stores, m.Store)
	}
	return f
}

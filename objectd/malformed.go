package objectd

import (
	"bytes"
	"errors"
	"maps"
	"slices"
	"sync"

	"catena/chain"
	"catena/chain/tablet"
)

// A malformed row has a valid checksum, but this release cannot decode it. Other replicas usually have the same bytes, so the masters
// are not told: a new replica would not help. The replica remembers the row for the operator until it is valid or gone.

// maxMalformed limits the malformed rows that a replica remembers.
const maxMalformed = 100

// MalformedRow is a row of the index that cannot be decoded.
type MalformedRow struct {
	Chain chain.ChainID
	Row   []byte
	Error string
}

// malformedRows has the errors of the malformed rows that queries and audits of a replica have met, by row key.
type malformedRows struct {
	mu     sync.Mutex
	errors map[string]string
}

// add reports whether the row is new.
func (m *malformedRows) add(row []byte, err string) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	_, known := m.errors[string(row)]
	return putBounded(&m.errors, string(row), err, maxMalformed) && !known
}

func (m *malformedRows) remove(row string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.errors, row)
}

func (m *malformedRows) all() map[string]string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return maps.Clone(m.errors)
}

func (r *indexReplica) noteMalformed(row []byte, err string) {
	if r.malformed.add(row, err) {
		owner, _, _ := tablet.RowOwner(row) // a malformed key has none
		bucket, key := chain.ParseOwnerKey(owner)
		r.node.cfg.Logger.Error("row cannot be decoded", "chain", r.addr.chain, "bucket", bucket, "key", key, "err", err)
	}
}

// queryRefusal returns the refusal for the error of a query. That of a malformed row is final, because a retry would read the same bytes.
func (r *indexReplica) queryRefusal(err error) *chain.Refusal {
	if malformed, ok := errors.AsType[*tablet.RowError](err); ok {
		r.noteMalformed(malformed.Row, err.Error())
		return r.refusal(chain.RefusedInvalid, err.Error())
	}
	r.reportDamage(err)
	refusal := r.refusal(chain.RefusedFailed, err.Error())
	refusal.Damaged = errors.Is(err, errNoIntactCopy)
	return refusal
}

// recheckMalformed forgets the rows that were deleted, replaced or passed on to a child.
func (r *indexReplica) recheckMalformed() {
	rows, keys := r.malformed.all(), r.keys.Load()
	if len(rows) == 0 || keys == nil {
		return
	}
	rd, err := r.disk.st.Reader(r.key)
	if err != nil {
		return // the next call tries again
	}
	defer rd.Close()
	for row := range rows {
		page, err := tablet.Audit(rd, &keys.Tablet, []byte(row), 1)
		if err == nil && !slices.ContainsFunc(page.Defects, func(d tablet.Defect) bool { return string(d.Row) == row }) {
			r.malformed.remove(row)
		}
	}
}

// MalformedRows returns the rows that the node's replicas are known to be unable to decode, in order. It never waits for a disk.
func (n *Node) MalformedRows() (rows []MalformedRow) {
	for _, r := range n.replicas.all() {
		if r, ok := r.(*indexReplica); ok && !r.ended.Load() {
			for row, err := range r.malformed.all() {
				rows = append(rows, MalformedRow{r.addr.chain, []byte(row), err})
			}
		}
	}
	slices.SortFunc(rows, func(a, b MalformedRow) int { return bytes.Compare(a.Row, b.Row) })
	return slices.CompactFunc(rows, func(a, b MalformedRow) bool { return bytes.Equal(a.Row, b.Row) })
}

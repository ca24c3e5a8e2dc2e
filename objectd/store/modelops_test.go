package store

import (
	"catena/chain"
	"catena/chain/tablet"
)

// These operations change both a store and its model, one at a time. Entries go to ix, and chunks to dt.

// do records an operation, and its acknowledgment if call succeeds. After an error, the replica must get no more operations.
func (m *model) do(k Key, o *mop, call func() error) error {
	m.issue(m.replicas[k], o)
	err := call()
	if err == nil {
		m.replicas[k].acked++
	}
	return err
}

func (m *model) append(s *Store, o *mop, rec Record) error {
	return m.do(rec.key, o, func() error { return appendAll(s, rec) })
}

func (m *model) create(s *Store, k Key, kind chain.Kind) error {
	m.replicas[k] = &mreplica{key: k, kind: kind}
	return m.append(s, &mop{kind: recCreate}, CreateReplica(k, kind))
}

func (m *model) commit(s *Store, seq uint64, rows tablet.Rows, payload []byte) error {
	e := entryOf(seq, rows, payload)
	if err := m.append(s, &mop{kind: recEntry, entry: e, rows: rows}, Entry(ix, e)); err != nil {
		return err
	}
	m.replicas[ix].applied = seq
	return applyOne(s, ix, e, after(e), rows)
}

func (m *model) writeChunk(s *Store, n, size int) error {
	return m.do(dt, &mop{kind: recSeal, id: chunkID(n), bytes: chunkBytes(n, size)}, func() error { return writeChunk(s, dt, n, size) })
}

func (m *model) remove(s *Store, ids ...chain.ChunkID) error {
	return m.append(s, &mop{kind: recRemove, ids: ids}, Remove(dt, ids))
}

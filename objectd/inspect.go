package objectd

import (
	"encoding/binary"

	"catena/chain"
	"catena/chain/index"

	"github.com/cespare/xxhash/v2"
)

// Item describes a row of an index replica or a sealed chunk of a data replica. Sum covers
// its metadata and content.
type Item struct {
	Name string
	Sum  uint64
}

// Inspect reads and verifies everything that a replica stores, and calls visit for each
// item in order until visit returns false. It may or may not include concurrent writes.
// For a data replica, applied is zero. Inspect is meant for comparing the replicas of a
// chain, in tests or by hand.
func (n *Node) Inspect(c chain.ChainID, id chain.ReplicaID, visit func(Item) bool) (applied index.Applied, err error) {
	r := n.replicas.lookup(address{c, id})
	if r == nil || !r.base().disk.enter() {
		return applied, n.noReplica(c)
	}
	defer r.base().disk.leave()
	if err := r.base().disk.failure(); err != nil {
		return applied, err
	}
	if r, ok := r.(*indexReplica); ok {
		return r.inspect(visit)
	}
	return applied, r.(*dataReplica).inspect(visit)
}

func (r *indexReplica) inspect(visit func(Item) bool) (index.Applied, error) {
	applied, err := r.disk.st.Applied(r.key)
	if err != nil {
		return applied, err
	}
	for from := []byte(nil); ; {
		page, err := r.disk.st.ReadPage(r.key, from, pageRows, pageBytes) // a Pager may leave the order of the keys
		if err != nil {
			return applied, err
		}
		for i := range page.Rows {
			row := &page.Rows[i]
			h := xxhash.New()
			_, _ = h.Write(row.Value) // never fails
			_, _ = h.Write([]byte{0})
			_, _ = h.Write(row.Payload)
			if row.Damage != nil || !visit(Item{Name: string(row.Key), Sum: h.Sum64()}) {
				return applied, row.Damage
			}
		}
		if from = page.Next; from == nil {
			return applied, nil
		}
	}
}

func (r *dataReplica) inspect(visit func(Item) bool) error {
	for after, more := (chain.ChunkID{}), true; more; {
		chunks, next, err := r.disk.st.List(r.key, after, 128)
		if err != nil {
			return err
		}
		for i := range chunks {
			h := &chunks[i].Header
			b := make([]byte, h.Size)
			if err := r.disk.st.ReadChunk(r.key, h.ID, b, 0); err != nil {
				return err
			}
			d := xxhash.New()
			_, _ = d.Write(b) // never fails
			_, _ = d.WriteString(h.Key)
			_, _ = d.Write(h.Bucket[:])
			_, _ = d.Write(binary.LittleEndian.AppendUint64(nil, uint64(h.Stamp)))
			if !visit(Item{Name: h.ID.String(), Sum: d.Sum64()}) {
				return nil
			}
			after = h.ID
		}
		more = next && len(chunks) > 0
	}
	return nil
}

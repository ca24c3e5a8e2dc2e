package replicas

import (
	"errors"
	"fmt"
	"maps"
	"math"

	"github.com/cespare/xxhash/v2"

	"catena/chain"
	"catena/chain/index"
	"catena/chain/tablet"
	"catena/objectd/erasure"
)

// ErrDiffer is wrapped by the errors of Compare if replicas contradict each other.
var ErrDiffer = errors.New("replicas differ")

// contents has a checksum for each row or chunk of a replica.
type contents struct {
	replica chain.ReplicaID
	// applied is zero for a data replica.
	applied index.Applied
	sums    map[string]uint64
}

// Compare checks that the serving replicas of each tablet have the same rows, and that those of each
// data chain have the same chunks for the objects in the given buckets. Coded chunks must have all shards,
// with matching parity. It returns the number of rows, chunks and shards in all replicas. It may be called
// once, and it changes the stores.
func (s *Stores) Compare(buckets ...string) (items int, err error) {
	// The tablets come first, because comparing them applies their last entries.
	rows, err := s.compareChains(func(k chain.Kind) bool { return k == chain.KindIndex }, nil)
	if err != nil {
		return 0, err
	}
	var extents []tablet.Extent
	for _, b := range buckets {
		if extents, err = s.appendExtents(extents, b); err != nil {
			return 0, err
		}
	}
	if len(extents) == 0 {
		return 0, errors.New("replicas: no object has a chunk, so the data chains cannot be compared")
	}
	chunks, err := s.compareChains(chain.Kind.HasChunks, extents)
	if err != nil {
		return 0, err
	}
	return rows + chunks, s.checkParity(extents)
}

// compareChains compares the chains of some kinds. They must have the chunks of extents.
func (s *Stores) compareChains(isWanted func(chain.Kind) bool, extents []tablet.Extent) (items int, err error) {
	need := map[chain.ChainID][]string{}
	for _, e := range tablet.Stored(extents) {
		need[e.Chain] = append(need[e.Chain], e.Chunk.String())
	}
	for id, cfg := range s.m.Chains {
		if !isWanted(cfg.Kind) {
			continue
		}
		n, err := s.compareChain(id, cfg.Kind, need[id])
		if err != nil {
			return 0, fmt.Errorf("replicas: %s chain %d: %w", cfg.Kind, id, err)
		}
		items += n
	}
	return items, nil
}

// checkParity checks that the shards of each coded extent agree.
func (s *Stores) checkParity(extents []tablet.Extent) error {
	for _, e := range extents {
		if e.Code.IsZero() {
			continue
		}
		var shards [][]byte
		for _, shard := range e.Stored() {
			serving, err := s.serving(shard.Chain)
			b := make([]byte, shard.Length)
			if err == nil {
				err = serving[0].ReadChunk(serving[0].Key, e.Chunk, b, 0)
			}
			if err != nil {
				return fmt.Errorf("replicas: group %d: shard %d of chunk %s: %w", e.Chain, len(shards), e.Chunk, err)
			}
			shards = append(shards, b)
		}
		if !erasure.Agree(e.Code, shards) {
			return fmt.Errorf("replicas: group %d: %w: the parity of chunk %s does not match its data", e.Chain, ErrDiffer, e.Chunk)
		}
	}
	return nil
}

func (s *Stores) compareChain(id chain.ChainID, kind chain.Kind, need []string) (items int, err error) {
	serving, err := s.serving(id)
	if err != nil {
		return 0, err
	}
	committed := committedSeq(serving)
	all := make([]contents, len(serving))
	for i, r := range serving {
		if kind.HasChunks() {
			all[i], err = r.readChunks()
		} else {
			all[i], err = r.readRows(committed)
		}
		if err != nil {
			return 0, fmt.Errorf("replica %s: %w", r.id, err)
		}
		items += len(all[i].sums)
	}
	if kind.HasChunks() {
		return items, sameChunks(all, need)
	}
	return items, sameRows(all)
}

// committedSeq returns the position at which the replicas of a tablet are compared. The processes
// stopped at different moments, and their rows may lag far behind their logs. An entry is committed if
// all logs have it. It is also committed if one replica has applied it, and a replica without it has
// then lost it.
func committedSeq(serving []replica) uint64 {
	applied, logged := uint64(0), uint64(math.MaxUint64)
	for _, r := range serving {
		seq := r.Recovered.Applied.Seq
		applied, logged = max(applied, seq), min(logged, seq+uint64(len(r.Entries)))
	}
	return max(applied, logged)
}

func (r *replica) readRows(seq uint64) (c contents, err error) {
	c = contents{replica: r.id, sums: map[string]uint64{}}
	if err := r.applyUpTo(seq); err != nil {
		return c, err
	}
	var page index.Page
	for more := true; more; more = page.Next != nil {
		if page, err = r.ReadPage(r.Key, page.Next, 1000, 1<<20); err != nil {
			return c, err
		}
		for _, row := range page.Rows {
			if row.Damage != nil {
				return c, row.Damage
			}
			c.sums[string(row.Key)] = 31*xxhash.Sum64(row.Value) + xxhash.Sum64(row.Payload)
		}
	}
	c.applied, err = r.Store.Applied(r.Key)
	return c, err
}

func (r *replica) readChunks() (contents, error) {
	c := contents{replica: r.id, sums: map[string]uint64{}}
	for after, more := (chain.ChunkID{}), true; more; {
		chunks, next, err := r.List(r.Key, after, 128)
		if err != nil {
			return c, err
		}
		for _, chunk := range chunks {
			b := make([]byte, chunk.Header.Size)
			if err := r.ReadChunk(r.Key, chunk.Header.ID, b, 0); err != nil {
				return c, err
			}
			after = chunk.Header.ID
			c.sums[after.String()] = xxhash.Sum64(b)
		}
		more = next && len(chunks) > 0
	}
	return c, nil
}

func sameRows(all []contents) error {
	a := all[0]
	for _, b := range all[1:] {
		if a.applied != b.applied {
			return fmt.Errorf("%w: %s is at %+v, and %s at %+v", ErrDiffer, a.replica, a.applied, b.replica, b.applied)
		}
		union := maps.Clone(a.sums)
		maps.Copy(union, b.sums)
		for row := range union {
			if a.sums[row] != b.sums[row] {
				return fmt.Errorf("%w: row %q has checksum %x on %s, and %x on %s", ErrDiffer, row, a.sums[row], a.replica, b.sums[row], b.replica)
			}
		}
	}
	return nil
}

// sameChunks ignores chunks that no object needs. Only some replicas may have those of a write that was
// not acknowledged, or of a deleted object.
func sameChunks(all []contents, need []string) error {
	for _, chunk := range need {
		for _, c := range all {
			sum, ok := c.sums[chunk]
			if !ok {
				return fmt.Errorf("%w: %s lacks chunk %s of an object", ErrDiffer, c.replica, chunk)
			}
			if sum != all[0].sums[chunk] {
				return fmt.Errorf("%w: chunk %s on %s and %s", ErrDiffer, chunk, all[0].replica, c.replica)
			}
		}
	}
	return nil
}

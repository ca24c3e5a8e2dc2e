package fsck

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"catena/chain"
	"catena/objectd/disksort"
	"catena/objectd/erasure"
	"catena/objectd/store"
)

// The other phases go by key or by chunk id, so reading bytes there costs a hard disk a seek for each. Therefore all stores first sweep
// their disks: each reads its payloads, chunks and shards by position. The checker sorts the signatures of the shards by chunk, and
// checks their parity.
//
// A sweep reports no finding. It only spares the other phases the bytes that it has found intact. They still read its suspects, and all
// replicas that it has not covered, such as those of an older release. So concurrent changes and failures only cost time.

const (
	// maxSweeps is the number of stores that sweep at once.
	maxSweeps = 64
	// maxSuspects limits the suspects in memory. A chain with further ones counts as not swept.
	maxSuspects = 100_000
)

// member is a replica of a chain.
type member struct {
	chain   chain.ChainID
	replica chain.ReplicaID
}

// swept is what the sweeps have found.
type swept struct {
	// mu guards the fields while the sweeps run.
	mu sync.Mutex
	// members has the replicas whose sweep has ended. That does not count for the chains in unswept.
	members map[member]bool
	unswept map[chain.ChainID]bool
	// chunks and rows are the suspects. The rows are sorted at the end.
	chunks map[chain.ChunkID]bool
	rows   [][]byte
	bytes  int64
}

func (s *swept) hasMember(id chain.ChainID, r chain.ReplicaID) bool {
	return s.members[member{id, r}] && !s.unswept[id]
}

// hasSuspectRow reports whether a suspect is among the rows between two keys. An empty to means no upper bound.
func (s *swept) hasSuspectRow(from, to []byte) bool {
	i, _ := slices.BinarySearchFunc(s.rows, from, bytes.Compare)
	return i < len(s.rows) && (len(to) == 0 || bytes.Compare(s.rows[i], to) < 0)
}

func (s *swept) suspect(it SweptItem) {
	switch {
	case len(s.chunks)+len(s.rows) >= maxSuspects:
		s.unswept[it.Chain] = true
	case it.Row != nil:
		s.rows = append(s.rows, it.Row)
	default:
		s.chunks[it.Chunk] = true
	}
}

// sweep sets c.swept.
func (c *Checker) sweep(ctx context.Context) {
	s, m := &c.swept, c.cfg.Cluster.Map()
	s.members, s.unswept, s.chunks = map[member]bool{}, map[chain.ChainID]bool{}, map[chain.ChunkID]bool{}
	signatures := sortOnce(c.cfg.Sort, func(add func([]byte)) { c.sweepStores(ctx, m, add) })
	defer signatures.Close()
	if s.checkParity(ctx, m, signatures) != nil {
		for id, cfg := range m.Chains {
			s.unswept[id] = s.unswept[id] || cfg.Kind == chain.KindCoded
		}
	}
	slices.SortFunc(s.rows, bytes.Compare)
}

// sweepStores sweeps all Serving replicas, and adds a record for each signature. A pending chain may get chunks that a sweep would miss.
func (c *Checker) sweepStores(ctx context.Context, m *chain.Map, add func([]byte)) {
	requests := map[chain.StoreID][]SweptReplica{}
	for id, cfg := range m.Chains {
		for _, r := range cfg.Serving {
			if !m.Pending[id] {
				requests[r.Store] = append(requests[r.Store], SweptReplica{store.Key{Chain: id, Incarnation: r.Incarnation}, cfg.Kind == chain.KindCoded})
			}
		}
	}
	var sweeps errgroup.Group
	sweeps.SetLimit(maxSweeps)
	for on, replicas := range requests {
		sweeps.Go(func() error { return c.sweepStore(ctx, m, on, replicas, add) })
	}
	_ = sweeps.Wait() // the other phases read such a store, or report that it does not answer
}

func (c *Checker) sweepStore(ctx context.Context, m *chain.Map, on chain.StoreID, replicas []SweptReplica, add func([]byte)) error {
	q := Request{Op: OpSweep, Replica: chain.ReplicaID{Store: on}, Sweep: &Sweep{ID: rand.Uint64(), Replicas: replicas}}
	reply, err := c.call(ctx, q) // it is not retried, because an older release never answers
	for err == nil {
		c.addSwept(m, &reply.Swept, add)
		if q.Sweep.After = reply.Swept.Next; q.Sweep.After == nil {
			c.swept.mu.Lock()
			defer c.swept.mu.Unlock()
			for _, r := range replicas {
				c.swept.members[member{r.Key.Chain, chain.ReplicaID{Store: on, Incarnation: r.Key.Incarnation}}] = true
			}
			return nil
		}
		poll(ctx, retryTimeout, func() bool { reply, err = c.call(ctx, q); return err == nil })
	}
	return err
}

// addSwept adds a record for each signature: the group and the id of the chunk, the number of the shard, and the signature.
func (c *Checker) addSwept(m *chain.Map, page *SweptPage, add func([]byte)) {
	s := &c.swept
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, it := range page.Items {
		if it.Signature == nil {
			s.suspect(it)
			continue
		}
		number := m.Chains[it.Chain].Shard.Number
		record := append(appendChunk(nil, it.Chain-chain.ChainID(number), it.Chunk), number)
		add(append(record, it.Signature...))
	}
	s.bytes += page.Bytes
	c.setPhase(fmt.Sprintf("reading the disks (%d MiB so far)", s.bytes>>20))
}

// checkParity adds the chunks whose signatures disagree to the suspects. During a move, a position may have two.
func (s *swept) checkParity(ctx context.Context, m *chain.Map, signatures *disksort.Sorter) error {
	record, err := signatures.Next()
	for err == nil && ctx.Err() == nil {
		key := bytes.Clone(record[:chunkBytes])
		group, id := parseChunk(key)
		code := m.Chains[group+chain.ChainID(record[chunkBytes])].Shard.Code
		shards, differs := make([][]byte, code.Width()), false
		for ; err == nil && bytes.HasPrefix(record, key); record, err = signatures.Next() {
			number, signature := record[chunkBytes], record[chunkBytes+1:]
			differs = differs || shards[number] != nil && !bytes.Equal(shards[number], signature)
			shards[number] = bytes.Clone(signature)
		}
		if !differs && erasure.Agree(code, shards) {
			continue
		}
		s.suspect(SweptItem{Chain: group, Chunk: id})
	}
	if err == io.EOF {
		return nil
	}
	return errors.Join(err, ctx.Err())
}

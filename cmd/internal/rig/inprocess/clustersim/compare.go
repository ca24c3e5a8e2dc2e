package clustersim

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"time"

	"catena/chain"
	"catena/chain/index"
	"catena/chain/tablet"
	"catena/objectd"
	"catena/objectd/erasure"
)

// contents is all data of a replica.
type contents struct {
	replica chain.ReplicaID
	applied index.Applied
	items   []objectd.Item
}

// Same checks that the Serving replicas of each chain have the same data: all rows of a tablet, and
// all chunks to which objects in the given buckets refer. A coded chunk must have all its shards, with
// matching parity. Only some replicas may have a chunk of an unacknowledged write, which is removed
// later. Same waits for entries in flight. There must be no concurrent writes.
func (p *Process) Same(ctx context.Context, buckets ...string) error {
	compare := func() error {
		extents, err := p.referenced(ctx, buckets)
		if err != nil {
			return err
		}
		need := map[chain.ChainID][]string{}
		for _, e := range tablet.Stored(extents) {
			need[e.Chain] = append(need[e.Chain], e.Chunk.String())
		}
		for id, cfg := range p.Map().Chains {
			if err := p.sameChain(&cfg, need[id]); err != nil {
				return fmt.Errorf("%s chain %d: %w", cfg.Kind, id, err)
			}
		}
		return p.checkParity(ctx, extents)
	}
	// An entry in flight can fail a comparison. Over a network, one takes longer than the limit, so the limit begins after the first.
	if compare() == nil {
		return nil
	}
	repeats, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	return p.poll(repeats, "replicas are the same", 250*time.Millisecond, compare)
}

// referenced returns the extents of all versions in some buckets.
func (p *Process) referenced(ctx context.Context, buckets []string) (all []tablet.Extent, err error) {
	for _, b := range buckets {
		extents, err := p.extentsOf(ctx, b)
		if err != nil {
			return nil, err
		}
		all = append(all, extents...)
	}
	return all, nil
}

func (p *Process) extentsOf(ctx context.Context, bucket string) (extents []tablet.Extent, err error) {
	rec, err := p.recordOf(ctx, bucket)
	if err != nil {
		return nil, err
	}
	all, err := listVersions(ctx, p.Backend, bucket)
	if err != nil {
		return nil, err
	}
	for _, o := range all {
		if o.IsMarker {
			continue
		}
		ask := tablet.AskObject{Bytes: true, Version: o.VersionID}
		q := tablet.Query{Bucket: rec.ID, BucketGen: rec.Generation, Key: o.Key, Ask: ask}
		res, err := p.Client.Query(ctx, q.Owner(), q)
		if err != nil || res.Object == nil {
			return nil, fmt.Errorf("object %s: %s: %w", o.Key, res.Status, err)
		}
		extents = append(extents, res.Object.Extents...)
	}
	return extents, nil
}

// checkParity encodes the data shards of each coded extent again, and compares the result with all stored shards.
func (p *Process) checkParity(ctx context.Context, extents []tablet.Extent) error {
	for _, e := range extents {
		if e.Code.IsZero() {
			continue
		}
		stored, err := p.readShards(ctx, e)
		if err != nil {
			return err
		}
		want, err := erasure.Encode(e.Code, slices.Concat(stored[:e.Code.K]...), func(size int) []byte { return make([]byte, size) })
		if err != nil {
			return err
		}
		if !slices.EqualFunc(stored, want, bytes.Equal) {
			return fmt.Errorf("group %d: the parity of chunk %s does not match its data", e.Chain, e.Chunk)
		}
	}
	return nil
}

// readShards reads the shards of a coded extent from the tails of their positions, without decoding.
func (p *Process) readShards(ctx context.Context, e tablet.Extent) (shards [][]byte, err error) {
	for number, shard := range e.Stored() {
		cfg, b := p.Map().Chains[shard.Chain], make([]byte, shard.Length)
		if err := p.nodeOf(cfg.Tail().Store).ReadChunk(ctx, shard.Chain, cfg.Tail(), e.Chunk, b, 0); err != nil {
			return nil, fmt.Errorf("group %d: shard %d of chunk %s: %w", e.Chain, number, e.Chunk, err)
		}
		shards = append(shards, b)
	}
	return shards, nil
}

func (p *Process) sameChain(cfg *chain.Config, need []string) error {
	var all []contents
	for _, r := range cfg.Serving {
		c := contents{replica: r}
		var err error
		c.applied, err = p.nodeOf(r.Store).Inspect(cfg.Chain, r, func(it objectd.Item) bool {
			c.items = append(c.items, it)
			return true
		})
		if err != nil {
			return fmt.Errorf("replica %s: %w", r, err)
		}
		all = append(all, c)
	}
	for i := range all[1:] {
		diff := diffTablets
		if cfg.Kind.HasChunks() {
			diff = diffChunks
		}
		if d := diff(&all[0], &all[1+i]); d != "" {
			return fmt.Errorf("replicas %s and %s: %s", all[0].replica, all[1+i].replica, d)
		}
	}
	for i := range all {
		has := map[string]bool{}
		for _, it := range all[i].items {
			has[it.Name] = true
		}
		for _, name := range need {
			if !has[name] {
				return fmt.Errorf("replica %s lacks chunk %s of an object", all[i].replica, name)
			}
		}
	}
	return nil
}

// nodeOf returns the node that has a store. Its process must be running.
func (p *Process) nodeOf(id chain.StoreID) *objectd.Node {
	if h := p.c.host; h != nil {
		return h.fleet.MachineOf(id).proc.Node
	}
	return p.Node
}

// diffTablets describes the first difference between two replicas of a tablet, or returns "".
func diffTablets(a, b *contents) string {
	if a.applied != b.applied {
		return fmt.Sprintf("applied %+v and %+v", a.applied, b.applied)
	}
	for i := range max(len(a.items), len(b.items)) {
		switch {
		case i >= len(a.items):
			return fmt.Sprintf("only the second has %q", b.items[i].Name)
		case i >= len(b.items):
			return fmt.Sprintf("only the first has %q", a.items[i].Name)
		case a.items[i].Name != b.items[i].Name:
			return fmt.Sprintf("item %d is %q and %q", i, a.items[i].Name, b.items[i].Name)
		case a.items[i].Sum != b.items[i].Sum:
			return fmt.Sprintf("%q differs", a.items[i].Name)
		}
	}
	return ""
}

// diffChunks describes a chunk that differs between two replicas of a data chain, or returns "". It
// ignores chunks that only one of them has.
func diffChunks(a, b *contents) string {
	sums := map[string]uint64{}
	for _, it := range a.items {
		sums[it.Name] = it.Sum
	}
	for _, it := range b.items {
		if sum, both := sums[it.Name]; both && sum != it.Sum {
			return fmt.Sprintf("chunk %s differs", it.Name)
		}
	}
	return ""
}

// Items returns the total number of items of the tails of all chains of a kind.
func (p *Process) Items(kind chain.Kind) (n int, err error) {
	for id, cfg := range p.Node.Map().Chains {
		if cfg.Kind != kind {
			continue
		}
		if _, err := p.Node.Inspect(id, cfg.Tail(), func(objectd.Item) bool { n++; return true }); err != nil {
			return n, err
		}
	}
	return n, nil
}

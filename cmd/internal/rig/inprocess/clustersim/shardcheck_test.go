package clustersim

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/longtest"
	"catena/chain/tablet"
	"catena/objectd/store"
	"catena/s3api/objects"
)

// shardTest is a server with six disks and the object "k". That has one coded chunk, whose shards have four blocks.
type shardTest struct {
	*Cluster
	t       *testing.T
	ctx     context.Context
	content []byte
	extent  tablet.Extent
	header  data.Header
	shards  [][]byte
}

func withShards(t *testing.T, run func(*shardTest)) { withShardsAndGrace(t, grace, run) }

func withShardsAndGrace(t *testing.T, grace time.Duration, run func(*shardTest)) {
	bubble(t, func(t *testing.T) {
		cfg := Config{Disks: 6, Tablets: 1, DataChains: 1, Code: chain.DefaultCode, ChunkSize: chain.MinCoded, SegmentSize: 2 << 20, QuarantineGrace: grace}
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()
		s := &shardTest{Cluster: build(t, cfg), t: t, ctx: ctx, content: Content(4711, chain.MinCoded)}
		require.NoError(t, s.Start(s.ctx))
		require.NoError(t, newLedger().Prepare(s.ctx, s.Process()))
		require.NoError(t, s.Process().WaitWriting(s.ctx))
		s.putObject()
		run(s)
		require.NoError(t, s.Stop())
	})
}

func (s *shardTest) putObject() {
	p := s.Process()
	_, err := p.Put(s.ctx, "ledger", "k", s.content, objects.Condition{})
	require.NoError(s.t, err)
	extents, err := p.extentsOf(s.ctx, "ledger")
	require.NoError(s.t, err)
	require.Len(s.t, extents, 1)
	s.extent = extents[0]
	require.Equal(s.t, chain.DefaultCode, s.extent.Code)
	s.shards, err = p.readShards(s.ctx, s.extent)
	require.NoError(s.t, err)
	first := s.position(0)
	headers, _, err := p.Node.ListChunks(s.ctx, first.Chain, first.Head(), chain.ChunkID{}, 1)
	require.NoError(s.t, err)
	s.header = headers[0]
}

func (s *shardTest) position(number int) *chain.Config {
	return new(s.Process().Map().Chains[s.extent.Chain+chain.ChainID(number)])
}

func (s *shardTest) remove(number int) {
	cfg := s.position(number)
	require.NoError(s.t, s.Process().Node.RemoveChunks(s.ctx, cfg.Chain, cfg.Head(), []chain.ChunkID{s.extent.Chunk}))
}

// alter changes a byte of a shard. Its checksums stay valid.
func (s *shardTest) alter(number int) {
	b, cfg, node := slices.Clone(s.shards[number]), s.position(number), s.Process().Node
	b[len(b)/2]++
	s.remove(number)
	require.NoError(s.t, node.OpenChunk(s.ctx, cfg.Chain, cfg.Head(), cfg.Epoch, s.header))
	require.NoError(s.t, node.WriteChunk(s.ctx, cfg.Chain, cfg.Head(), s.header.ID, 0, b))
	require.NoError(s.t, node.SealChunk(s.ctx, cfg.Chain, cfg.Head(), s.header.ID, store.Sums(b)))
}

func (s *shardTest) same() error { return s.Process().Same(s.ctx, "ledger") }

func TestSameChecksShards(t *testing.T) {
	longtest.Skip(t)
	withShards(t, func(s *shardTest) {
		require.NoError(s.t, s.same())
		s.alter(5)
		require.ErrorContains(s.t, s.same(), "does not match its data")
		s.remove(5)
		require.ErrorContains(s.t, s.same(), "lacks chunk")
	})
}

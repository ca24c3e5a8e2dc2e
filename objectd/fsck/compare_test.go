package fsck

import (
	"context"
	"math/rand/v2"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/objectd/store"
)

// laggingChain has members that apply the same log at random speeds. Its entries create and delete one row.
type laggingChain struct {
	// revs has the rev of the row at each position, or 0.
	revs [200]uint64
	seqs [2]int
	rngs [2]*rand.Rand
}

func newLaggingChain(seed uint64) *laggingChain {
	c := &laggingChain{}
	for i := range c.rngs {
		c.rngs[i] = rand.New(rand.NewPCG(seed, uint64(i)))
	}
	for i := 1; i < len(c.revs); i++ {
		c.revs[i] = []uint64{0, uint64(i), c.revs[i-1]}[c.rngs[0].IntN(3)]
	}
	return c
}

func (c *laggingChain) Map() *chain.Map { return nil }

func (c *laggingChain) Examine(_ context.Context, q Request) (Reply, error) {
	i := q.Replica.Incarnation
	c.seqs[i] = min(c.seqs[i]+[]int{0, 0, 1, 4}[c.rngs[i].IntN(4)], len(c.revs)-1)
	page := RowPage{Seq: uint64(c.seqs[i])}
	if rev := c.revs[page.Seq]; rev != 0 {
		page.Digest, page.Rows = 1, []store.RowSum{{Key: []byte("row"), Sum: 1, Rev: rev}}
	}
	return Reply{Page: page}, nil
}

func TestMembersAtDifferentPositionsDoNotDiffer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := &chain.Config{Serving: []chain.ReplicaID{{Incarnation: 0}, {Incarnation: 1}}}
		for seed := range uint64(2000) {
			c := &Checker{cfg: Config{Cluster: newLaggingChain(seed)}}
			p, err := c.comparePage(t.Context(), &chain.Tablet{}, cfg, nil, false)
			require.NoError(t, err)
			require.Empty(t, p.findings, "seed %d", seed)
		}
	})
}

package client

import (
	"context"
	"iter"
	"math/rand/v2"
	"slices"

	"catena/chain"
)

// writeTargets has the groups of a map by their code, and its data chains under the zero code.
type writeTargets struct {
	cmap *chain.Map
	ids  map[chain.Code][]chain.ChainID
	// local has the data chains whose heads are in this process.
	local []chain.ChainID
}

type avoidKey struct{}

// Avoiding returns a context whose chunks go to none of the groups and data chains that ids returns at the time of the write.
func Avoiding(ctx context.Context, ids func() []chain.ChainID) context.Context {
	return context.WithValue(ctx, avoidKey{}, ids)
}

// avoided returns a copy of the ids of Avoiding.
func avoided(ctx context.Context) []chain.ChainID {
	if ids, ok := ctx.Value(avoidKey{}).(func() []chain.ChainID); ok {
		return slices.Clone(ids())
	}
	return nil
}

// targets returns the groups of a code, or the data chains, in random order. A large cluster has thousands, and the first usually
// takes the chunk. So that one costs constant time, and may come again.
func (c *Client) targets(m *chain.Map, code chain.Code) iter.Seq[chain.ChainID] {
	t := c.writeTargets.Load()
	if t == nil || t.cmap != m {
		t = &writeTargets{cmap: m, ids: map[chain.Code][]chain.ChainID{}}
		for id, cfg := range m.Chains {
			if cfg.Kind.HasChunks() && cfg.Shard.Number == 0 {
				t.ids[cfg.Shard.Code] = append(t.ids[cfg.Shard.Code], id)
			}
			if cfg.Kind == chain.KindData && c.node.IsLocal(cfg.Head().Store) {
				t.local = append(t.local, id)
			}
		}
		c.writeTargets.Store(t)
	}
	ids := t.ids[code]
	return func(yield func(chain.ChainID) bool) {
		if len(ids) == 0 || !yield(c.preferLocal(t, ids[rand.IntN(len(ids))])) {
			return
		}
		for _, i := range rand.Perm(len(ids)) {
			if !yield(ids[i]) {
				return
			}
		}
	}
}

func (c *Client) preferLocal(t *writeTargets, drawn chain.ChainID) chain.ChainID {
	if cfg := t.cmap.Chains[drawn]; cfg.Kind != chain.KindData || len(t.local) == 0 || c.node.IsLocal(cfg.Head().Store) {
		return drawn
	}
	return c.locality.exchange(t.cmap, drawn, t.local)
}

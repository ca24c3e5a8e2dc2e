package fsck

import (
	"bytes"
	"context"
	"slices"

	"catena/chain"
	"catena/chain/tablet"
)

// placedCopy is the answer of one member about a chunk.
type placedCopy struct {
	Copy
	store chain.StoreID
	// isPending is set if its chain was pending before the request, and so may lack any chunk.
	isPending bool
	// needsReading is set if the check has to read its bytes, because no sweep has found them intact.
	needsReading bool
}

// copySet has the answers of all Serving members about a chunk. It is empty if the chain is unchecked.
type copySet []placedCopy

// storesWith returns the stores whose copies match.
func (s copySet) storesWith(matches func(Copy) bool) (stores []chain.StoreID) {
	for _, c := range s {
		if matches(c.Copy) {
			stores = append(stores, c.store)
		}
	}
	return stores
}

func (s copySet) needsReading() bool {
	return slices.ContainsFunc(s, func(c placedCopy) bool { return c.needsReading })
}

// readable returns the number of leading items whose bytes one request may read.
func readable[T any](items []T, sizeOf func(T) uint32) (n int) {
	for size := 0; n < len(items) && size < pageBytes; n++ {
		size += int(sizeOf(items[n]))
	}
	return n
}

// copiesOf looks up chunks on all members of a data chain or a position. A retired one lacks them all.
func (c *Checker) copiesOf(ctx context.Context, chainID chain.ChainID, chunks []Chunk, verify bool) map[chain.ChunkID]copySet {
	sets := map[chain.ChunkID]copySet{}
	for page := range slices.Chunk(chunks, c.cfg.PageSize) {
		c.retry(ctx, chainName(chainID), func(m *chain.Map) error {
			if m.IsRetired(chainID) {
				for _, chunk := range page {
					sets[chunk.ID] = copySet{{}}
				}
				return nil
			}
			cfg := m.Chains[chainID]
			replies, err := c.askAll(ctx, &cfg, Request{Op: OpCopies, Chunks: page, Verify: verify, Shards: cfg.Kind == chain.KindCoded})
			if err != nil {
				return err
			}
			for i, chunk := range page {
				set := make(copySet, len(replies))
				for j := range replies {
					found, isSwept := replies[j].Copies[i], c.swept.hasMember(chainID, cfg.Serving[j]) && !c.swept.chunks[chunk.ID]
					set[j] = placedCopy{found, cfg.Serving[j].Store, m.Pending[chainID], !c.cfg.Quick && found.exists() && !isSwept}
				}
				sets[chunk.ID] = set
			}
			return nil
		})
	}
	return sets
}

// claimKey includes the owner, because a wrong row may name the chunk of another key.
type claimKey struct {
	id    chain.ChunkID
	owner string
}

func (c Chunk) key() claimKey { return claimKey{c.ID, string(c.Owner)} }

// claimsOf asks the tails how their rows refer to chunks. It omits the chunks of unchecked tablets.
func (c *Checker) claimsOf(ctx context.Context, chunks []Chunk) map[claimKey]tablet.Claim {
	claims := map[claimKey]tablet.Claim{}
	rest := slices.SortedFunc(slices.Values(chunks), func(a, b Chunk) int { return bytes.Compare(a.Owner, b.Owner) })
	for len(rest) > 0 {
		t, page := c.firstOwned(c.cfg.Cluster.Map(), rest)
		c.retry(ctx, chainName(t.Chain), func(m *chain.Map) error {
			t, page = c.firstOwned(m, rest)
			cfg := m.Chains[t.Chain]
			reply, err := c.ask(ctx, &cfg, cfg.Tail(), Request{Op: OpClaims, Tablet: *t, Chunks: page})
			for i, claim := range reply.Claims {
				claims[page[i].key()] = claim
			}
			return err
		})
		rest = rest[len(page):]
	}
	return claims
}

// firstOwned returns the tablet of the first chunk, and a page of the leading chunks that it owns.
func (c *Checker) firstOwned(m *chain.Map, chunks []Chunk) (*chain.Tablet, []Chunk) {
	t, n := m.Find(chunks[0].Owner), 1
	for n < min(len(chunks), c.cfg.PageSize) && t.Contains(chunks[n].Owner) {
		n++
	}
	return t, chunks[:n]
}

func (c *Checker) addChunk(kind Kind, chainID chain.ChainID, chunk Chunk, stores []chain.StoreID, problem string) {
	c.add(Finding{Kind: kind, Chain: chainID, Stores: stores, Owner: chunk.Owner, Detail: "chunk " + chunk.ID.String() + " " + problem})
}

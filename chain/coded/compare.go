package coded

import (
	"errors"
	"fmt"
	"slices"

	"catena/chain"
	"catena/chain/data"
)

// ErrTooFewSiblings means that the lists of the siblings that have answered may omit a chunk.
var ErrTooFewSiblings = errors.New("too few positions of the group have listed their shards")

// Siblings queries the other positions of a group.
type Siblings interface {
	// IsFenced reports whether all members of a configuration run, and data.Status.IsReviewedIn holds for its epoch.
	IsFenced(*chain.Config) bool
	// List returns a page of the head's shards after an id, in order. The page is not empty if more follow.
	List(c *chain.Config, after chain.ChunkID) (page []data.Header, more bool, err error)
}

// Comparison is one pass of a position's member over the chunks of its siblings.
type Comparison struct {
	siblings  Siblings
	code      chain.Code
	isPending bool
	// sources are the siblings whose shards the pass lists. complete holds the ids of those that are not pending.
	sources  []chain.Config
	complete []chain.ChainID
	after    chain.ChunkID
	isDone   bool
}

// Chunk is a chunk that some siblings have listed.
type Chunk struct {
	Header data.Header
	// Holders are those siblings, in order.
	Holders []chain.ChainID
}

// Compare begins a pass. It uses only siblings that are fenced, which accept no chunk of an earlier generation. A decodable chunk
// is at K siblings, so the lists of any M complete ones include it. m must not contain configurations from refusals.
func Compare(m *chain.Map, position chain.ChainID, siblings Siblings) (*Comparison, error) {
	own := m.Chains[position]
	c := &Comparison{siblings: siblings, code: own.Shard.Code, isPending: m.Pending[position]}
	for _, id := range own.Siblings() {
		cfg := m.Chains[id]
		if !siblings.IsFenced(&cfg) {
			continue
		}
		c.sources = append(c.sources, cfg)
		if !m.Pending[id] {
			c.complete = append(c.complete, id)
		}
	}
	if len(c.complete) < int(c.code.M) && len(c.sources) < c.code.Width()-1 {
		return nil, ErrTooFewSiblings
	}
	return c, nil
}

// Done reports whether Next has returned the last page.
func (c *Comparison) Done() bool { return c.isDone }

// Next returns the next chunks, ordered by id. A page ends where the shortest unfinished list does, so each chunk has all its holders.
func (c *Comparison) Next() ([]Chunk, error) {
	holders := map[data.Header][]chain.ChainID{}
	var end *chain.ChunkID
	for i := range c.sources {
		page, more, err := c.list(&c.sources[i])
		if err != nil {
			return nil, err
		}
		for _, h := range page {
			holders[h] = append(holders[h], c.sources[i].Chain)
		}
		if more && (end == nil || page[len(page)-1].ID.Compare(*end) < 0) {
			end = &page[len(page)-1].ID
		}
	}
	var chunks []Chunk
	for h, ids := range holders {
		if end == nil || h.ID.Compare(*end) <= 0 {
			chunks = append(chunks, Chunk{h, ids})
		}
	}
	slices.SortFunc(chunks, func(a, b Chunk) int { return a.Header.ID.Compare(b.Header.ID) })
	if c.isDone = end == nil; !c.isDone {
		c.after = *end
	}
	return chunks, nil
}

// list returns a page of a sibling's shards. A member that has left its position still lists while its store deletes its shards, so the
// page counts only if the configuration is still in force afterwards.
func (c *Comparison) list(source *chain.Config) (page []data.Header, more bool, err error) {
	page, more, err = c.siblings.List(source, c.after)
	if err == nil && !c.siblings.IsFenced(source) {
		err = fmt.Errorf("list position %d: epoch %s is no longer in force", source.Chain, source.Epoch)
	}
	return page, more, err
}

// Needs reports whether the member must have the shard of a chunk before the pass can succeed. An upload commits its row long
// after its first chunks. So Needs calls mayBeReferenced only for a chunk that is neither decodable nor possibly acknowledged.
func (c *Comparison) Needs(k Chunk, mayBeReferenced func(data.Header) bool) bool {
	lacks := func(id chain.ChainID) bool { return !slices.Contains(k.Holders, id) }
	mayBeAcknowledged := c.isPending && !slices.ContainsFunc(c.complete, lacks)
	return len(k.Holders) >= int(c.code.K) || mayBeAcknowledged || mayBeReferenced(k.Header)
}

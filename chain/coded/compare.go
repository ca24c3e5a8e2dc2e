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

// Digester returns the digests of a configuration's head, or nil if they are unknown.
type Digester func(*chain.Config) *data.Digests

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
	// differences has the ranges in which the member may lack shards.
	differences *data.Differences
	// hasTooFewLists is set once so many siblings were dropped that the pass cannot succeed.
	hasTooFewLists bool
	// loss is nil unless the group was ever given up.
	loss *chain.Loss
}

// Chunk is a chunk with the siblings that have listed it, in order.
type Chunk = data.ListedChunk[chain.ChainID]

// Compare begins a pass. It uses only siblings that are fenced, which accept no chunk of an earlier generation. A decodable chunk
// is at K siblings, so the lists of any M complete ones include it. m must not contain configurations from refusals.
func Compare(m *chain.Map, position chain.ChainID, siblings Siblings) (*Comparison, error) {
	own := m.Chains[position]
	c := &Comparison{siblings: siblings, code: own.Shard.Code, isPending: m.Pending[position]}
	c.loss = m.Losses.Of(own.Group())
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

// SkipEqualRanges makes the pass omit the ranges in which the member has the same chunks as all sources. It must precede Next.
func (c *Comparison) SkipEqualRanges(member *chain.Config, digestsOf Digester) {
	all := []*data.Digests{digestsOf(member)}
	for _, source := range c.sources {
		all = append(all, digestsOf(&source))
		if !c.siblings.IsFenced(&source) { // as in list
			return
		}
	}
	c.differences = data.DifferentHeaders(all...)
}

// Done reports whether Next has returned the last page, and the pages have included every chunk that can be decoded.
func (c *Comparison) Done() bool { return c.isDone && !c.hasTooFewLists }

// Next returns the next chunks, ordered by id. Each has all its holders among the sources. An error ends the pass.
// With too few lists, the call after the last page returns ErrTooFewSiblings.
func (c *Comparison) Next() ([]Chunk, error) {
	if c.isDone && c.hasTooFewLists {
		return nil, ErrTooFewSiblings
	}
	var isLeft bool
	if c.after, isLeft = c.differences.Skip(c.after); !isLeft {
		c.isDone = true
		return nil, nil
	}
	var union data.Union[chain.ChainID]
	for _, source := range slices.Clone(c.sources) {
		page, more, err := c.list(&source)
		if chain.IsRefusal(err, chain.RefusedFailed) {
			c.drop(source.Chain)
			continue
		}
		if err != nil {
			return nil, err
		}
		union.Add(source.Chain, page, more)
	}
	chunks, more := union.Page()
	if c.isDone = !more; more {
		c.after = chunks[len(chunks)-1].Header.ID
	}
	return chunks, nil
}

// drop removes a sibling that cannot list its shards. Waiting for it could deadlock, because a sibling with damaged rows is replaced
// only after this position is complete. Even with too few lists, the pass continues, so that the chunks it finds become readable.
func (c *Comparison) drop(id chain.ChainID) {
	c.sources = slices.DeleteFunc(c.sources, func(s chain.Config) bool { return s.Chain == id })
	c.complete = slices.DeleteFunc(c.complete, func(s chain.ChainID) bool { return s == id })
	c.hasTooFewLists = len(c.complete) < int(c.code.M)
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
	if c.isGivenUp(k, slices.ContainsFunc(c.complete, lacks)) {
		return false
	}
	mayBeAcknowledged := c.isPending && !slices.ContainsFunc(c.complete, lacks)
	return len(k.Holders) >= int(c.code.K) || mayBeAcknowledged || mayBeReferenced(k.Header)
}

// isGivenUp reports whether a chunk was lost when its group was given up. The group takes no new chunks until all positions are
// complete again. From then on, more than M complete ones lack each lost chunk, and none lacks an acknowledged one.
func (c *Comparison) isGivenUp(k Chunk, isLackedByComplete bool) bool {
	return c.loss != nil && len(k.Holders) < int(c.code.K) && (len(c.loss.Positions) > 0 || isLackedByComplete)
}

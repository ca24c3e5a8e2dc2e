package codedsim

import (
	"errors"
	"fmt"
	"slices"

	"catena/chain"
	"catena/chain/coded"
	"catena/chain/data"
	"catena/objectd/erasure"
)

// auditPage is small, so that lists have several pages.
const auditPage = 5

// startAudit audits a member in each epoch, until that succeeds. Only the head compares its shards with the siblings.
func (n *node) startAudit(m *hosted) {
	cfg := n.cmap.Chains[m.chain]
	if m.isAuditing || m.audited == cfg.Epoch || cfg.Position(m.replica) < 0 || !m.isReviewedIn(cfg.Epoch) {
		return
	}
	m.isAuditing = true
	n.spawn(func(t *task) {
		var err error
		if cfg.Head() == m.replica {
			err = (&audit{t, m}).compare()
		}
		n.sim.logf("%s has audited epoch %s: %v", m, cfg.Epoch, err)
		if m.lacksShards = err != nil; m.lacksShards {
			t.sleep(20 * ms)
		} else {
			m.audited = cfg.Epoch
		}
		m.isAuditing = false
	})
}

// audit is one comparison of a member with its siblings, like objectd's. It implements coded.Siblings.
type audit struct {
	*task
	of *hosted
}

func (a *audit) compare() error {
	c, err := coded.Compare(a.cmap, a.of.chain, a)
	if err == nil {
		c.SkipEqualRanges(new(a.cmap.Chains[a.of.chain]), a.digestsOf)
	}
	var failed error
	for err == nil && !c.Done() {
		var page []coded.Chunk
		page, err = c.Next()
		for _, k := range page {
			if a.of.store.Bytes(k.Header.ID) == nil && c.Needs(k, a.sim.isReferenced) {
				failed = errors.Join(failed, a.restore(k.Header))
			}
		}
	}
	return errors.Join(err, failed)
}

var errNotFenced = errors.New("not in this epoch")

// IsFenced implements coded.Siblings.
func (a *audit) IsFenced(c *chain.Config) bool {
	review := func(m *member, done func(error)) {
		if m.isReviewedIn(c.Epoch) {
			done(nil)
		} else {
			done(errNotFenced)
		}
	}
	return !slices.ContainsFunc(c.Serving, func(r chain.ReplicaID) bool {
		return !a.cmap.IsLive(r.Store) || a.call(address{c.Chain, r}, review) != nil
	})
}

// List implements coded.Siblings.
func (a *audit) List(c *chain.Config, after chain.ChunkID) ([]data.Header, bool, error) {
	listed, err := a.askStore(c, data.List{After: after, Max: auditPage})
	var page []data.Header
	for _, k := range listed.Chunks {
		page = append(page, k.Header)
	}
	return page, listed.More, err
}

func (a *audit) digestsOf(c *chain.Config) *data.Digests {
	if c.Chain == a.of.chain {
		return a.of.store.List(data.List{Digests: true}).Digests
	}
	listed, _ := a.askStore(c, data.List{Digests: true}) // after an error, they are unknown
	return listed.Digests
}

// askStore asks the store of a sibling.
func (a *audit) askStore(c *chain.Config, q data.List) (listed data.Listed, err error) {
	a.stall()
	if q.Digests {
		listed.Digests = &data.Digests{} // those of a member that was deleted
	}
	err = a.callNode(c.Head().Store, func(n *node, done func(error)) {
		m := n.find(headOf(c))
		if m == nil {
			done(errDown)
			return
		}
		if !m.isDeleted {
			listed = m.store.List(q)
		}
		done(nil)
	})
	if err != nil {
		return data.Listed{}, err
	}
	return listed, nil
}

// restore decodes a shard and writes it.
func (a *audit) restore(h data.Header) error {
	shard, err := a.decode(h)
	if err != nil {
		return err
	}
	err = a.call(a.of.address, func(m *member, done func(error)) { open(m.config().Epoch, h, shard)(m, done) })
	if err == nil {
		err = a.call(a.of.address, seal(h.ID, shard))
	}
	if err != nil {
		a.of.step(data.Abort{Chunk: h.ID})
		return err
	}
	a.sim.counts.Restored++
	return nil
}

// decode returns the member's shard of a chunk. If the siblings have too few, it also looks for former members on all nodes.
func (a *audit) decode(h data.Header) ([]byte, error) {
	own, code := int(a.of.chain-group), a.sim.code
	shards := make([][]byte, code.Width())
	for i, c := range positionsOf(a.cmap) {
		if i != own && count(shards) < int(code.K) && a.cmap.IsLive(c.Tail().Store) {
			shards[i], _ = a.readShard(address{c.Chain, c.Tail()}, h.ID)
		}
	}
	for _, n := range a.sim.nodes {
		if count(shards) < int(code.K) && a.cmap.IsLive(n.store) {
			a.findShards(n, h.ID, shards)
		}
	}
	switch {
	case shards[own] != nil:
		return shards[own], nil
	case count(shards) < int(code.K):
		return nil, fmt.Errorf("decode chunk %d: only %d shards", h.ID.Ordinal, count(shards))
	}
	shard := make([]byte, h.Size)
	return shard, erasure.Decode(code, shards, own, shard)
}

// findShards adds the shards of a chunk that any replica on a node has.
func (a *audit) findShards(on *node, id chain.ChunkID, shards [][]byte) {
	found := slices.Clone(shards)
	err := a.callNode(on.store, func(n *node, done func(error)) {
		for _, m := range n.members {
			if shard := m.store.Bytes(id); shard != nil && !m.isDeleted {
				found[m.chain-group] = shard
			}
		}
		done(nil)
	})
	if err == nil {
		copy(shards, found)
	}
}

// count returns the number of shards that are present.
func count(shards [][]byte) (n int) {
	for _, shard := range shards {
		if shard != nil {
			n++
		}
	}
	return n
}

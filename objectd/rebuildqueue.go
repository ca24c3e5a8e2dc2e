package objectd

import (
	"cmp"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"catena/chain"
	"catena/chain/wire"
)

// A comparison goes by id, which costs the sources a seek for each shard. So a pending position that lacks much first waits for an
// orderedPass, which serves all such positions of its disk. That pass may skip any shard: the comparison finds it afterwards.

const (
	// A position takes part if it lacks at least one in orderedGap of its shards. Otherwise seeks cost less than the sorts.
	orderedGap = 32
	// gatherFor is how long a pass waits for the other pending positions of its disk. Each later one makes it start again.
	gatherFor = 2 * time.Second
	// maxFailedPasses is how many passes a store may end without a restored shard, before it is no longer a source.
	maxFailedPasses = 3
)

// rebuildQueue has the positions of a disk that wait for an orderedPass, or take part in one.
type rebuildQueue struct {
	mu      sync.Mutex
	waiting []*shardPass
	// isRunning is set while a goroutine is in run.
	isRunning bool
	// hasGrown is set if a position has come since the pass began.
	hasGrown atomic.Bool
}

// shardSource is a complete sibling, with its number of shards.
type shardSource struct {
	position chain.ChainID
	member   chain.ReplicaID
	shards   int64
}

// restoreInOrder returns when no ordered pass can do more for the position.
func (s *shardPass) restoreInOrder() {
	if !s.member.isRebuilding() || s.ordered == s.member || !s.lacksMany(s.sources()) {
		return
	}
	s.lacksChunks.Store(true)
	s.released = make(chan struct{})
	q := &s.member.disk.rebuilds
	q.mu.Lock()
	q.waiting = append(q.waiting, s)
	q.hasGrown.Store(true)
	if !q.isRunning {
		q.isRunning = true
		s.auditing.Go(func() { q.run(s.auditSet, s.member.disk) })
	}
	q.mu.Unlock()
	<-s.released
	if s.lacksMany(s.sources()) {
		s.ordered = s.member
	}
}

// sources returns the complete siblings whose stores can list in disk order.
func (s *shardPass) sources() (found []shardSource) {
	m := s.Map()
	for _, id := range availableOf(m, s.config.Siblings()) {
		c := m.Chains[id]
		replica := wire.OrderedReplica{Chain: id, Incarnation: c.Head().Incarnation}
		if total, err := s.members.inDiskOrder(c.Head().Store, []wire.OrderedReplica{replica}).count(s.background); err == nil {
			found = append(found, shardSource{id, c.Head(), total[0]})
		}
	}
	return found
}

// lacksMany reports whether the position lacks enough shards for an ordered pass, and has the sources for it.
func (s *shardPass) lacksMany(sources []shardSource) bool {
	if len(sources) < int(s.config.Shard.Code.K) {
		return false
	}
	all := slices.MinFunc(sources, func(a, b shardSource) int { return cmp.Compare(a.shards, b.shards) }).shards
	return all-s.member.disk.st.Contents()[s.member.key].Chunks > all/orderedGap
}

// run makes passes until no position waits.
func (q *rebuildQueue) run(audits *auditSet, d *disk) {
	audits.finder.passes.Add(1)
	defer audits.finder.passes.Add(-1)
	failures := map[chain.StoreID]int{}
	for {
		q.gather(audits, d)
		positions := q.mostUrgent()
		if len(positions) == 0 {
			return
		}
		p := newOrderedPass(audits, d, positions, failures)
		err := p.run()
		if p.hasRestored.Load() {
			clear(failures)
		}
		if failed, ok := errors.AsType[*memberError](err); ok && !errors.Is(err, errPassOutdated) {
			failures[failed.member.Store]++
		}
		for _, s := range positions {
			if err == nil || p.sources[s] == nil || s.hasEnded() {
				q.release(s)
			}
		}
	}
}

// gather waits for the other pending positions of the disk, unless none is left in the queue.
func (q *rebuildQueue) gather(audits *auditSet, d *disk) {
	for began := time.Now(); time.Since(began) < gatherFor; {
		pending := slices.DeleteFunc(audits.replicas.on(d), func(r replica) bool { return !r.base().isRebuilding() })
		if n := len(q.list()); n == 0 || n >= len(pending) || !audits.pause(gatherFor/100) {
			return
		}
	}
}

func (q *rebuildQueue) list() []*shardPass {
	q.mu.Lock()
	defer q.mu.Unlock()
	return slices.Clone(q.waiting)
}

// mostUrgent returns the positions for the next pass. If there are none, the caller must leave run.
func (q *rebuildQueue) mostUrgent() (positions []*shardPass) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.hasGrown.Store(false)
	q.isRunning = len(q.waiting) > 0
	positions = slices.DeleteFunc(slices.Clone(q.waiting), func(s *shardPass) bool { return !s.isLastCopy() })
	if len(positions) == 0 {
		return slices.Clone(q.waiting)
	}
	return positions
}

// hasChanged reports whether a pass for these positions should give way to a new one.
func (q *rebuildQueue) hasChanged(positions []*shardPass) bool {
	isUrgent := (*shardPass).isLastCopy
	isOvertaken := slices.ContainsFunc(q.list(), isUrgent) && slices.ContainsFunc(positions, func(s *shardPass) bool { return !isUrgent(s) })
	return q.hasGrown.Load() || isOvertaken || slices.ContainsFunc(positions, (*shardPass).hasEnded)
}

func (q *rebuildQueue) release(s *shardPass) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.waiting = slices.DeleteFunc(q.waiting, func(o *shardPass) bool { return o == s })
	close(s.released)
}

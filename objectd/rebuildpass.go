package objectd

import (
	"cmp"
	"context"
	"errors"
	"io"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/wire"
	"catena/objectd/internal/sched"

	"golang.org/x/sync/errgroup"
)

// The shards of a chunk were written at the same time, so the disks of a group have nearly the same order. A pass takes the order of
// each position from one of its K sources. The other sources list too, at the same pace, so that they have the rows at hand when
// the reads come. rebuildbatch.go restores what is listed.

const (
	// listAhead is the number of shards by which the lists are ahead of the reads. It allows for the differences between the orders.
	listAhead = 4 * orderPage
	// maxWatched is the number of removals that a member remembers, before the pass starts again with new lists.
	maxWatched = 1 << 18
)

var errPassOutdated = errors.New("the positions of the pass have changed")

// orderedPass restores the shards of some positions of one disk, in the order of their sources.
type orderedPass struct {
	*auditSet
	disk      *disk
	positions []*shardPass
	// sources has K siblings for each position. The first one provides the order.
	sources map[*shardPass][]shardSource
	lists   map[chain.StoreID]*sourceList

	// batchBytes is the size of the next batch, and lastRead is when the previous one was read.
	batchBytes int
	lastRead   time.Time
	// writes restores the batches that were read. last belongs to the newest of them.
	writes              errgroup.Group
	last                batchSteps
	hasRestored, isFull atomic.Bool
}

// sourceList is the list of one store, for all its sources in the pass.
type sourceList struct {
	*diskOrder
	// orders has the position that takes its order from each chain.
	orders map[chain.ChainID]*shardPass
	page   []wire.OrderedChunk
	// taken counts the chunks that have left the list, of about total. original is the last of them that is no clone.
	taken, total int64
	original     data.Header
}

// listedShard is a shard that a position may lack. If original is set, its source shares the bytes with that chunk.
type listedShard struct {
	of       *shardPass
	header   data.Header
	original *data.Header
}

// newOrderedPass chooses the sources. It leaves out the positions that have too few, or lack too little. failures counts
// the earlier passes that each store has ended.
func newOrderedPass(audits *auditSet, d *disk, positions []*shardPass, failures map[chain.StoreID]int) *orderedPass {
	p := &orderedPass{
		auditSet: audits, disk: d, sources: map[*shardPass][]shardSource{}, lists: map[chain.StoreID]*sourceList{},
		batchBytes: sched.SeekCost,
	}
	none := make(chan struct{})
	close(none)
	p.last = batchSteps{none, none}
	uses := map[chain.StoreID]int{}
	for _, s := range positions {
		isBroken := func(source shardSource) bool { return failures[source.member.Store] >= maxFailedPasses }
		if sources := slices.DeleteFunc(s.sources(), isBroken); s.lacksMany(sources) {
			p.positions, p.sources[s] = append(p.positions, s), sources
			for _, source := range sources {
				uses[source.member.Store]++
			}
		}
	}
	// A first member has the order of the writes, but a repair by release 0.4 has scrambled its disk. A disk that serves many
	// positions has short gaps between their shards.
	better := func(a, b shardSource) int {
		x, y := a.member, b.member
		return cmp.Or(
			failures[x.Store]-failures[y.Store],
			trueFirst(x.Incarnation == firstIncarnation, y.Incarnation == firstIncarnation),
			trueFirst(p.IsLocal(x.Store), p.IsLocal(y.Store)),
			uses[y.Store]-uses[x.Store],
			slices.Compare(x.Store[:], y.Store[:]),
		)
	}
	for _, s := range p.positions {
		p.sources[s] = slices.SortedFunc(slices.Values(p.sources[s]), better)[:s.config.Shard.Code.K]
		for _, source := range p.sources[s] {
			p.addSource(source)
		}
		first := p.sources[s][0]
		p.lists[first.member.Store].orders[first.position] = s
	}
	return p
}

func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

func (p *orderedPass) addSource(source shardSource) {
	at := source.member.Store
	if p.lists[at] == nil {
		p.lists[at] = &sourceList{diskOrder: p.members.inDiskOrder(at, nil), orders: map[chain.ChainID]*shardPass{}}
	}
	l := p.lists[at]
	l.replicas = append(l.replicas, wire.OrderedReplica{Chain: source.position, Incarnation: source.member.Incarnation})
	l.total += source.shards
}

// run returns nil if it has reached the end of the lists, or the disk is full.
func (p *orderedPass) run() error {
	for _, s := range p.positions { // The lists are as old as the pass, so the members watch from before the sorts.
		s.member.removals.begin()
		defer s.member.removals.end()
	}
	ctx, cancel := context.WithCancel(p.background)
	defer cancel()
	for _, l := range p.lists {
		defer l.close()
		p.auditing.Go(func() { l.keepAlive(ctx) })
	}
	p.writes.SetLimit(batchesInFlight)
	defer p.writes.Wait()
	open := slices.Collect(maps.Values(p.lists))
	if err := p.onEach(open, p.fill); err != nil {
		return err
	}
	var listed, absent []listedShard
	for !p.isFull.Load() {
		var err error
		if open, listed, err = p.list(open, listed); err != nil {
			return err
		}
		window := listed[:min(len(listed), orderPage)]
		listed = listed[len(window):]
		absent = append(absent, p.absentOf(window)...)
		if absent, err = p.restore(absent, len(window) == 0); err != nil || len(window) == 0 {
			return err
		}
	}
	return nil
}

// check returns an error if the pass must end.
func (p *orderedPass) check() error {
	watchesTooMany := func(s *shardPass) bool { return s.member.removals.count() > maxWatched }
	if p.disk.rebuilds.hasChanged(p.positions) || slices.ContainsFunc(p.positions, watchesTooMany) {
		return errPassOutdated
	}
	return nil
}

// onEach makes a call for each list in parallel. Its error is a *memberError, which names only the store.
func (p *orderedPass) onEach(lists []*sourceList, call func(context.Context, *sourceList) error) error {
	calls, ctx := errgroup.WithContext(p.background)
	for _, l := range lists {
		calls.Go(func() error {
			if err := call(ctx, l); err != nil {
				return &memberError{chain.ReplicaID{Store: l.at}, err}
			}
			return nil
		})
	}
	return calls.Wait()
}

// fill gets the next page of a list, and waits for the sort if necessary. The page is empty at the end.
func (p *orderedPass) fill(ctx context.Context, l *sourceList) (err error) {
	for len(l.page) == 0 && err == nil {
		if err = p.check(); err == nil {
			p.disk.copies.progressed.Store(true)
			l.page, err = l.next(ctx)
		}
	}
	if err == io.EOF {
		return nil
	}
	return err
}

// list appends shards until the lists are far enough ahead, and returns the lists that have not ended. It advances all of them by the
// same part of their length, so that a disk with the sources of several lists is read in one place.
func (p *orderedPass) list(open []*sourceList, listed []listedShard) ([]*sourceList, []listedShard, error) {
	for len(listed) < listAhead+orderPage {
		if open = slices.DeleteFunc(open, func(l *sourceList) bool { return len(l.page) == 0 }); len(open) == 0 {
			break
		}
		l := slices.MinFunc(open, func(a, b *sourceList) int { return cmp.Compare(a.taken*b.total, b.taken*a.total) })
		if shard := l.take(); shard.of != nil {
			listed = append(listed, shard)
		}
		if len(l.page) == 0 {
			if err := p.onEach([]*sourceList{l}, p.fill); err != nil {
				return nil, nil, err
			}
		}
	}
	return open, listed, nil
}

func (l *sourceList) take() listedShard {
	c := l.page[0]
	l.page, l.taken = l.page[1:], l.taken+1
	shard := listedShard{of: l.orders[c.Chain], header: c.Header}
	if c.IsClone {
		shard.original = new(l.original)
	} else {
		l.original = c.Header
	}
	return shard
}

// absentOf returns the shards that their positions lack. If a position has its first and last one, an earlier pass has probably
// restored all. They are then skipped, because each lookup could cost a seek.
func (p *orderedPass) absentOf(window []listedShard) []listedShard {
	ids := map[*shardPass][]chain.ChunkID{}
	for _, shard := range window {
		ids[shard.of] = append(ids[shard.of], shard.header.ID)
	}
	isAbsent := map[chain.ChunkID]bool{}
	for s, all := range ids {
		ends, _ := s.member.copyStates(p.background, []chain.ChunkID{all[0], all[len(all)-1]}) // check notices a failed member
		if slices.Contains(ends, wire.CopyAbsent) {
			states, _ := s.member.copyStates(p.background, all)
			for i, state := range states {
				isAbsent[all[i]] = state == wire.CopyAbsent
			}
		}
	}
	return slices.DeleteFunc(window, func(shard listedShard) bool { return !isAbsent[shard.header.ID] })
}

package objectd

import (
	"slices"
	"sync/atomic"
	"time"

	"catena/chain"
	"catena/chain/wire"
	"catena/objectd/vfs"
)

// A write waits for every member of its chain, so one slow disk slows down all writes. The node reports
// such a disk and goes on using it. A disk that hangs fails: see watch.
//
// Once a second, the node checks how long each store waited for its disk. What counts is the average
// over about five minutes in which the disk was used. No single limit fits all disks: under full load, a
// sync takes 100 ms on a hard disk and 1 ms on an SSD. So a store is compared with the others on all nodes,
// which have a similar load. If all of them share one disk, none stands out. Then only the highest limit applies.
const (
	// averagedChecks is the number of checks in the average.
	averagedChecks = 300
	// maxWait limits what one check adds to the average. So a single hang that does not fail the store
	// does not make it slow either.
	maxWait = time.Second
	// A store is slow if its average is slowFactor times that of the others, but at least minSlow. At
	// maxSlow it is always slow. If the log syncs all the time, the average is half the duration of a
	// sync, so a hard disk under full load reaches half of minSlow.
	slowFactor = 5
	minSlow    = 100 * time.Millisecond
	maxSlow    = 500 * time.Millisecond
	// minFastChecks is how many checks in a row must find the average below the limit before a slow
	// store counts as fast again. A failing disk often works well for minutes.
	minFastChecks = 300
	// askPeersEvery is the number of checks between two requests for the averages of other nodes.
	askPeersEvery = 30
)

// slowness tracks whether a store's disk is slow. Only watch changes it.
type slowness struct {
	average    time.Duration
	fastChecks int
	// since is when the store became slow, or 0 if it is not slow. Any goroutine may read it.
	since atomic.Int64
	// published is a copy of average for other goroutines. It is positive once the disk was used.
	published atomic.Int64
}

// add adds the result of a check to the average.
func (s *slowness) add(wait time.Duration) {
	s.average += (min(wait, maxWait) - s.average) / averagedChecks
	s.published.Store(max(int64(s.average), 1))
}

// judge compares the average with the limit, once per check. It reports whether the store became slow
// or fast.
func (s *slowness) judge(limit time.Duration, now chain.Instant) (changed bool) {
	slow := s.since.Load() != 0
	switch {
	case s.average >= limit:
		s.fastChecks = 0
		if !slow {
			s.since.Store(int64(now))
			return true
		}
	case slow:
		s.fastChecks++
		if s.fastChecks >= minFastChecks {
			s.since.Store(0)
			return true
		}
	}
	return false
}

// slowLimit returns the average from which a store is slow, given the averages of all stores. It sorts
// them. Of two stores, the faster one sets the limit.
func slowLimit(averages []time.Duration) time.Duration {
	slices.Sort(averages)
	return min(max(slowFactor*averages[(len(averages)-1)/2], minSlow), maxSlow)
}

// peerSpeeds caches the averages of the stores on other nodes.
type peerSpeeds struct {
	averages   []time.Duration
	checksLeft int
}

// addTo appends the averages of other nodes to the local ones. It does nothing while no local store can be slow.
func (p *peerSpeeds) addTo(local []time.Duration, ask func() []wire.DiskState) []time.Duration {
	p.checksLeft--
	if slices.Max(local) < minSlow {
		return local
	}
	if p.checksLeft <= 0 {
		*p = peerSpeeds{checksLeft: askPeersEvery}
		for _, d := range ask() {
			if d.WaitNanos > 0 {
				p.averages = append(p.averages, time.Duration(d.WaitNanos))
			}
		}
	}
	return append(local, p.averages...)
}

// watchSpeed checks all working disks, and logs when one becomes slow and when it is fast again. It
// does not access the disks, so it cannot hang.
func (n *Node) watchSpeed(peers *peerSpeeds) {
	_, filesShort := vfs.DescriptorWaits()
	if filesShort > 0 {
		return // calls may wait for a file descriptor instead of the disk
	}
	var used []*disk
	var averages []time.Duration
	for _, d := range n.disks() {
		if d.hasFailed() {
			continue
		}
		if wait := n.waitOf(d); wait > 0 {
			d.speed.add(wait)
			used = append(used, d)
		}
		averages = append(averages, d.speed.average)
	}
	if len(used) == 0 {
		return
	}
	limit, now := slowLimit(peers.addTo(averages, n.askRemoteDisks)), n.cfg.Clock.Now().Mono
	for _, d := range used { // an idle disk is neither slow nor fast
		since := d.speed.since.Load()
		if d.speed.judge(limit, now) {
			d.st.SetSlow(since == 0)
			n.logSpeed(d, chain.Instant(since), now)
		}
	}
}

// waitOf returns how long a store waited for its disk since the last check, or 0 if it did not use the
// disk. While the store is being filled from others, shorter waits than maxWait do not count, because
// that keeps a good disk busy too. A hang counts only for as long as it may last before the store fails. It lasts
// longer if too few other disks work, for example while file systems are frozen for a snapshot.
func (n *Node) waitOf(d *disk) time.Duration {
	if n.isTooLong(int(d.hungFor.Load())) {
		return 0
	}
	wait := d.st.DiskWait()
	if wait > 0 && wait < maxWait && slices.ContainsFunc(n.replicas.on(d), isJoining) {
		return 0
	}
	return wait
}

// isJoining reports whether a replica is being copied from other members of its chain.
func isJoining(r replica) bool {
	a := r.base()
	c := a.config()
	return !a.ended.Load() && c.IsSyncing(a.addr.replica)
}

// logSpeed logs that a store became slow or, if it was slow since the given time, that it is fast again.
func (n *Node) logSpeed(d *disk, since, now chain.Instant) {
	log := n.cfg.Logger.With("store", d.id.String(), "dir", d.dir)
	if since != 0 {
		log.Info("store no longer slow", "slow_for", time.Duration(now-since).Round(time.Second).String())
		return
	}
	log.Warn("store slow: its disk takes unusually long, so all writes to its chains are slow; "+
		"look for errors with dmesg and smartctl, and for other programs that use the disk; `catena status` says whether it can be replaced now",
		"average_wait", d.speed.average.Round(time.Millisecond).String())
}

// Slow returns for how long each slow store has been slow. Failed stores are not slow.
func (n *Node) Slow() map[chain.StoreID]time.Duration {
	out := map[chain.StoreID]time.Duration{}
	for id, d := range n.disks() {
		if since := d.speed.since.Load(); since != 0 && !d.hasFailed() {
			out[id] = time.Duration(n.cfg.Clock.Now().Mono - chain.Instant(since))
		}
	}
	return out
}

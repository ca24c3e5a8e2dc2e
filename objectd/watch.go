package objectd

import (
	"time"

	"catena/chain/transport/ticks"
	"catena/objectd/store"
	"catena/objectd/vfs"
)

// Calls to a broken disk may hang instead of failing. This file measures that; hangs.go decides what to do.

// begin and end enclose every call that changes the disk, from the request until the
// change is durable, and every probe.
func (d *disk) begin() { d.begun.Add(1) }
func (d *disk) end()   { d.finished.Add(1) }

// stall counts the checks, one a second, during which calls were in flight and none
// finished. It counts checks rather than time on the clock, so that a paused process or
// a sleeping machine does not make a disk look stalled.
type stall struct {
	finished int64
	checks   int
}

// check returns the number of checks in a row without progress, including this one. finished is the
// number of calls that have finished, and busy whether others are in flight.
func (s *stall) check(finished int64, busy bool) int {
	if finished != s.finished || !busy {
		s.finished, s.checks = finished, 0
		return 0
	}
	s.checks++
	return s.checks
}

// stalls tracks the calls that change or probe a disk, its reads, and the queries of its free space. A
// disk may hang for only one of them.
type stalls struct {
	changes, reserves, frames, directWrites, reads, queries stall
	// inaccessible is the number of checks in a row during which the directory was inaccessible.
	inaccessible int
}

// checkAccess returns the number of checks in a row during which the disk's directory was inaccessible, including
// this one.
func (s *stalls) checkAccess(d *disk) int {
	s.inaccessible++
	if d.st.Inaccessible() == nil {
		s.inaccessible = 0
	}
	return s.inaccessible
}

// check returns the largest number of checks without progress. Waiting for file descriptors does not count
// as a stall. Neither does waiting for disk space, which only changes do.
func (s *stalls) check(d *disk) int {
	if _, filesShort := vfs.DescriptorWaits(); filesShort > 0 {
		*s = stalls{}
		return 0
	}
	finished, hasSpace := d.finished.Load(), !d.st.WaitingForSpace()
	frames, isWriting := d.frames.Ended()
	return max(
		s.changes.check(finished, d.begun.Load() != finished && hasSpace), s.frames.check(frames, isWriting && hasSpace),
		s.reserves.check(d.reserves.Ended()), s.directWrites.check(d.st.DirectWritesEnded()),
		s.reads.check(d.st.ReadsEnded()), s.queries.check(d.st.QueriesEnded()),
	)
}

// watch fails disks that hang. It keeps running until Stop is done, so that a disk which
// hangs cannot block Stop.
func (n *Node) watch() {
	tick := ticks.Next(time.Second)
	var peers peerSpeeds
	n.cfg.Idle.OnWake(n.wakeDisks)
	for {
		select {
		case <-n.stopped:
			return
		case <-tick:
			tick = ticks.Next(time.Second)
		}
		n.load.check()
		if !n.cfg.Idle.IsAwake() {
			n.hangs.watchRest()
			continue
		}
		n.watchSpeed(&peers)
		if !n.isOverloaded() {
			n.hangs.watchStalls()
		}
	}
}

// maxProcessorWait is how long a goroutine may wait for a processor while hangs are counted. A call to a disk passes through
// several goroutines. If each waits longer, the call takes seconds although the disk works.
const maxProcessorWait = 250 * time.Millisecond

// isOverloaded reports whether goroutines wait too long for a processor.
func (n *Node) isOverloaded() bool {
	began := time.Now()
	n.cfg.yield()
	return time.Since(began) > maxProcessorWait
}

// probeEvery is how long a disk may be idle before it is probed.
const probeEvery = 10 * time.Second

// probe reads a small file from an idle disk, because nobody else would notice that the disk has
// failed. It does nothing while the server rests, or while calls are in flight. Its reads could then hide from watch
// that the writes hang.
func (n *Node) probe(d *disk) {
	finished := int64(-1)
	for n.pauseOn(d, probeEvery) && !d.hasFailed() {
		now := d.finished.Load()
		if now != finished || d.begun.Load() != now || !n.cfg.Idle.IsAwake() {
			finished = now
			continue
		}
		d.probeRead()
		finished = d.finished.Load()
	}
}

func (d *disk) probeRead() {
	d.begin()
	_, _, err := store.Identity(vfs.Uncached{FS: d.fs}, d.dir)
	d.end()
	d.failIfGone(err)
}

// failIfGone fails the store if the error means that its disk is lost. It reports whether that is so.
func (d *disk) failIfGone(err error) bool {
	if !vfs.IsGone(err) {
		return false
	}
	_ = d.st.Fail(err) // reported through OnFail
	return true
}

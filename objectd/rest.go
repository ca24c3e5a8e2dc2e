package objectd

import "sync"

// The disks of an idle single server may spin down: see package idle. This file wakes them.

// wakeDisks returns when all disks have responded and their files are checked. It wakes them at the same time, because a
// write passes through the members of a chain one after the other.
func (n *Node) wakeDisks() {
	var all sync.WaitGroup
	for _, d := range n.disks() {
		if d.hasFailed() || !d.tryEnter() {
			continue
		}
		all.Go(func() {
			defer d.leave()
			d.begin()
			d.writeProbeFile() // a disk may answer a read from its own cache, without spinning up
			d.end()
			d.probeRead()
			d.st.CheckFiles()
		})
	}
	all.Wait()
}

// watchRest replaces watchStalls while the disks may sleep. It counts no hang. A call that waits has missed the caches and is
// waking its disk, so watchRest wakes the others too.
func (h *hangWatch) watchRest() {
	if h.resting == nil {
		h.resting = map[*disk]*stalls{}
	}
	for _, d := range h.disks() {
		if d.failure() != nil {
			continue
		}
		if h.resting[d] == nil {
			h.resting[d] = &stalls{}
		}
		if s := h.resting[d]; max(s.check(d), s.checkAccess(d)) > 1 {
			h.cfg.Idle.Use()
		}
	}
}

package objectd

import (
	"slices"
	"sync/atomic"

	"catena/chain"
	"catena/chain/data"
)

// A lost disk's replicas are copied to other disks, which can take hours. The node reports what its replicas
// hold and how fast they are filled, so that operators can see what is missing and when that ends.
const (
	// minCopyChecks is how many checks, one a second, a rate needs.
	minCopyChecks = 2
	// steadyChecks is how many checks a rate needs to be reliable. The first seconds are slow: chains change their epochs, and
	// snapshots go first.
	steadyChecks = 6
	// rateChecks is the number of checks in the average. It is low, so that the rate follows the load and the settings.
	rateChecks = 20
	// maxIdleChecks is how many checks in a row may find no new bytes. After that, copying has ended or
	// is blocked, and the old rate no longer applies.
	maxIdleChecks = 30
)

// CopyRate is how many bytes per second the joiners of a disk copy together.
type CopyRate struct {
	// Bytes is 0 if the disk has not copied for long enough since the start.
	Bytes int64
	// TabletBytes is the part of Bytes that goes to tablets.
	TabletBytes int64 `json:",omitempty"`
	// Current is set if Bytes is the rate of the copies in progress. Otherwise it is that of earlier ones.
	Current bool
	// Tentative is set if there were fewer than steadyChecks checks.
	Tentative bool `json:",omitempty"`
	// Stalled is set if the disk has joiners, but they have copied or compared nothing for maxIdleChecks.
	Stalled bool
	// Yields is set if copies onto or from the disk currently wait for clients.
	Yields bool
}

// copies measures how fast the joiners of a disk are filled.
type copies struct {
	// bytes counts what they have copied since the start, and tabletBytes the part of tablets.
	bytes, tabletBytes atomic.Int64
	// progressed is set if they have compared, sorted or cloned chunks since the last check.
	progressed atomic.Bool
	// Only the disk's ticker uses the meters. doubled counts tablets twice, over the same seconds. rate is the result for other goroutines.
	meter, doubled rateMeter
	rate           atomic.Pointer[CopyRate]
	// passes serve the joiners on other disks.
	passes passes
}

// checkCopies updates the rate, once a second. all has the replicas of the disk.
func (d *disk) checkCopies(all []replica) {
	c := &d.copies
	bytes, hasJoiners := c.bytes.Load(), slices.ContainsFunc(all, isFilling)
	if c.progressed.Swap(false) && bytes == c.meter.total {
		hasJoiners = false // A second of sorting is no stall, and says nothing about the rate afterwards.
	}
	rate := c.meter.add(bytes, hasJoiners)
	rate.TabletBytes = max(c.doubled.add(bytes+c.tabletBytes.Load(), hasJoiners).Bytes-rate.Bytes, 0)
	rate.Yields = d.sched.Yields()
	c.rate.Store(&rate)
}

// rateMeter averages the rate over the last seconds in which a disk had joiners.
type rateMeter struct {
	// total is the number of bytes at the last check.
	total int64
	// recent has the bytes of the last checks. It lacks the first and the last second of each burst, which are partial.
	recent []int64
	// last is the last known rate.
	last CopyRate
	// idle counts the checks in a row without new bytes, and stalled those of them with joiners.
	idle, stalled int
	// wasCopying is the state at the last check.
	wasCopying bool
}

// add records a check and returns the rate.
func (m *rateMeter) add(total int64, hasJoiners bool) CopyRate {
	bytes := total - m.total
	m.total = total
	m.countIdle(bytes, hasJoiners)
	switch {
	case m.idle >= maxIdleChecks:
		m.recent = nil
	case m.wasCopying && hasJoiners:
		m.recent = append(m.recent[max(len(m.recent)+1-rateChecks, 0):], bytes)
	}
	m.wasCopying = hasJoiners && (bytes > 0 || m.wasCopying && m.idle < maxIdleChecks)
	sum, checks := int64(0), int64(len(m.recent))
	for _, b := range m.recent {
		sum += b
	}
	isCurrent := checks >= minCopyChecks && sum >= checks
	if isCurrent {
		m.last = CopyRate{Bytes: sum / checks, Tentative: checks < steadyChecks}
	}
	rate := m.last
	rate.Current, rate.Stalled = isCurrent, m.stalled >= maxIdleChecks
	return rate
}

func (m *rateMeter) countIdle(bytes int64, hasJoiners bool) {
	m.idle, m.stalled = m.idle+1, m.stalled+1
	if bytes > 0 {
		m.idle = 0
	}
	if bytes > 0 || !hasJoiners {
		m.stalled = 0
	}
}

func isFilling(r replica) bool { return isJoining(r) || r.base().isRebuilding() }

// noteProgress records a step without bytes. A member that returns may compare millions of chunks, and lack none.
func (r *dataReplica) noteProgress() {
	if isFilling(r) {
		r.disk.copies.progressed.Store(true)
	}
}

// isPageOfPass reports whether an event brings a page from a pass. These arrive even while the source sorts its chunks.
func isPageOfPass(ev data.Deliver) bool {
	datagram, _ := ev.Env.Msg.(data.Datagram)
	page, _ := datagram.Body.(data.MsgPage)
	return page.InDiskOrder
}

// countCopied counts bytes that were copied from another member. Repairs do not count.
func (a *actor) countCopied(bytes int) {
	if c := a.config(); c.IsSyncing(a.addr.replica) || a.isRebuilding() {
		a.copied.Add(int64(bytes))
		a.disk.copies.bytes.Add(int64(bytes))
		if c.Kind == chain.KindIndex {
			a.disk.copies.tabletBytes.Add(int64(bytes))
		}
	}
}

// CopyReport is what a node knows about the contents of its replicas, and about their copies.
type CopyReport struct {
	// Replicas has the running replicas, also former members. Rates has an entry for each working disk.
	Replicas []Contents
	Rates    map[chain.StoreID]CopyRate
}

// CopyReport returns the node's report. It never waits for a disk.
func (n *Node) CopyReport() CopyReport {
	out := CopyReport{Rates: map[chain.StoreID]CopyRate{}}
	for id, d := range n.disks() {
		if rate := d.copies.rate.Load(); rate != nil && !d.hasFailed() {
			out.Rates[id] = *rate
			out.Replicas = append(out.Replicas, n.contentsOf(d)...)
		}
	}
	return out
}

// Contents describes what a running replica holds.
type Contents struct {
	Chain   chain.ChainID
	Replica chain.ReplicaID
	// Chunks counts its sealed chunks, and Bytes is their total length. A clone counts in full.
	Chunks, Bytes int64
	// Size is the approximate size of the replica on disk. It includes the parts of unfinished chunks that were copied.
	Size int64
	// Uncertain is set if the counts may not reflect what the replica is missing. A member may then have missing or damaged chunks,
	// and a joiner may have chunks that its chain has removed.
	Uncertain bool `json:",omitempty"`
}

// contentsOf returns the contents of the running replicas on a disk.
func (n *Node) contentsOf(d *disk) (out []Contents) {
	stored := d.st.Contents()
	for _, r := range n.replicas.on(d) {
		a := r.base()
		if a.ended.Load() {
			continue
		}
		has := stored[a.key]
		c := Contents{Chain: a.addr.chain, Replica: a.addr.replica, Chunks: has.Chunks, Bytes: has.Bytes, Size: has.Size}
		if dr, isData := r.(*dataReplica); isData {
			c.Uncertain = has.Damaged > 0 || dr.isUncertain(has.Chunks)
			c.Size += d.sched.Received(dr)
		} else if isJoining(r) {
			c.Size = max(c.Size, a.copied.Load()) // the last scan may be older than its pages
		}
		out = append(out, c)
	}
	return out
}

// isUncertain returns Contents.Uncertain for a replica with this many intact chunks. The review of a later epoch does
// not count: it finds something only if a neighbour's disk was restored from an older image.
func (r *dataReplica) isUncertain(chunks int64) bool {
	if c := r.config(); c.Position(r.addr.replica) < 0 { // a former member may already be a joiner for the masters
		return chunks > 0 && (r.hasExtra.Load() || !c.IsSyncing(r.addr.replica))
	}
	audit := r.node.audits.auditorOf(r.key.Chain)
	hasLost := r.mayLackChunks.Load() && !r.reviewing.Load()
	return !r.wasComplete.Load() || hasLost || audit != nil && audit.lacksChunks.Load()
}

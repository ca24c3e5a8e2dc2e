package objectd

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"catena/chain"
	"catena/objectd/store"
	"catena/objectd/vfs"
)

// This file decides what to do about disks that hang or whose directories are inaccessible. Giving up a disk ends its
// store, and costs a repair. So it is given up only if others can go on without it. If most disks hang,
// for example while their file systems are frozen for a snapshot, the node waits, and continues when they respond.
// The disks of other nodes count too (remotedisks.go).

const (
	// hangChecks is the number of checks without progress after which a disk hangs.
	hangChecks = 3
	// logHangsEvery is the number of checks in which at most one hang is logged.
	logHangsEvery = 300
)

// hangLog is the number of checks since a hang was last logged, or 0 if the next one is logged.
type hangLog int

// tick must be called at each check.
func (l *hangLog) tick() {
	if *l > 0 {
		*l = (*l + 1) % logHangsEvery
	}
}

// due reports whether to log a hang now.
func (l *hangLog) due() bool {
	if *l > 0 {
		return false
	}
	*l = 1
	return true
}

// hangWatch gives up the disks that hang.
type hangWatch struct {
	*nodeView
	// remoteDisks is the last result of refreshRemoteDisks. probeDue is set when another node has asked for these disks.
	probeDue    atomic.Bool
	remoteDisks atomic.Pointer[map[chain.StoreID]bool]
	// Only watchStalls and watchRest use the fields below. resting replaces stalls while the disks may sleep.
	resting map[*disk]*stalls
	stalls  map[*disk]*stalls
	logs    map[*disk]*hangLog
	// log is that of the node. waits is set if it has logged that too few disks respond, and not yet that
	// enough do again.
	log   hangLog
	waits bool
}

// watchStalls checks which disks hang, logs them, and gives up those that the others can spare.
func (h *hangWatch) watchStalls() {
	suspicious, longest := h.probeDue.Swap(false), 0
	clear(h.resting)
	for _, d := range h.disks() {
		if d.failure() != nil {
			continue
		}
		if h.stalls[d] == nil {
			h.stalls[d], h.logs[d] = &stalls{}, new(hangLog)
		}
		hung := h.stalls[d].check(d)
		checks := max(hung, h.stalls[d].checkAccess(d))
		d.hungFor.Store(int64(hung))
		d.stalledFor.Store(int64(checks))
		if checks > 1 { // a rest would hide the hang
			h.cfg.Idle.Use()
		}
		suspicious = suspicious || checks%writeProbeEvery == hangChecks
		longest = max(longest, checks)
	}
	h.refreshRemoteDisks(longest >= hangChecks-1)
	h.logWaits()
	for d, log := range h.logs {
		if d.failure() != nil {
			continue
		}
		if suspicious {
			d.probeWrite()
		}
		h.logHang(d, log)
		h.endHang(d)
	}
}

// endHang fails a disk that has hung, or been inaccessible, for too long.
func (h *hangWatch) endHang(d *disk) {
	checks := int(d.stalledFor.Load())
	if h.isGivenUp(d, checks) {
		err := hangError(checks)
		if denied := d.st.Inaccessible(); denied != nil {
			err = fmt.Errorf("its directory has been inaccessible for %d s: %w", checks, denied)
		}
		_ = d.st.Fail(err) // reported through OnFail
		return
	}
	select {
	case <-h.stop:
		if h.isTooLong(checks) {
			_ = d.st.Fail(errLeftBehind)
		}
	default:
	}
}

// errLeftBehind fails a store whose disk hangs while the node stops. The masters do not learn of it, because
// the store still has everything that was acknowledged. The next start uses it, as after a crash.
var errLeftBehind = errors.New("the node stops, and the disk hangs")

// isGivenUp reports whether to go on without a disk. It is called at each check, with the number of checks
// without progress. Only those count during which the others could spare the disk: after a common pause, the
// disks do not all respond at the same moment.
func (h *hangWatch) isGivenUp(d *disk, checks int) bool {
	if checks == 0 || !h.canSpare(d, hangChecks) {
		d.hungAlone = 0
		return false
	}
	d.hungAlone = min(d.hungAlone+1, checks)
	return h.isTooLong(d.hungAlone)
}

// isTooLong reports whether a disk has been without progress for too many checks.
func (v *nodeView) isTooLong(checks int) bool {
	return time.Duration(checks)*time.Second >= v.cfg.StallAfter
}

// ErrHung is the cause of a failure if the disk was given up because it hung. It may work again later.
var ErrHung = errors.New("a call to the disk has not finished")

func hangError(checks int) error { return fmt.Errorf("%w for %d s", ErrHung, checks) }

// canSpare reports whether the others can go on without d. Usually every chain of d must accept writes with the disks that
// work. These must be half of all disks, unless the disks of the other nodes all work: a large host may fail like a small one.
// A chain that accepts no writes would wait for a restart if d were given up. That is accepted only if most disks of
// this node work, and others of d's chains can go on. A disk works if it has been without progress for fewer checks than limit.
func (h *hangWatch) canSpare(d *disk, limit int64) bool {
	working, hanging := map[chain.StoreID]bool{}, map[chain.StoreID]bool{}
	for id, o := range h.disks() {
		switch {
		case o.failure() != nil:
		case o == d || o.stalledFor.Load() >= limit:
			hanging[id] = true
		default:
			working[id] = true
		}
	}
	m := h.Map()
	if m == nil && h.cfg.FirstMap != nil {
		m = h.cfg.FirstMap()
	}
	if m == nil { // it is not known whether the chains need the disks that failed or are missing
		return 2*len(working) >= len(h.disks())+h.cfg.Missing
	}
	mostWorkHere := len(working) > len(hanging)
	othersWork := h.addRemoteDisks(m, working, hanging)
	if h.cfg.CanReplace != nil && !h.cfg.CanReplace(hanging) {
		return false
	}
	continuing, stuck := countChains(m, d.id, working, h.cfg.HasWitness != nil && h.cfg.HasWitness())
	if stuck > 0 {
		return continuing > 0 && mostWorkHere
	}
	return othersWork || len(working) >= len(hanging)
}

// countChains returns how many chains of a store can accept writes with only the working ones, and how many cannot.
func countChains(m *chain.Map, id chain.StoreID, working map[chain.StoreID]bool, hasWitness bool) (continuing, stuck int) {
	for _, c := range m.Chains {
		switch {
		case !slices.ContainsFunc(c.Serving, func(r chain.ReplicaID) bool { return r.Store == id }):
		case canCommit(&c, working, hasWitness):
			continuing++
		default:
			stuck++
		}
	}
	return continuing, stuck
}

// canCommit reports whether a chain can accept writes with only these stores. The masters let others join in place
// of lost members, but a settled one must be left.
func canCommit(c *chain.Config, stores map[chain.StoreID]bool, hasWitness bool) bool {
	settled := slices.ContainsFunc(c.Settled, func(r chain.ReplicaID) bool { return stores[r.Store] })
	return settled && (len(stores) >= int(c.MinAck) || hasWitness && c.Factor == 2)
}

// AwaitsDisks reports whether so many disks hang that the node waits for them.
func (n *Node) AwaitsDisks() bool { return n.hangs.awaitsDisks() }

func (h *hangWatch) awaitsDisks() bool {
	for _, d := range h.disks() {
		if d.hangs() && !h.canSpare(d, hangChecks) {
			return true
		}
	}
	return false
}

// Hanging returns for how long each disk that hangs has not finished a call. It leaves out disks that have
// failed.
func (n *Node) Hanging() map[chain.StoreID]time.Duration {
	out := map[chain.StoreID]time.Duration{}
	for id, d := range n.disks() {
		if d.hangs() {
			out[id] = time.Duration(d.hungFor.Load()) * time.Second
		}
	}
	return out
}

func (d *disk) hangs() bool { return d.hungFor.Load() >= hangChecks && !d.hasFailed() }

// Inaccessible returns why the directories of working disks cannot be used. Such a disk may still serve its open
// files.
func (n *Node) Inaccessible() map[chain.StoreID]error {
	out := map[chain.StoreID]error{}
	for id, d := range n.disks() {
		if d.hasFailed() {
			continue
		}
		if err := d.st.Inaccessible(); err != nil {
			out[id] = err
		}
	}
	return out
}

// logWaits logs that too few disks respond, and when enough do again.
func (h *hangWatch) logWaits() {
	h.log.tick()
	switch waits := h.awaitsDisks(); {
	case waits && h.log.due():
		h.waits = true
		h.cfg.Logger.Warn("too few disks respond, so writes wait; they continue by themselves when the disks respond; " +
			"if this lasts, look for a frozen file system, storage that the disks share, and an overloaded machine")
	case !waits && h.waits:
		h.waits = false
		h.cfg.Logger.Info("enough disks respond again, so writes continue")
	}
}

// logHang logs a disk that hangs while the others work. Those of an overloaded machine do not all stop at the
// same check. The store logs that its directory is inaccessible.
func (h *hangWatch) logHang(d *disk, log *hangLog) {
	log.tick()
	if d.hungFor.Load() == hangChecks && d.st.Inaccessible() == nil && h.canSpare(d, hangChecks-1) && log.due() {
		h.cfg.Logger.Warn("disk hangs, so writes to its chains wait; if this happens often, look for errors with dmesg and smartctl",
			"store", d.id.String(), "dir", d.dir)
	}
}

// writeProbeEvery is the number of checks between two probes of the other disks while one hangs.
const writeProbeEvery = 10

// probeWrite writes to a disk without calls in flight. It is called while another disk hangs: without a write,
// a frozen file system looks as if it worked.
func (d *disk) probeWrite() {
	if d.begun.Load() != d.finished.Load() || !d.tryEnter() {
		return
	}
	d.begin()
	go func() {
		defer d.leave()
		defer d.end()
		d.writeProbeFile()
	}()
}

// writeProbeFile must be enclosed by begin and end, which keep probeWrite from using the file at the same time.
func (d *disk) writeProbeFile() { d.failIfGone(vfs.WriteFile(d.fs, d.dir, store.ProbeFile, nil)) }

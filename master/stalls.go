package master

import (
	"errors"
	"fmt"
	"time"

	"catena/chain"
)

// This file handles voters whose disks hang or whose directories are inaccessible. A dead voter returns only through
// ReopenDir or a start. So a voter is killed only if the others can go on without it. If most disks hang, for example
// while their file systems are frozen for a snapshot, the voters wait, and continue when the disks respond.

// stallCounter counts the ticks during which a value has not changed. It does not measure the
// time, because that would include the time for which the process or machine was suspended.
type stallCounter struct{ value, ticks int }

// observe returns for how many ticks the value has been the same. The value 0 means that there is
// nothing to observe.
func (c *stallCounter) observe(value int) int {
	if value == 0 || value != c.value {
		*c = stallCounter{value: value}
		return 0
	}
	c.ticks++
	return c.ticks
}

// inaccessible takes the place of the oldest call if the voter's directory is inaccessible.
const inaccessible = -1

var errVoterHung = errors.New("disk has not answered a call")

// HasVoterHung reports whether the voter in the directory of a store was killed because its disk hung.
func (s *Server) HasVoterHung(id chain.StoreID) bool {
	v, _ := s.local.get(id)
	return v != nil && errors.Is(v.log.Dead(), errVoterHung)
}

// killStalled kills the voters whose disk hangs, if the others can go on without them. While calls are waiting
// for a file descriptor or for a spin-up, a call that does not return is not the disk's fault.
func (g *guard) killStalled() {
	filesShort := g.s.cfg.FilesShort != nil && g.s.cfg.FilesShort()
	live, probe := g.s.local.live(), false
	for _, v := range live {
		started, oldest := v.log.Calls()
		if v.accessError() != nil {
			oldest = inaccessible
		}
		if started != v.startedCalls || oldest != 0 {
			v.startedCalls = started
			g.s.cfg.Idle.Use()
		}
		if filesShort || !g.s.cfg.Idle.IsAwake() {
			oldest = 0
		}
		ticks := v.oldestCall.observe(oldest)
		v.hangs.Store(ticks >= g.hangTicks())
		probe = probe || ticks > 0 && ticks%g.hangTicks() == 0
	}
	for _, v := range live {
		if probe {
			v.probe()
		}
		if g.isGivenUp(v) {
			busy := (time.Duration(v.oldestCall.ticks) * g.s.cfg.Timing.Tick).Round(time.Second)
			err := fmt.Errorf("%w for %s", errVoterHung, busy)
			if denied := v.accessError(); denied != nil {
				err = fmt.Errorf("its directory has been inaccessible for %s: %w", busy, denied)
			}
			v.log.Kill(err)
		}
	}
}

// hangTicks returns the number of ticks after which a disk hangs. It leaves time to probe the others before
// Timing.StallAfter.
func (g *guard) hangTicks() int { return max(1, int(g.s.cfg.Timing.StallAfter/3/g.s.cfg.Timing.Tick)) }

// isGivenUp reports whether to go on without a voter. It is called at each tick. Only the ticks count during
// which the others had a majority without it: after a common pause, the disks do not all respond at the same
// moment.
func (g *guard) isGivenUp(v *voter) bool {
	if !g.canSpare(v) {
		v.hungAlone = 0
		return false
	}
	v.hungAlone = min(v.hungAlone+1, v.oldestCall.ticks)
	return time.Duration(v.hungAlone)*g.s.cfg.Timing.Tick >= g.s.cfg.Timing.StallAfter
}

// canSpare reports whether the voters whose disks work can go on without v.
func (g *guard) canSpare(v *voter) bool {
	return g.s.canGoOn(v, func(o *voter) bool { return o != v && !o.hangs.Load() })
}

// CanCommitWithout reports whether the masters can change chains while the disks of these stores hang.
func (s *Server) CanCommitWithout(stores map[chain.StoreID]bool) bool {
	if v := s.local.regrouping.Load(); v != nil { // the record of the regrouping may wait for these disks
		return !stores[v.store]
	}
	live := s.local.live()
	return len(live) > 0 && s.canGoOn(live[0], func(v *voter) bool { return !stores[v.store] })
}

// probeKey is the key in a voter's stable store whose only use is to be written.
const probeKey = "Probe"

// probe writes to the disk of an idle voter. It is called while another disk hangs. A leader writes before its
// followers, so without the probe their disks would seem to work.
func (v *voter) probe() {
	if started, oldest := v.log.Calls(); oldest == 0 {
		go func() { _ = v.log.SetUint64([]byte(probeKey), uint64(started)) }() // an error kills the voter
	}
}

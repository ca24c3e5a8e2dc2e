package index

import "catena/chain"

// A replica adopts a configuration in three steps. It persists the configuration and does nothing
// in any epoch meanwhile. Then it waits for leases that it granted in older epochs, if that is its
// duty. Only then does it act in the new epoch.

// configure adopts a newer configuration. It ignores old, repeated and invalid ones; the master's
// log never contains invalid ones.
func (r *Replica) configure(c *chain.Config) {
	if c.Chain != r.cfg.Chain || c.Kind != chain.KindIndex || !r.state.Config.Epoch.Less(c.Epoch) || c.Validate() != nil {
		return
	}
	r.lease.revoke(&r.out, r.state.Config.Epoch)
	wasHead := r.state.isHead()
	r.state.Config = c.Clone()
	r.state.CommitPath = chain.ReplicaID{}
	if r.state.Boot == 0 {
		r.state.Boot = chain.NextBoot(r.state.Boot, r.now.WallMs)
	}
	if r.grants.waitFor(&r.state.Config, r.cfg.Self, r.now.Mono) == 0 {
		r.state.WaitedOut = c.Epoch
	}
	r.leaveEpoch(wasHead)
	r.phase = phasePersisting
	r.configToken = r.persistState()
}

// leaveEpoch discards the state of the previous epoch and fails the requests that can no longer be
// answered.
func (r *Replica) leaveEpoch(wasHead bool) {
	r.epochState = epochState{}
	r.out.newRead() // ignore a late response to an earlier ReadPage
	if !r.state.Config.Writable() {
		r.requests.failWaiters(r.refuse, chain.RefusedBelowMinAck)
	}
	r.requests.failWaiters(r.refuse, chain.RefusedNotReady)
	if wasHead && !r.state.isHead() {
		r.requests.failProposals(r.refuse, chain.RefusedUnknown, "another replica is now the head")
	}
	if r.state.mayCommit() && !r.state.writable() {
		r.requests.failProposals(r.refuse, chain.RefusedUnknown, "too few copies are left") // they commit, but must not be acknowledged
	}
	r.reports = reports{}
}

// restart adopts the configuration found on disk, with a new boot number.
func (r *Replica) restart() {
	r.state.Boot = chain.NextBoot(r.state.Boot, r.cfg.StartedMs)
	r.phase = phasePersisting
	r.configToken = r.persistState()
}

// onFirstStep runs at the first step, when the clock is first known. The replica no longer knows
// which leases it granted before the restart, but all of them expire within L from now.
func (r *Replica) onFirstStep(now chain.Now) {
	if r.state.hasConfig() {
		r.grants = append(r.grants, grant{
			restart: true, unfinished: r.state.WaitedOut != r.state.Config.Epoch,
			cfg: r.state.Config, until: now.Mono.Add(r.cfg.Lease),
		})
	}
}

// onConfigDurable runs once the configuration is on disk.
func (r *Replica) onConfigDurable() {
	r.configToken = 0
	if !r.state.Config.Member(r.cfg.Self) {
		r.phase = phaseIdle
		return
	}
	r.waitUntil = r.grants.waitFor(&r.state.Config, r.cfg.Self, r.now.Mono)
	if r.waitUntil > r.now.Mono {
		r.phase = phaseWaiting
		return
	}
	r.endWait()
}

// endWait records that the wait for this epoch is over, and activates the replica. It need not wait
// for the record to be on disk: if the record is lost, a restart waits again.
func (r *Replica) endWait() {
	if r.state.WaitedOut != r.state.Config.Epoch {
		r.state.WaitedOut = r.state.Config.Epoch
		r.persistState()
	}
	r.activate()
}

// activate starts to act in the configuration's epoch.
func (r *Replica) activate() {
	r.phase = phaseActive
	if r.state.isServing() && !r.isComplete() {
		r.leave("serving with a snapshot that was never completed on this disk")
		return
	}
	c := &r.state.Config
	self := r.cfg.Self
	held, lease := r.heldHello, r.lease.awaitingLease
	r.heldHello, r.lease.awaitingLease = nil, nil
	r.probe = r.state.Boot << 32
	if !r.state.isHead() {
		r.probe = 0
	}
	if r.state.isTail() {
		r.barrier = r.log.last().Seq
		if !r.state.CommitPath.IsZero() { // the mode was restored from the state record
			r.path.persisted, r.path.target = true, r.log.last().Seq
		}
	}
	if succ := c.Succ(self); !succ.IsZero() {
		r.down = &downLink{to: succ, heard: r.now.Mono}
		r.openStream(r.down)
	} else {
		r.agreed = true
	}
	if r.state.isTail() && len(c.Syncing) > 0 {
		r.join = &downLink{to: c.Syncing[0], joiner: true, heard: r.now.Mono}
		r.openStream(r.join)
	}
	if held != nil {
		r.onHello(c.Pred(self), held)
	}
	r.reportJoining()
	r.askLease()
	if lease != nil {
		r.onLeaseRequest(c.Succ(self), lease)
	}
}

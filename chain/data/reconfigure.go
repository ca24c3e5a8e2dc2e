package data

import "catena/chain"

// configure installs a newer configuration. From now on nothing is done under the old one, and
// nothing under the new one until it is durable.
func (r *Replica) configure(c chain.Config) {
	if c.Chain != r.role.chain || !c.Kind.HasChunks() || c.Validate() != nil || !r.newest().Epoch.Less(c.Epoch) {
		return
	}
	c = c.Clone()
	r.dropEpoch(c)
	r.role.isActive = false
	r.disk.saveState(waitState)
}

// dropEpoch puts the next configuration into the state, and fails everything that belongs to the epoch that ends.
func (r *Replica) dropEpoch(next chain.Config) {
	// Refusals carry the new configuration, so that callers can retry immediately.
	r.disk.state.Config = next
	for _, o := range r.ops.inOrder() {
		r.fail(o, chain.RefusedEpoch, "a new epoch has started", notifyNone)
	}
	r.links.close()
	r.copier.dropAll()
	r.parked = nil
	r.source.forget()
	r.join.endEpoch(&next)
	r.review.endEpoch()
	r.streamer.endEpoch(&next)
}

// activate starts to act in the configuration, which is now durable.
func (r *Replica) activate() {
	r.role.config = r.disk.state.Config
	r.role.isActive = true
	r.streamer.beginEpoch()
	r.links.open()
	if r.role.isJoiner() {
		r.join.askStream()
	} else {
		r.copier.forgetShares() // the review adds what it needs
	}
	if !r.role.isServing() {
		r.review.requireAgain()
		return
	}
	r.review.start(r.join.takeFullScan())
	r.lost.searchSoon() // a new neighbour may have the lost chunks
}

// peerStarted handles the first message from a start of a neighbour.
func (r *Replica) peerStarted(l *link, boot uint64) {
	hasRestarted := r.links.adoptStart(l, boot)
	if hasRestarted {
		r.peerRestarted(l)
	}
	r.review.sourceStarted(l)
}

// peerRestarted fails everything that depended on the neighbour's earlier start. The neighbour has
// lost its open chunks, and frames that it missed are not resent.
func (r *Replica) peerRestarted(l *link) {
	r.source.forgetPeer(l)
	if l == r.links.up {
		for _, o := range r.ops.inOrder() {
			if o.up != 0 {
				r.fail(o, chain.RefusedUnknown, "the predecessor restarted", notifyDown)
			}
		}
		if r.role.isJoiner() {
			r.join.askStream()
		}
		return
	}
	if r.role.isTail() {
		// The peer is a joiner. What it missed goes to the backlog and is sent when it requests a
		// stream.
		r.streamer.disconnect()
		for _, o := range r.ops.inOrder() {
			o.forwarded, o.downOpened, o.inflight = false, false, 0
			r.checkOpened(o)
		}
		return
	}
	for _, o := range r.ops.inOrder() {
		r.fail(o, chain.RefusedUnknown, "the successor restarted", notifyUp)
	}
}

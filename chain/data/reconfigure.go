package data

import "catena/chain"

// configure installs a newer configuration. From now on nothing is done under the old one, and
// nothing under the new one until it is durable.
func (r *Replica) configure(c chain.Config) {
	if c.Chain != r.chain || !c.Kind.HasChunks() || c.Validate() != nil || !r.newest().Epoch.Less(c.Epoch) {
		return
	}
	c = c.Clone()
	r.dropEpoch(c)
	r.active = false
	r.state.Config = c
	r.state.CommitPath = chain.ReplicaID{}
	if !c.IsSyncing(r.self) {
		r.state.Feed, r.state.SyncedTo, r.state.SyncDone, r.state.PassedTo = FeedID{}, chain.ChunkID{}, false, 0
	}
	r.persistState(waitState)
}

// dropEpoch fails everything that belongs to the epoch that ends.
func (r *Replica) dropEpoch(next chain.Config) {
	// Refusals carry the new configuration, so that callers can retry immediately.
	r.state.Config = next
	for _, o := range r.opsInOrder() {
		r.fail(o, chain.RefusedEpoch, "a new epoch has started", notifyNone)
	}
	r.up = nil
	r.dropCopies()
	r.down = nil
	r.parked = nil
	clear(r.configSentAt)
	r.source.forget()
	r.join = join{}
	r.review.phase, r.review.deferredJoin, r.review.done = scanIdle, nil, false
	r.pathDurable, r.inSyncReported = false, false
	if r.feed != nil {
		r.feed.disconnect()
		if next.Tail() != r.self || !next.IsSyncing(r.feed.joiner) {
			r.feed = nil
		}
	}
}

// activate starts to act in the configuration, which is now durable.
func (r *Replica) activate() {
	r.current = r.state.Config
	r.active = true
	r.releasedSent = 0
	// A recovered commit path was durable before this start.
	r.pathDurable = !r.state.CommitPath.IsZero()
	if p := r.current.Pred(r.self); !p.IsZero() {
		r.up = r.newLink(p)
	}
	d := r.current.Succ(r.self)
	if r.isTail() && len(r.current.Syncing) > 0 {
		d = r.current.Syncing[0]
	}
	if !d.IsZero() {
		r.down = r.newLink(d)
	}
	for _, l := range [...]*link{r.up, r.down} {
		if l != nil {
			r.sendHello(l)
		}
	}
	if r.isJoiner() {
		r.askFeed()
	} else {
		clear(r.shares) // the review adds what it needs
	}
	r.startReview()
}

// peerRestarted fails everything that depended on the neighbour's earlier start. The neighbour has
// lost its open chunks, and frames that it missed are not resent.
func (r *Replica) peerRestarted(l *link) {
	r.source.forgetPeer(l)
	if l == r.up {
		r.releasedSent = 0
		for _, o := range r.opsInOrder() {
			if o.up != 0 {
				r.fail(o, chain.RefusedUnknown, "the predecessor restarted", notifyDown)
			}
		}
		if r.isJoiner() {
			r.askFeed()
		}
		return
	}
	if r.isTail() {
		// The peer is a joiner. What it missed goes to the backlog and is sent when it requests a
		// feed.
		if r.feed != nil {
			r.feed.disconnect()
		}
		for _, o := range r.opsInOrder() {
			o.forwarded, o.downOpened, o.inflight = false, false, 0
			r.checkOpened(o)
		}
		return
	}
	for _, o := range r.opsInOrder() {
		r.fail(o, chain.RefusedUnknown, "the successor restarted", notifyUp)
	}
}

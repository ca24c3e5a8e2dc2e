package index

import "catena/chain"

// This file decides which messages take effect.

// deliver filters out messages that are not for this replica, epoch or phase.
func (r *Replica) deliver(env *chain.Envelope) {
	msg, ok := env.Msg.(Message)
	if !ok || env.Chain != r.cfg.Chain || env.To != r.cfg.Self || env.From == r.cfg.Self {
		return
	}
	if n, ok := msg.(*ConfigUpdate); ok {
		r.configure(&n.Config)
		return
	}
	if h, ok := msg.(*Hello); ok && r.state.Config.Epoch.Less(h.Config.Epoch) {
		r.configure(&h.Config)
	}
	epoch := msg.MsgEpoch()
	switch {
	case epoch.Less(r.state.Config.Epoch):
		r.sendConfig(env.From)
	case r.state.Config.Epoch.Less(epoch):
		if !r.epochSent {
			r.epochSent = true
			r.out.send(env.From, &ConfigRequest{Epoch: r.state.Config.Epoch})
		}
	case r.phase != phaseActive:
		r.hold(env.From, msg)
	default:
		r.dispatch(env.From, msg)
	}
}

// sendConfig sends the current configuration to a replica that missed it, but only once it is on
// disk here.
func (r *Replica) sendConfig(to chain.ReplicaID) {
	if r.epochSent || r.phase == phasePersisting {
		return
	}
	r.epochSent = true
	r.out.send(to, &ConfigUpdate{Config: r.state.Config})
}

// hold keeps messages of this epoch whose loss would cost a tick.
func (r *Replica) hold(from chain.ReplicaID, msg Message) {
	switch m := msg.(type) {
	case *Hello:
		r.holdHello(from, m)
	case *LeaseRequest:
		if from == r.state.Config.Succ(r.cfg.Self) {
			r.lease.awaitingLease = m
		}
	}
}

// dispatch handles a message of the current epoch. Each handler checks that the sender is allowed
// to send its message; an ack, for example, may come only from the successor.
func (r *Replica) dispatch(from chain.ReplicaID, msg Message) {
	r.hear(from)
	switch m := msg.(type) {
	case *Hello:
		r.onHello(from, m)
	case *Welcome:
		r.onWelcome(from, m)
	case *Append:
		r.onAppend(from, m)
	case *Ack:
		r.compareClocks(from, m.WallMs)
		r.onAck(from, m)
	case *Reset:
		r.onReset(from, m)
	case *FetchRequest:
		r.onFetchRequest(from, m)
	case *FetchReply:
		r.onFetchReply(from, m)
	case *Resume:
		r.onResume(from, m)
	case *Offer:
		r.onOffer(from, m)
	case *PageRequest:
		r.join.onPageRequest(&r.out, from, m, r.applied, r.now.Mono)
	case *PageReply:
		r.onPageReply(from, m)
	case *LeaseRequest:
		r.compareClocks(from, m.WallMs)
		r.onLeaseRequest(from, m)
	case *LeaseGrant:
		r.onLeaseGrant(from, m)
	case *HandBack:
		r.onHandBack(from, m)
	case *DigestQuery:
		r.onDigestQuery(from, m)
	case *DigestReply:
		r.onDigestReply(from, m)
	}
}

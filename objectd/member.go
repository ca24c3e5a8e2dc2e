package objectd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/wire"
)

// Audits, removals and sweeps ask the members of a data chain what they have. This file has both sides of that request. A
// member on another node answers only in the caller's epoch. Otherwise a node with an old map could ask former members,
// and delete a copy that the current members lack.

var errMemberDown = errors.New("a member of the chain is not running")

// AskMember answers a request from another node. Its errors are of type *chain.Refusal.
func (n *Node) AskMember(ctx context.Context, c chain.ChainID, id chain.ReplicaID, q wire.MemberRequest) (wire.MemberReply, error) {
	if q.Check != nil {
		checked, err := n.checkCopy(ctx, address{c, id}, *q.Check)
		return wire.MemberReply{Checked: checked}, err
	}
	r := n.replicas.runningMember(c, id)
	if r == nil {
		return wire.MemberReply{}, n.noReplica(c)
	}
	if cfg := r.config(); cfg.Epoch != q.Epoch || cfg.Position(id) < 0 {
		return wire.MemberReply{}, r.refusal(chain.RefusedEpoch, "")
	}
	return r.answer(ctx, q)
}

func (r *dataReplica) answer(ctx context.Context, q wire.MemberRequest) (reply wire.MemberReply, err error) {
	if q.Review {
		if reply.Review, err = r.review(ctx, q.Epoch); err != nil {
			return reply, err
		}
	}
	if reply.Copies, err = r.copyStates(ctx, q.Chunks); err != nil {
		return reply, err
	}
	if q.Digests {
		if reply.Digests, err = await(ctx, &r.actor, r.digests); err != nil {
			return reply, err
		}
	}
	r.prepareRemoval(ctx, q.Removing)
	if q.Restore {
		r.restoreAbsent(q.Chunks, reply.Copies)
	}
	return reply, r.markLostIfAbsent(ctx, q.MarkLost)
}

func (r *dataReplica) review(ctx context.Context, e chain.Epoch) (wire.Review, error) {
	s, ok := r.status(ctx)
	if !ok {
		return wire.Review{}, r.refusal(chain.RefusedFailed, "replica stopped or did not respond")
	}
	info, reported := r.node.replicaInfo(&r.actor)
	a := r.node.audits.auditorOf(r.addr.chain)
	out := wire.Review{
		Done:        s.IsReviewedIn(e),
		Stalled:     r.reviewing.Load() && r.disk.st.LastFree() <= 0,
		Complete:    reported && info.Epoch == e && !info.LacksChunks,
		AuditFailed: a != nil && a.lacksChunks.Load(),
	}
	// Chunks beyond the limit count as absent, which keeps the copies that rows refer to.
	for _, h := range s.Lost[:min(len(s.Lost), wire.MaxLost)] {
		out.Lost = append(out.Lost, h.ID)
	}
	return out, nil
}

func (r *dataReplica) copyStates(ctx context.Context, ids []chain.ChunkID) ([]wire.CopyState, error) {
	if len(ids) == 0 {
		return nil, nil
	}
	ids = slices.Clone(ids) // await may return before the query ends
	return await(ctx, &r.actor, func() ([]wire.CopyState, error) {
		if err := r.enterStore(); err != nil {
			return nil, err
		}
		defer r.disk.leave()
		states := make([]wire.CopyState, len(ids))
		for i, id := range ids {
			switch has, err := r.disk.st.HasChunk(r.key, id); {
			case err != nil:
				return nil, r.refusal(chain.RefusedFailed, err.Error())
			case !has:
				states[i] = wire.CopyAbsent
			case r.disk.st.IsDamaged(r.key, id):
				states[i] = wire.CopyDamaged
			default:
				states[i] = wire.CopyPresent
			}
		}
		return states, nil
	})
}

func (r *dataReplica) digests() (*data.Digests, error) {
	if err := r.enterStore(); err != nil {
		return nil, err
	}
	defer r.disk.leave()
	d, err := r.disk.st.Digests(r.key)
	return d, r.asRefusal(err)
}

func (r *dataReplica) prepareRemoval(ctx context.Context, ids []chain.ChunkID) {
	if len(ids) == 0 {
		return
	}
	ids = slices.Clone(ids) // await may return before the query ends
	_, _ = await(ctx, &r.actor, func() (none struct{}, err error) {
		if err = r.enterStore(); err == nil {
			r.disk.st.PrepareRemoval(r.key, ids)
			r.disk.leave()
		}
		return none, err
	}) // the removal meets the same errors
}

// PrepareRemoval makes the members of a chain read the rows of chunks that are about to be removed. On a large hard disk, that can take a
// seek for each, and during the removal itself all other writes would wait for these. Errors are left to the removal.
func (n *Node) PrepareRemoval(ctx context.Context, on chain.ChainID, ids []chain.ChunkID) {
	m, c := n.Map(), n.chainConfig(on)
	q := wire.MemberRequest{Epoch: c.Epoch, Removing: ids}
	var members sync.WaitGroup
	for _, id := range c.Serving {
		if r := n.replicas.runningMember(on, id); r != nil {
			members.Go(func() { r.prepareRemoval(ctx, ids) })
		} else if !n.members.isDown(m, on, id) {
			members.Go(func() { _, _ = n.members.askMember(m, on, id, q) })
		}
	}
	members.Wait()
}

// memberClient asks the members of chains, on this node or on others.
type memberClient struct {
	*nodeView
	replicas *replicaSet
	local    interface {
		MemberAsker
		OrderAsker
		ListChunks(context.Context, chain.ChainID, chain.ReplicaID, chain.ChunkID, int) ([]data.Header, bool, error)
	}
}

// askMembers sends a request to each Serving replica of a data chain, and returns all replies or an error. The error wraps
// errNoAnswer if the masters may still count on the member that has not answered.
func (mc *memberClient) askMembers(c *chain.Config, q wire.MemberRequest) ([]wire.MemberReply, error) {
	m := mc.Map()
	if len(c.Serving) == 0 || slices.ContainsFunc(c.Serving, func(id chain.ReplicaID) bool { return mc.isDown(m, c.Chain, id) }) {
		return nil, errMemberDown
	}
	q.Epoch = c.Epoch
	replies := make([]wire.MemberReply, len(c.Serving))
	for i, id := range c.Serving {
		var err error
		if replies[i], err = mc.askMember(m, c.Chain, id, q); err != nil {
			return nil, &memberError{id, err}
		}
	}
	return replies, nil
}

// memberError is the error of a request to a member.
type memberError struct {
	member chain.ReplicaID
	err    error
}

func (e *memberError) Error() string { return fmt.Sprintf("ask replica %s: %v", e.member, e.err) }
func (e *memberError) Unwrap() error { return e.err }

// isDown reports whether a member is known not to run. The masters then know it too.
func (mc *memberClient) isDown(m *chain.Map, c chain.ChainID, id chain.ReplicaID) bool {
	if !mc.isRemote(m, id.Store) {
		return mc.replicas.runningMember(c, id) == nil
	}
	return !m.IsLive(id.Store)
}

func (mc *memberClient) askMember(m *chain.Map, c chain.ChainID, id chain.ReplicaID, q wire.MemberRequest) (wire.MemberReply, error) {
	if mc.isRemote(m, id.Store) {
		return callPeer(mc.background, mc.nodeView, peerTimeout, func(ctx context.Context, p Peers) (wire.MemberReply, error) {
			reply, err := p.AskMember(ctx, c, id, q)
			if err == nil && (len(reply.Copies) != len(q.Chunks) || slices.ContainsFunc(reply.Copies, isUnknownState)) {
				err = fmt.Errorf("replica %s of chain %d: no known state for some of %d chunks", id, c, len(q.Chunks))
			}
			return reply, err
		})
	}
	r := mc.replicas.runningMember(c, id)
	if r == nil {
		return wire.MemberReply{}, errMemberDown
	}
	return r.answer(context.Background(), q)
}

func isUnknownState(s wire.CopyState) bool { return s < wire.CopyPresent || s > wire.CopyAbsent }

// reviewOf returns the combined review of the members of a data chain.
func (mc *memberClient) reviewOf(c *chain.Config) (wire.Review, error) {
	replies, err := mc.askMembers(c, wire.MemberRequest{Review: true})
	if err != nil {
		return wire.Review{}, err
	}
	all := wire.Review{Done: true, Complete: true}
	for _, reply := range replies {
		r := reply.Review
		all.Done, all.Complete = all.Done && r.Done, all.Complete && r.Complete
		all.Stalled, all.AuditFailed = all.Stalled || r.Stalled, all.AuditFailed || r.AuditFailed
		all.Lost = append(all.Lost, r.Lost...)
	}
	return all, nil
}

// worstCopies sends a request to the members of a chain in the newest map. It returns the worst state of each of q.Chunks.
func (mc *memberClient) worstCopies(on chain.ChainID, q wire.MemberRequest) ([]wire.CopyState, error) {
	c := mc.chainConfig(on)
	replies, err := mc.askMembers(&c, q)
	if err != nil {
		return nil, err
	}
	worst := make([]wire.CopyState, len(q.Chunks))
	for _, reply := range replies {
		for i, state := range reply.Copies {
			worst[i] = max(worst[i], state)
		}
	}
	return worst, nil
}

// digestsOf returns the digests of a member, or of any replica on this node. After an error they are unknown, and the caller lists the chunks.
func (mc *memberClient) digestsOf(c *chain.Config, id chain.ReplicaID) *data.Digests {
	if r, isLocal := mc.replicas.lookup(address{c.Chain, id}).(*dataReplica); isLocal {
		d, _ := await(context.Background(), &r.actor, r.digests)
		return d
	}
	reply, _ := mc.askMember(mc.Map(), c.Chain, id, wire.MemberRequest{Epoch: c.Epoch, Digests: true})
	return reply.Digests
}

// listChunksOf is ListChunks for a replica on any node.
func (mc *memberClient) listChunksOf(c chain.ChainID, r chain.ReplicaID, after chain.ChunkID, max int) ([]data.Header, bool, error) {
	if !mc.isRemote(mc.Map(), r.Store) {
		return mc.local.ListChunks(context.Background(), c, r, after, max)
	}
	page, err := callPeer(mc.background, mc.nodeView, peerTimeout, func(ctx context.Context, p Peers) (page chunkPage, err error) {
		page.headers, page.more, err = p.ListChunks(ctx, c, r, after, max)
		if err == nil && page.more && len(page.headers) == 0 {
			err = errors.New("empty page before the end of the list")
		}
		return page, err
	})
	return page.headers, page.more, err
}

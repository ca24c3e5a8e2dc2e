package objectd

import (
	"context"
	"errors"
	"sync"

	"catena/chain"
	"catena/chain/data"
	"catena/chain/wire"
	"catena/objectd/store"
)

// MemberAsker sends requests to the members of chains. Node implements it for its own, and remote.Router for all.
type MemberAsker interface {
	AskMember(ctx context.Context, c chain.ChainID, r chain.ReplicaID, q wire.MemberRequest) (wire.MemberReply, error)
}

// CheckedCopy is the state of a member's copy, or the error that has prevented the check.
type CheckedCopy struct {
	wire.CheckedCopy
	Store chain.StoreID
	Err   error
}

var (
	errCheckUnsupported = errors.New("its node runs a release that cannot check copies")
	errNoIntactCopy     = errors.New("no member has an intact copy")
)

// CheckCopies checks the copies of a chunk or a row on all Serving replicas of a chain, in parallel.
func CheckCopies(ctx context.Context, members MemberAsker, c *chain.Config, q wire.CopyCheck) []CheckedCopy {
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	copies := make([]CheckedCopy, len(c.Serving))
	var calls sync.WaitGroup
	for i, id := range c.Serving {
		calls.Go(func() {
			reply, err := members.AskMember(ctx, c.Chain, id, wire.MemberRequest{Epoch: c.Epoch, Check: &q})
			if err == nil && isUnknownState(reply.Checked.State) {
				err = errCheckUnsupported
			}
			copies[i] = CheckedCopy{reply.Checked, id.Store, err}
		})
	}
	calls.Wait()
	return copies
}

// AskMember implements MemberAsker.
func (mc *memberClient) AskMember(ctx context.Context, c chain.ChainID, id chain.ReplicaID, q wire.MemberRequest) (wire.MemberReply, error) {
	if p := mc.peers.Load(); p != nil && !mc.IsLocal(id.Store) {
		return (*p).AskMember(ctx, c, id, q)
	}
	return mc.local.AskMember(ctx, c, id, q)
}

// bestCopy returns the best state of a copy among the members of a chain. known is false if a member that did not answer
// may have a better one, or if a silent position of its group may help to decode it.
func (mc *memberClient) bestCopy(chainID chain.ChainID, q wire.CopyCheck) (best wire.CopyState, known bool) {
	cfg := mc.chainConfig(chainID)
	best, known = wire.CopyAbsent, len(cfg.Serving) > 0 && mc.checkSiblings(&cfg, q)
	for _, c := range CheckCopies(mc.background, mc, &cfg, q) {
		if c.Err != nil {
			known = false
		} else {
			best = min(best, c.State)
		}
	}
	return best, known || best == wire.CopyPresent
}

// mustVerifySources reports whether a clone has to read its source. An absent member cannot heal a clone that it never
// received, and any chunk may share its bytes with one that was found damaged.
func (r *dataReplica) mustVerifySources() bool {
	cfg := r.config()
	return len(cfg.Serving) < int(cfg.Factor) || r.disk.st.HadDamagedChunk(r.key)
}

// acceptsWrites reports whether the replica is the head of a writable chain in an epoch.
func (r *dataReplica) acceptsWrites(epoch chain.Epoch) bool {
	cfg := r.config()
	return cfg.Epoch == epoch && cfg.Writable() && cfg.Head() == r.addr.replica
}

// verifySource returns a refusal if the source of a clone has no intact copy. It reads other copies only if the local one is damaged.
func (r *dataReplica) verifySource(ctx context.Context, id chain.ChunkID) error {
	local, err := r.node.checkCopy(ctx, r.addr, wire.CopyCheck{Chunk: id, Verify: true})
	if err == nil && local.State == wire.CopyDamaged {
		_, err = await(ctx, &r.actor, func() (any, error) { return nil, r.checkOtherCopies(id) })
	}
	return err
}

// checkOtherCopies returns a refusal unless another member has an intact copy of a chunk that is damaged here. If only
// scattered blocks are intact, the repair must come first: they may be on former members, which would not get the clone.
func (r *dataReplica) checkOtherCopies(id chain.ChunkID) error {
	best, known := r.node.members.bestCopy(r.addr.chain, wire.CopyCheck{Chunk: id, Verify: true})
	if best == wire.CopyPresent {
		return nil
	}
	if err := r.enterStore(); err != nil {
		return err
	}
	info, _ := r.disk.st.Chunk(r.key, id) // the checksums of a damaged clone may be unknown
	r.disk.leave()
	if !known || info.Header.ID != id {
		return r.refusal(chain.RefusedNotReady, "cannot check all copies of a damaged chunk")
	}
	if !r.node.finder.lacksBlock(r.addr.chain, &suspect{chunk: info.Chunk}) {
		r.box.Post(data.Repair{Chunks: []chain.ChunkID{id}})
		return r.refusal(chain.RefusedBusy, "the source of the clone is being repaired")
	}
	refusal := r.refusal(chain.RefusedFailed, errNoIntactCopy.Error())
	refusal.Damaged = true
	return refusal
}

// checkCopy checks the copy of a local replica. The periodic repairs handle the damage that it finds.
func (n *Node) checkCopy(ctx context.Context, at address, q wire.CopyCheck) (wire.CheckedCopy, error) {
	r := n.replicas.lookup(at)
	if r == nil || r.base().ended.Load() {
		return wire.CheckedCopy{}, n.noReplica(at.chain)
	}
	a := r.base()
	return await(ctx, a, func() (wire.CheckedCopy, error) {
		// The caller may hold the lock of this disk. Waiting for it could deadlock with close.
		if !a.disk.tryEnter() {
			return wire.CheckedCopy{}, a.refusal(chain.RefusedFailed, "store closed")
		}
		defer a.disk.leave()
		return a.checkCopy(q)
	})
}

func (a *actor) checkCopy(q wire.CopyCheck) (_ wire.CheckedCopy, err error) {
	var info store.CopyInfo
	if len(q.Row) > 0 {
		info, err = a.disk.st.CheckRow(a.key, q.Row, q.Verify)
		if q.Verify && errors.Is(err, store.ErrDamaged) {
			a.newDamage.Store(true) // a repair in place is safer than a report, which replaces the replica
		}
	} else {
		info, err = a.disk.st.CheckChunk(a.key, q.Chunk, q.Verify)
	}
	switch {
	case a.disk.hasFailed():
		return wire.CheckedCopy{}, a.refusal(chain.RefusedFailed, "store failed")
	case errors.Is(err, store.ErrGone):
		return wire.CheckedCopy{State: wire.CopyAbsent}, nil
	case errors.Is(err, store.ErrDamaged):
		return wire.CheckedCopy{State: wire.CopyDamaged}, nil
	case err != nil:
		return wire.CheckedCopy{}, a.refusal(chain.RefusedFailed, err.Error())
	case info.Verified:
		return wire.CheckedCopy{State: wire.CopyPresent, VerifiedMs: a.node.cfg.Clock.Now().WallMs}, nil
	}
	return wire.CheckedCopy{State: wire.CopyPresent, VerifiedMs: a.disk.scrubbedMs(info.Origin)}, nil
}

// scrubbedMs returns the start of the last complete scrub if the record with the given number existed then, and otherwise 0.
func (d *disk) scrubbedMs(record uint64) int64 {
	if s := d.scrubber.Load(); s != nil {
		if at, ok := s.VerifiedAt(record); ok {
			return at.UnixMilli()
		}
	}
	return 0
}

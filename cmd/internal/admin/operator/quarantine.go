package operator

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"catena/chain"
	"catena/cmd/internal/admin/listener"
	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/manage/adminapi"
	"catena/objectd"
	"catena/objectd/store"
)

func init() {
	bind(adminapi.OpQuarantine, func(o *Operator, ctx context.Context, in adminapi.QuarantineRequest) (adminapi.Quarantine, error) {
		return ListCopies(ctx, o, in)
	})
	bind(adminapi.OpDrop, func(o *Operator, ctx context.Context, in adminapi.DropRequest) (adminapi.DropResponse, error) {
		return DropCopies(ctx, o, in)
	})
}

// Quarantined has copies in quarantine.
type Quarantined interface {
	// Quarantine counts the selected copies and lists the first max.
	Quarantine(ctx context.Context, s adminapi.Selection, max int) (adminapi.Quarantine, error)
	// DropQuarantined deletes the selected copies. It returns nil even if ctx ends first; Quarantine then still counts the rest.
	// It keeps copies that objects need, and unless acceptLoss is set, those for which that is unknown. It then returns a refusal.
	DropQuarantined(ctx context.Context, s adminapi.Selection, acceptLoss bool) error
}

// ListCopies handles adminapi.OpQuarantine.
func ListCopies(ctx context.Context, q Quarantined, in adminapi.QuarantineRequest) (adminapi.Quarantine, error) {
	s, err := in.Parse()
	if err != nil {
		return adminapi.Quarantine{}, err
	}
	return q.Quarantine(ctx, s, cmp.Or(in.Max, 100))
}

// DropCopies handles adminapi.OpDrop.
func DropCopies(ctx context.Context, q Quarantined, in adminapi.DropRequest) (out adminapi.DropResponse, err error) {
	s, err := in.Parse()
	if err != nil {
		return out, err
	}
	before, err := q.Quarantine(ctx, s, 0)
	if err != nil {
		return out, err
	}
	out = adminapi.DropResponse{Copies: before.Copies, Bytes: before.Bytes, BelowFactor: before.BelowFactor}
	switch {
	case in.DryRun || before.Copies == 0:
		return out, nil
	case len(before.BelowFactor) > 0 && !in.AcceptDataLoss:
		return out, &adminapi.Refusal{Reason: fmt.Sprintf("chain %d lacks a member, so a copy in quarantine may be the last one of a chunk (chains that lack a member: %d). "+
			"Wait until they have all members, or confirm with --i-accept-data-loss", before.BelowFactor[0], len(before.BelowFactor))}
	}
	listener.CallOf(ctx).Warn("dropping quarantined copies", "copies", before.Copies, "bytes", before.Bytes, "chains_not_full", len(before.BelowFactor))
	if err := q.DropQuarantined(ctx, s, in.AcceptDataLoss); err != nil {
		return out, err
	}
	after, err := q.Quarantine(ctx, s, 0)
	if err != nil {
		return out, err
	}
	out.Copies, out.Bytes, out.Left = max(before.Copies-after.Copies, 0), max(before.Bytes-after.Bytes, 0), after.Copies
	return out, nil
}

var errNoStores = &adminapi.Refusal{Reason: "this node has no stores: ask the node that has the store"}

// matches reports whether a selection includes a copy.
func matches(s adminapi.Selection, id chain.StoreID, q *store.QuarantinedChunk) bool {
	return (s.Store.IsZero() || s.Store == id) && (s.Chain == 0 || s.Chain == q.Key.Chain) &&
		(s.Chunk == chain.ChunkID{} || s.Chunk == q.Header.ID)
}

// Quarantine implements Quarantined.
func (o *Operator) Quarantine(_ context.Context, s adminapi.Selection, max int) (adminapi.Quarantine, error) {
	srv := o.server.Load()
	if srv == nil {
		return adminapi.Quarantine{}, adminapi.ErrUnavailable
	}
	out := adminapi.Quarantine{BelowFactor: []chain.ChainID{}, Listed: []adminapi.QuarantinedCopy{}}
	if srv.Node == nil {
		return out, errNoStores
	}
	seen := map[chain.ChainID]bool{} // by chain, whether it is fully replicated
	err := srv.Node.EachQuarantined(func(id chain.StoreID, q store.QuarantinedChunk) bool {
		if !matches(s, id, &q) {
			return true
		}
		replicated, ok := seen[q.Key.Chain]
		if !ok {
			replicated = srv.FullyReplicated(q.Key.Chain)
			seen[q.Key.Chain] = replicated
			if !replicated {
				out.BelowFactor = append(out.BelowFactor, q.Key.Chain)
			}
		}
		out.Copies++
		out.Bytes += int64(q.Header.Size)
		if len(out.Listed) < max {
			out.Listed = append(out.Listed, adminapi.QuarantinedCopy{
				Store: id.String(), Chain: q.Key.Chain, Chunk: q.Header.ID.String(), Bytes: int64(q.Header.Size), Why: q.Why,
				Since: status.ToSecond(q.Since), DropAfter: status.ToSecond(q.Since.Add(srv.Config.QuarantineGrace)), ChainFull: replicated,
			})
		}
		return true
	})
	slices.Sort(out.BelowFactor)
	return out, err
}

// dropBatch is how many copies DropQuarantined looks up and drops at a time.
const dropBatch = 256

// DropQuarantined implements Quarantined.
func (o *Operator) DropQuarantined(ctx context.Context, s adminapi.Selection, acceptLoss bool) error {
	srv := o.server.Load()
	if srv == nil {
		return adminapi.ErrUnavailable
	}
	if srv.Node == nil {
		return errNoStores
	}
	kept := map[copyID]bool{}
	for {
		batch, err := nextToDrop(srv.Node, s, kept)
		if err != nil {
			return err
		}
		if len(batch) == 0 {
			return refuseKept(len(kept))
		}
		for id, copies := range batch {
			if ctx.Err() != nil {
				return nil // the response contains the number of copies left
			}
			needed, err := srv.Node.DropQuarantined(id, copies, acceptLoss)
			if err != nil {
				return err
			}
			for _, q := range needed {
				kept[copyID{id, q.No}] = true
			}
		}
	}
}

// copyID identifies a copy in quarantine.
type copyID struct {
	store chain.StoreID
	no    uint64
}

// nextToDrop returns up to dropBatch of the selected copies that were not kept.
func nextToDrop(node *objectd.Node, s adminapi.Selection, kept map[copyID]bool) (map[chain.StoreID][]store.QuarantinedChunk, error) {
	batch, n := map[chain.StoreID][]store.QuarantinedChunk{}, 0
	err := node.EachQuarantined(func(id chain.StoreID, q store.QuarantinedChunk) bool {
		if matches(s, id, &q) && !kept[copyID{id, q.No}] {
			batch[id] = append(batch[id], q)
			n++
		}
		return n < dropBatch
	})
	return batch, err
}

// refuseKept returns an error if copies were kept.
func refuseKept(n int) error {
	if n == 0 {
		return nil
	}
	return &adminapi.Refusal{Reason: fmt.Sprintf("kept %d copies that objects may need, and dropped any others: "+
		"repeat this when `catena status --verbose` shows no chain that is down or below its factor", n)}
}

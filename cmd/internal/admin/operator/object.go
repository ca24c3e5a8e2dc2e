package operator

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"catena/chain"
	"catena/chain/wire"
	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/node/network"
	"catena/s3api/cluster"
	"catena/s3api/objects"
)

func init() { bind(adminapi.OpObject, (*Operator).Object) }

// A page of an object ends after objectPagePieces pieces or objectPageTime.
const (
	objectPagePieces = 256
	objectPageTime   = 5 * time.Second
)

// A status searches for damaged versions for up to versionSearchTime, among the newest versionSearchLimit of each key.
const (
	versionSearchTime  = time.Second
	versionSearchLimit = 1000
)

// Object handles adminapi.OpObject.
func (o *Operator) Object(ctx context.Context, in adminapi.ObjectRequest) (adminapi.Object, error) {
	srv := o.server.Load()
	switch {
	case srv == nil || srv.Map() == nil:
		return adminapi.Object{}, adminapi.ErrUnavailable
	case !srv.has(chain.RoleGateway):
		return adminapi.Object{}, &adminapi.Refusal{Reason: noGateway}
	}
	loc, err := srv.Backend.Locate(ctx, in.Bucket, in.Key, in.VersionID, in.Offset, objectPagePieces)
	switch objects.KindOf(err) {
	case objects.KindNoSuchKey, objects.KindNoSuchVersion, objects.KindDeleteMarker, objects.KindDamaged:
		err = &adminapi.Refusal{Reason: err.Error()}
	}
	if err != nil {
		return adminapi.Object{}, bucketError(err)
	}
	return srv.checkLocation(ctx, &loc, in), nil
}

// checkLocation checks the copies of as many pieces as fit in a page.
func (srv *Server) checkLocation(ctx context.Context, loc *cluster.Location, in adminapi.ObjectRequest) adminapi.Object {
	out := adminapi.Object{VersionID: loc.Object.VersionID, Revision: loc.Object.Rev, Size: loc.Object.Size}
	index, began := srv.Map().Find(loc.Owner).Chain, time.Now()
	if in.Offset == 0 {
		out.Pieces = append(out.Pieces, srv.checkPiece(ctx, adminapi.Piece{Kind: "row", Chain: index}, wire.CopyCheck{Row: loc.Row}))
	}
	for _, p := range loc.Places {
		piece := adminapi.Piece{Kind: "body", Chain: index, Offset: p.Offset, Size: p.Size}
		if p.Row == nil {
			piece.Kind, piece.Chain, piece.Chunk, piece.Code = "chunk", p.Extent.Chain, p.Extent.Chunk.String(), p.Extent.Code
		}
		out.Pieces = append(out.Pieces, srv.checkPiece(ctx, piece, wire.CopyCheck{Chunk: p.Extent.Chunk, Row: p.Row, Verify: in.Verify}))
		if out.Next = p.Offset + p.Size; time.Since(began) > objectPageTime {
			break
		}
	}
	if out.Next == out.Size {
		out.Next = 0
	}
	return out
}

var copyStateNames = map[wire.CopyState]string{
	wire.CopyPresent: adminapi.CopyPresent, wire.CopyDamaged: adminapi.CopyDamaged, wire.CopyAbsent: adminapi.CopyMissing,
}

// checkPiece returns a piece with its copies, or with its shards.
func (srv *Server) checkPiece(ctx context.Context, p adminapi.Piece, q wire.CopyCheck) adminapi.Piece {
	m := srv.Map()
	if p.Code.IsZero() {
		p.Factor, p.Copies = int(m.Chains[p.Chain].Factor), srv.checkMembers(ctx, m, p.Chain, q)
		return p
	}
	shards := make([][]adminapi.PieceCopy, p.Code.Width())
	var calls sync.WaitGroup
	for number := range shards {
		calls.Go(func() {
			position := p.Chain + chain.ChainID(number)
			shards[number] = asShards(m, position, srv.checkMembers(ctx, m, position, q))
		})
	}
	calls.Wait()
	p.Factor, p.Copies = len(shards), slices.Concat(shards...)
	return p
}

// checkMembers returns the copies on the serving members of a chain, in their order.
func (srv *Server) checkMembers(ctx context.Context, m *chain.Map, id chain.ChainID, q wire.CopyCheck) []adminapi.PieceCopy {
	copies := []adminapi.PieceCopy{}
	for _, c := range srv.CheckCopies(ctx, new(m.Chains[id]), q) {
		out := adminapi.PieceCopy{
			Store: c.Store.String(), Host: network.HostName(srv.Config), State: cmp.Or(copyStateNames[c.State], adminapi.CopyUnknown), Error: phrase.FirstLine(c.Err),
		}
		if n := m.Node(m.NodeOf(c.Store)); n != nil {
			out.Host = n.Host
		}
		if c.VerifiedMs != 0 {
			out.Verified = time.UnixMilli(c.VerifiedMs).UTC()
		}
		copies = append(copies, out)
	}
	return copies
}

// asShards adds the number of a position to the copies of its members, and explains those that are missing. An absent store stays
// a member of its position, but its shard is as missing as the copy of one that has left a data chain.
func asShards(m *chain.Map, position chain.ChainID, copies []adminapi.PieceCopy) []adminapi.PieceCopy {
	cfg := m.Chains[position]
	for i := range copies {
		c := &copies[i]
		switch c.Shard = new(int(cfg.Shard.Number)); {
		case c.State == adminapi.CopyUnknown && !m.IsLive(cfg.Serving[i].Store):
			c.State, c.Error = adminapi.CopyMissing, "its store is absent"
		case c.State == adminapi.CopyMissing && m.Pending[position]:
			c.Error = "its position is being rebuilt"
		}
	}
	return copies
}

// damagedObjects returns the damaged objects of all nodes, in order.
func (o *Operator) damagedObjects(ctx context.Context, views *status.ClusterView) (out []adminapi.DamagedObject) {
	if !views.HasDamagedObjects() {
		return nil
	}
	names := o.bucketNames(ctx)
	for _, v := range views.Nodes {
		for _, d := range v.DamagedObjects {
			out = append(out, adminapi.DamagedObject{Bucket: names[d.Bucket], BucketID: d.Bucket.String(), Key: d.Key})
		}
	}
	slices.SortFunc(out, func(a, b adminapi.DamagedObject) int {
		return cmp.Or(cmp.Compare(a.BucketID, b.BucketID), cmp.Compare(a.Key, b.Key))
	})
	out = slices.CompactFunc(out, func(a, b adminapi.DamagedObject) bool { return a.BucketID == b.BucketID && a.Key == b.Key })
	out = out[:min(len(out), adminapi.MaxDamagedObjects)]
	o.addDamagedVersions(ctx, out)
	return out
}

// addDamagedVersions sets VersionIDs, Resolved and Unchecked. Stores know only the key of damaged data, so it checks the copies of each version.
func (o *Operator) addDamagedVersions(ctx context.Context, damaged []adminapi.DamagedObject) {
	ctx, cancel := context.WithTimeout(ctx, versionSearchTime)
	defer cancel()
	for i := range damaged {
		d := &damaged[i]
		d.Unchecked = true
		if d.Bucket != "" && o.server.Load().has(chain.RoleGateway) && ctx.Err() == nil {
			var err error
			d.VersionIDs, d.Resolved, err = o.checkVersions(ctx, d.Bucket, d.Key)
			d.Unchecked = err != nil
		}
	}
}

// checkVersions returns the damaged versions of a key. isResolved is set if all versions are known to have their data, and no
// unfinished upload may need the damaged data.
func (o *Operator) checkVersions(ctx context.Context, bucket, key string) (damaged []string, isResolved bool, err error) {
	backend := o.server.Load().Backend
	// Uploads are listed first, so that one that completes meanwhile is not missed.
	uploads, err := backend.ListUploads(ctx, objects.ListUploads{Bucket: bucket, Prefix: key, Max: 1})
	isResolved = err == nil && (len(uploads.Uploads) == 0 && !uploads.Truncated || len(uploads.Uploads) > 0 && uploads.Uploads[0].Key != key)
	page, err := backend.ListVersions(ctx, objects.ListVersions{Bucket: bucket, Prefix: key, Max: versionSearchLimit})
	if err != nil {
		return nil, false, err
	}
	for _, v := range page.Versions {
		if v.Key != key || v.IsMarker {
			continue
		}
		state := o.versionState(ctx, adminapi.ObjectRequest{Bucket: bucket, Key: key, VersionID: v.VersionID})
		if state == adminapi.CopyDamaged {
			damaged = append(damaged, v.VersionID)
		}
		isResolved = isResolved && state == adminapi.CopyPresent
	}
	return damaged, isResolved && page.NextKey != key, nil
}

// versionState returns the worst pieceState of a version.
func (o *Operator) versionState(ctx context.Context, in adminapi.ObjectRequest) string {
	for worst := adminapi.CopyPresent; ctx.Err() == nil; {
		page, err := o.Object(ctx, in)
		if err != nil {
			break
		}
		for _, p := range page.Pieces {
			if state := pieceState(p); state != adminapi.CopyPresent && worst != adminapi.CopyDamaged {
				worst = state
			}
		}
		if worst == adminapi.CopyDamaged || page.Next == 0 {
			return worst
		}
		in.Offset = page.Next
	}
	return adminapi.CopyUnknown
}

// pieceState returns CopyPresent if a copy or K shards are present, CopyDamaged if too many are damaged or missing for that, and
// otherwise CopyUnknown.
func pieceState(p adminapi.Piece) string {
	hasEnough := func(states ...string) bool {
		shards := map[int]bool{} // a position has two members during a move
		for _, c := range p.Copies {
			if slices.Contains(states, c.State) {
				shards[*cmp.Or(c.Shard, new(0))] = true
			}
		}
		return len(shards) >= max(int(p.Code.K), 1)
	}
	switch {
	case hasEnough(adminapi.CopyPresent):
		return adminapi.CopyPresent
	case hasEnough(adminapi.CopyPresent, adminapi.CopyUnknown) || len(p.Copies) == 0:
		return adminapi.CopyUnknown
	}
	return adminapi.CopyDamaged
}

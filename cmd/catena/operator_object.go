package main

import (
	"cmp"
	"context"
	"slices"
	"time"

	"catena/chain"
	"catena/chain/wire"
	"catena/cmd/internal/admin"
	"catena/cmd/internal/network"
	"catena/s3api/cluster"
	"catena/s3api/objects"
)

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

// Object implements admin.Cluster.
func (o *operator) Object(ctx context.Context, in admin.ObjectRequest) (admin.Object, error) {
	srv := o.server.Load()
	switch {
	case srv == nil || srv.Map() == nil:
		return admin.Object{}, admin.ErrUnavailable
	case !srv.has(chain.RoleGateway):
		return admin.Object{}, &admin.Refusal{Reason: noGateway}
	}
	loc, err := srv.Backend.Locate(ctx, in.Bucket, in.Key, in.VersionID, in.Offset, objectPagePieces)
	switch objects.KindOf(err) {
	case objects.KindNoSuchKey, objects.KindNoSuchVersion, objects.KindDeleteMarker, objects.KindDamaged:
		err = &admin.Refusal{Reason: err.Error()}
	}
	if err != nil {
		return admin.Object{}, bucketError(err)
	}
	return srv.checkLocation(ctx, &loc, in), nil
}

// checkLocation checks the copies of as many pieces as fit in a page.
func (srv *server) checkLocation(ctx context.Context, loc *cluster.Location, in admin.ObjectRequest) admin.Object {
	out := admin.Object{VersionID: loc.Object.VersionID, Revision: loc.Object.Rev, Size: loc.Object.Size}
	index, began := srv.Map().Find(loc.Owner).Chain, time.Now()
	if in.Offset == 0 {
		out.Pieces = append(out.Pieces, srv.checkPiece(ctx, admin.Piece{Kind: "row", Chain: index}, wire.CopyCheck{Row: loc.Row}))
	}
	for _, p := range loc.Places {
		piece := admin.Piece{Kind: "body", Chain: index, Offset: p.Offset, Size: p.Size}
		if p.Row == nil {
			piece.Kind, piece.Chain, piece.Chunk = "chunk", p.Extent.Chain, p.Extent.Chunk.String()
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
	wire.CopyPresent: admin.CopyPresent, wire.CopyDamaged: admin.CopyDamaged, wire.CopyAbsent: admin.CopyMissing,
}

// checkPiece returns a piece with its copies.
func (srv *server) checkPiece(ctx context.Context, p admin.Piece, q wire.CopyCheck) admin.Piece {
	m := srv.Map()
	cfg := m.Chains[p.Chain]
	p.Factor, p.Copies = int(cfg.Factor), []admin.PieceCopy{}
	for _, c := range srv.CheckCopies(ctx, &cfg, q) {
		out := admin.PieceCopy{
			Store: c.Store.String(), Host: network.HostName(srv.Config), State: cmp.Or(copyStateNames[c.State], admin.CopyUnknown), Error: firstLine(c.Err),
		}
		if n := m.Node(m.NodeOf(c.Store)); n != nil {
			out.Host = n.Host
		}
		if c.VerifiedMs != 0 {
			out.Verified = time.UnixMilli(c.VerifiedMs).UTC()
		}
		p.Copies = append(p.Copies, out)
	}
	return p
}

// damagedObjects returns the damaged objects of all nodes, in order.
func (o *operator) damagedObjects(ctx context.Context, views *clusterView) (out []admin.DamagedObject) {
	for _, v := range views.nodes {
		for _, d := range v.DamagedObjects {
			out = append(out, admin.DamagedObject{BucketID: d.Bucket.String(), Key: d.Key})
		}
	}
	if len(out) == 0 {
		return nil
	}
	names := map[string]string{}
	for name, id := range o.bucketIDs(ctx) {
		names[id.String()] = name
	}
	for i := range out {
		out[i].Bucket = names[out[i].BucketID]
	}
	slices.SortFunc(out, func(a, b admin.DamagedObject) int {
		return cmp.Or(cmp.Compare(a.BucketID, b.BucketID), cmp.Compare(a.Key, b.Key))
	})
	out = slices.CompactFunc(out, func(a, b admin.DamagedObject) bool { return a.BucketID == b.BucketID && a.Key == b.Key })
	out = out[:min(len(out), admin.MaxDamagedObjects)]
	o.addDamagedVersions(ctx, out)
	return out
}

// addDamagedVersions sets VersionIDs, Resolved and Unchecked. Stores know only the key of damaged data, so it checks the copies of each version.
func (o *operator) addDamagedVersions(ctx context.Context, damaged []admin.DamagedObject) {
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
func (o *operator) checkVersions(ctx context.Context, bucket, key string) (damaged []string, isResolved bool, err error) {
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
		state := o.versionState(ctx, admin.ObjectRequest{Bucket: bucket, Key: key, VersionID: v.VersionID})
		if state == admin.CopyDamaged {
			damaged = append(damaged, v.VersionID)
		}
		isResolved = isResolved && state == admin.CopyPresent
	}
	return damaged, isResolved && page.NextKey != key, nil
}

// versionState returns the worst pieceState of a version.
func (o *operator) versionState(ctx context.Context, in admin.ObjectRequest) string {
	for worst := admin.CopyPresent; ctx.Err() == nil; {
		page, err := o.Object(ctx, in)
		if err != nil {
			break
		}
		for _, p := range page.Pieces {
			if state := pieceState(p); state != admin.CopyPresent && worst != admin.CopyDamaged {
				worst = state
			}
		}
		if worst == admin.CopyDamaged || page.Next == 0 {
			return worst
		}
		in.Offset = page.Next
	}
	return admin.CopyUnknown
}

// pieceState returns CopyPresent if any copy is present, CopyDamaged if all are damaged or missing, and otherwise CopyUnknown.
func pieceState(p admin.Piece) string {
	has := func(state string) bool {
		return slices.ContainsFunc(p.Copies, func(c admin.PieceCopy) bool { return c.State == state })
	}
	switch {
	case has(admin.CopyPresent):
		return admin.CopyPresent
	case has(admin.CopyUnknown) || len(p.Copies) == 0:
		return admin.CopyUnknown
	}
	return admin.CopyDamaged
}

func (v *clusterView) hasDamagedObjects() bool {
	for _, n := range v.nodes {
		if len(n.DamagedObjects) > 0 {
			return true
		}
	}
	return false
}

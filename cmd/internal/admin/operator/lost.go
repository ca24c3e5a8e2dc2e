package operator

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"catena/chain"
	"catena/chain/tablet"
	"catena/cmd/internal/admin/listener"
	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/node/network"
	"catena/master"
	"catena/master/state"
	"catena/s3api/objects"
)

func init() {
	bind(adminapi.OpLost, (*Operator).Lost)
	bind(adminapi.OpAcceptLoss, (*Operator).AcceptLoss)
	bind(adminapi.OpReleaseLoss, (*Operator).ReleaseLoss)
	bind(adminapi.OpLostObjects, (*Operator).LostObjects)
	bind(adminapi.OpDeleteLost, (*Operator).DeleteLost)
}

const (
	// lostBucketsTimeout is how long a request waits for the names of buckets, which the system tablet may be restoring.
	lostBucketsTimeout = 5 * time.Second
	// lostScanTime is the time after which a request for lost objects begins no further page of lostPage versions.
	lostScanTime, lostPage = 2 * time.Second, 200
)

// Lost handles adminapi.OpLost.
func (o *Operator) Lost(ctx context.Context, _ adminapi.NoBody) (adminapi.Lost, error) {
	return o.orderLoss(ctx, master.LossOrder{})
}

// AcceptLoss handles adminapi.OpAcceptLoss.
func (o *Operator) AcceptLoss(ctx context.Context, in adminapi.AcceptLossRequest) (adminapi.Lost, error) {
	if err := o.checkObstacles(ctx, in); err != nil {
		return adminapi.Lost{}, err
	}
	call := listener.CallOf(ctx)
	reason := signedReason(ctx, in.Reason)
	call.Log.Warn("giving up the data of lost chains", "chains", in.Chains, "reason", reason, "access_key", call.AccessKey)
	return o.orderLoss(ctx, master.LossOrder{Accept: in.Chains, Reason: reason})
}

// checkObstacles refuses to give up chains while one of their stores is expected back. The masters cannot decide that alone,
// because only its node knows why a store has closed.
func (o *Operator) checkObstacles(ctx context.Context, in adminapi.AcceptLossRequest) error {
	srv := o.server.Load()
	if srv == nil {
		return adminapi.ErrUnavailable
	}
	res, err := srv.Operator.Loss(ctx, master.LossOrder{})
	if err != nil {
		return operatorError(err)
	}
	chosen := slices.DeleteFunc(res.Lost, func(l state.LostChain) bool { return !slices.Contains(in.Chains, l.Chain) })
	stores, err := srv.lostStores(ctx, chosen)
	if err != nil {
		return err
	}
	for _, s := range stores {
		if s.Obstacle != "" {
			return &adminapi.Refusal{Reason: fmt.Sprintf("nothing was given up, because store %.8s may return with its data; %s", s.ID, s.Obstacle)}
		}
	}
	for _, s := range stores {
		if !s.AwaitedUntil.IsZero() && !in.WithoutWaiting {
			return &adminapi.Refusal{Reason: fmt.Sprintf("nothing was given up, because store %.8s has not been away for long: its host may be restarting, or its disk not mounted; "+
				"try again after %s, or add --without-waiting if you know that it is lost for good", s.ID, s.AwaitedUntil.Format(time.RFC3339))}
		}
	}
	return nil
}

// lostStores describes the stores of some lost chains.
func (srv *Server) lostStores(ctx context.Context, lost []state.LostChain) ([]adminapi.LostStore, error) {
	if len(lost) == 0 {
		return nil, nil
	}
	st, views, err := srv.masterStatus(ctx)
	if err != nil {
		return nil, err
	}
	if st.Leader.IsZero() { // only a leader knows which stores work
		return nil, adminapi.ErrUnavailable
	}
	return status.LostStores(&st, views, lost, network.HostName(srv.Config)), nil
}

// ReleaseLoss handles adminapi.OpReleaseLoss.
func (o *Operator) ReleaseLoss(ctx context.Context, in adminapi.ReleaseLossRequest) (adminapi.Lost, error) {
	call := listener.CallOf(ctx)
	call.Log.Warn("releasing what was kept for lost chains", "access_key", call.AccessKey)
	return o.orderLoss(ctx, master.LossOrder{Release: in.GivenUp})
}

func (o *Operator) orderLoss(ctx context.Context, order master.LossOrder) (adminapi.Lost, error) {
	srv := o.server.Load()
	if srv == nil {
		return adminapi.Lost{}, adminapi.ErrUnavailable
	}
	res, err := srv.Operator.Loss(ctx, order)
	if err != nil {
		return adminapi.Lost{}, operatorError(err)
	}
	out := lostFor(&res, srv.bucketsForLoss(ctx, &res))
	if isPreview := len(order.Accept) == 0 && order.Release == 0; isPreview { // an order that is done must not fail
		down := slices.Clone(res.Lost)
		for _, c := range res.Older {
			down = append(down, state.LostChain{Chain: c.Chain, Stores: c.Stores})
		}
		out.Stores, err = srv.lostStores(ctx, down)
	}
	return out, err
}

// bucketsForLoss returns the records of all buckets, or nil if they cannot be read now.
func (srv *Server) bucketsForLoss(ctx context.Context, res *master.LossOutcome) map[string]tablet.Record {
	if !srv.has(chain.RoleGateway) || slices.ContainsFunc(res.Lost, func(l state.LostChain) bool { return l.IsSystem() }) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, lostBucketsTimeout)
	defer cancel()
	buckets, err := srv.Backend.AllBuckets(ctx)
	if err != nil {
		return nil // the response says that it lacks them
	}
	return buckets
}

func lostFor(res *master.LossOutcome, buckets map[string]tablet.Record) adminapi.Lost {
	out := adminapi.Lost{Chains: []adminapi.LostChain{}, GivenUp: []adminapi.LostChain{}, KnowsBuckets: buckets != nil, WasForced: res.WasForced}
	for _, c := range res.Older {
		out.Older = append(out.Older, adminapi.OlderChain{Chain: c.Chain, Epoch: c.Epoch, Replica: adminapi.Replica(c.Replica), System: c.IsSystem, Stores: c.Stores})
	}
	for _, l := range res.Lost {
		out.Chains = append(out.Chains, lostChainFor(&l, buckets))
	}
	for _, l := range res.Losses {
		earlier := maps.Clone(buckets)
		maps.DeleteFunc(earlier, func(name string, rec tablet.Record) bool {
			return rec.Created > l.AtMs+tablet.ClockTolerance && name != tablet.RecoveredName(rec.ID) // such a bucket has lost its date too
		})
		c := lostChainFor(&state.LostChain{Chain: l.Chain, Kind: l.Kind, Stores: l.Stores, Tablet: l.Tablet}, earlier)
		c.Accepted, c.Released = time.UnixMilli(l.AtMs).UTC(), l.Released
		out.GivenUp = append(out.GivenUp, c)
	}
	return out
}

func lostChainFor(l *state.LostChain, buckets map[string]tablet.Record) adminapi.LostChain {
	out := adminapi.LostChain{Chain: l.Chain, Kind: l.Kind.String(), System: l.IsSystem(), Stores: l.Stores, Effect: l.Effect()}
	if l.IsHold() {
		out.Kind, out.Stores = "", append([]chain.StoreID{}, l.Stores...)
	}
	if l.Kind != chain.KindIndex {
		return out
	}
	for _, name := range slices.Sorted(maps.Keys(buckets)) {
		id := buckets[name].ID
		from, hasKeys := l.Tablet.FirstKeyOf(id)
		if !hasKeys {
			continue
		}
		keys := adminapi.LostRange{Bucket: name, From: from}
		if to, endsWithin := bytes.CutPrefix(l.Tablet.End, id[:]); endsWithin {
			keys.To = string(to)
		}
		out.Ranges = append(out.Ranges, keys)
	}
	return out
}

// LostObjects handles adminapi.OpLostObjects.
func (o *Operator) LostObjects(ctx context.Context, at adminapi.LostPosition) (adminapi.LostObjects, error) {
	srv, err := o.bucketGateway()
	if err != nil {
		return adminapi.LostObjects{}, err
	}
	return srv.lostObjects(ctx, at)
}

// lostObjects returns the lost versions from a position on that it finds in about lostScanTime.
func (srv *Server) lostObjects(ctx context.Context, at adminapi.LostPosition) (adminapi.LostObjects, error) {
	out := adminapi.LostObjects{Objects: []adminapi.LostObject{}}
	losses, err := srv.Operator.Loss(ctx, master.LossOrder{})
	if err != nil {
		return out, operatorError(err)
	}
	list := srv.Backend.ListLost
	if losses.WasForced { // the map does not show which chains may lack chunks
		list = srv.Backend.ListUnreadable
	}
	buckets, err := srv.Backend.AllBuckets(ctx)
	if err != nil {
		return out, adminapi.Temporary(err)
	}
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(buckets)), func(name string) bool { return name < at.Bucket || at.OneBucket && name != at.Bucket })
	if at.OneBucket && len(names) == 0 {
		return out, &adminapi.Refusal{Reason: "no such bucket: " + at.Bucket}
	}
	for end := time.Now().Add(lostScanTime); len(names) > 0; {
		if at.Bucket != names[0] {
			at = adminapi.LostPosition{Bucket: names[0]}
		}
		if time.Now().After(end) || len(out.Objects) >= tablet.MaxPage {
			out.Next = &at
			break
		}
		page, err := list(ctx, objects.ListVersions{Bucket: at.Bucket, AfterKey: at.Key, AfterVersion: at.Version, Max: lostPage})
		if err != nil && objects.KindOf(err) != objects.KindNoSuchBucket {
			return out, adminapi.Temporary(err)
		}
		for _, v := range page.Versions {
			out.Objects = append(out.Objects, adminapi.LostObject{
				Bucket: at.Bucket, Key: v.Key, Version: v.VersionID, IsLatest: v.IsLatest, Size: v.Size, LacksKey: v.LacksKey,
			})
		}
		at.Key, at.Version = page.NextKey, page.NextVersion
		if at.Key == "" {
			names = names[1:]
		}
	}
	return out, nil
}

// DeleteLost handles adminapi.OpDeleteLost.
func (o *Operator) DeleteLost(ctx context.Context, in adminapi.DeleteLostRequest) (out adminapi.DeletedLost, err error) {
	srv, err := o.bucketGateway()
	if err != nil {
		return out, err
	}
	call := listener.CallOf(ctx)
	for _, v := range in.Objects {
		result, err := srv.Backend.DeleteLost(ctx, v.Bucket, v.Key, v.Version)
		if err != nil {
			return out, bucketError(err)
		}
		call.Info("deletion of a lost version", "bucket", v.Bucket, "key", v.Key, "version", v.Version, "result", result)
		out.Results = append(out.Results, string(result))
	}
	return out, nil
}

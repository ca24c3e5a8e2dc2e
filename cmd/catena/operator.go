package main

import (
	"context"
	"errors"
	"math"
	"slices"
	"strings"
	"sync/atomic"

	"catena/chain"
	"catena/cmd/internal/admin"
	"catena/cmd/internal/network"
	"catena/master"
	masterclient "catena/master/client"
	"catena/master/state"
	"catena/s3api/rewind"
)

// operator implements admin.Cluster with the masters and stores of all nodes. The admin
// listener starts before them, so it returns admin.ErrUnavailable until they have started.
type operator struct {
	server atomic.Pointer[server]
	// rewinds is set only on a gateway, after server.
	rewinds atomic.Pointer[rewind.Runner]
	fscks   fsckJobs
}

// setServer makes the operator available. Masters and stores must have started.
func (o *operator) setServer(srv *server) { o.server.Store(srv) }

// Status implements admin.Cluster.
func (o *operator) Status(ctx context.Context) (admin.Status, error) {
	srv := o.server.Load()
	if srv == nil {
		return admin.Status{}, admin.ErrUnavailable
	}
	if srv.isRemoved() { // its other parts may have stopped
		return admin.Status{}, admin.ErrRemoved
	}
	st, views, err := srv.masterStatus(ctx)
	if srv.isRemoved() {
		err = admin.ErrRemoved
	} else if srv.IsRemovalWithheld() {
		err = &admin.Refusal{Reason: masterclient.ErrRemovalWithheld.Error() + "; keep its disks while chains are down, because they may have the last copies; " +
			"stop it before you use `catena force`, or it deletes them; " +
			"`catena status` on another node shows the cluster"}
	}
	if err != nil {
		return admin.Status{}, err
	}
	out := admin.Status{
		Software: versionLine(), Cluster: st.Cluster.String(), VotersWanted: st.VotersWanted, VotersReady: st.VotersReady,
		MapVersion: st.Version, Factor: int(st.Factor), Tablets: st.Tablets, DataChains: st.DataChains,
		Chains: st.Chains, Below: st.BelowFactor, Confirming: st.Confirming, Above: st.AboveFactor,
		Unwritable: st.Unwritable, Full: st.Refusing, SharingHost: st.SharingHost, StorageHosts: st.StorageHosts,
		Masters: mastersOf(&st, views), Trouble: []admin.Chain{}, Plan: planLines(st.Plan), PlanNotes: st.Notes, Forced: []admin.Forced{},
		Host: network.HostName(srv.Config), Node: optionalID(views.self), Nodes: nodesOf(&st, views), Feature: st.Feature, Leader: optionalID(st.Leader),
	}
	if rec := srv.Identity.Record(); !rec.Shared { // otherwise the recorded voters are not those of the masters
		out.VotersRecorded = len(rec.Voters())
	}
	local, total := views.nodes[views.self], views.total()
	out.Stores, out.Ignored = srv.storesFor(&st, views), local.Ignored
	out.Space, out.StateDirError = admin.Total(out.Stores), local.StateDirError
	if out.Releasing = releaseOf(total.Release); out.Releasing != nil {
		for _, s := range out.Stores {
			if s.Space != nil {
				out.Releasing.Bytes += s.Space.Releasing
			}
		}
	}
	addPlacement(&out, &st)
	if out.StorageHosts == 0 { // no master has answered, or the leader has a release without the count
		out.StorageHosts = storageHosts(out)
	}
	out.MissingReads, out.Expiry = total.MissingReads, expiryOf(total.Expiry)
	srv.addCopies(&out, &st, views)
	out.IgnoredSettings = codedConflicts(&st, views)
	addAccessProblems(&out, views)
	addRestore(&out, srv.Restore())
	o.addCodedObjects(ctx, &out)
	out.Notable = o.notableTablets(ctx, st.Notable)
	out.DamagedObjects, out.MalformedRows = o.damagedObjects(ctx, views), o.malformedRows(ctx, views)
	for i := range st.Below {
		out.Trouble = append(out.Trouble, chainFor(&st.Below[i]))
	}
	omitOldDiskRemedy(&out)
	for _, f := range st.Forced {
		out.Forced = append(out.Forced, admin.Forced{Chain: f.Chain, Epoch: f.Epoch, Replica: admin.Replica(f.Replica), Reason: f.Reason})
	}
	return out, nil
}

// mastersOf returns the voters, and the stores that could become one.
func mastersOf(st *master.Status, views *clusterView) []admin.Master {
	out := []admin.Master{}
	for _, v := range withDeadVoters(st, views) {
		works := slices.ContainsFunc(st.Stores, func(s master.StoreStatus) bool { return s.ID == v.Store && storeState(&s) == "live" })
		if v.Role != master.RoleSpare || works || st.Leader.IsZero() { // only a leader knows which stores work
			out = append(out, admin.Master{Store: v.Store.String(), Node: optionalID(v.Node), Role: v.Role, Reason: v.Reason})
		}
	}
	return out
}

// planLines splits the plan into lines. There are none if nothing is to change.
func planLines(plan string) []string {
	if plan == state.Describe(nil) {
		return []string{}
	}
	return strings.Split(strings.TrimSuffix(plan, "\n"), "\n")
}

func chainFor(c *master.ChainStatus) admin.Chain {
	cfg := &c.Config
	out := admin.Chain{
		ID: cfg.Chain, Kind: cfg.Kind.String(), Epoch: cfg.Epoch, Factor: int(cfg.Factor), MinAck: int(cfg.MinAck),
		Serving: replicas(cfg.Serving), Settled: replicas(cfg.Settled), Syncing: replicas(cfg.Syncing),
		Recoverable: replicas(cfg.Recoverable), Former: []admin.Replica{}, FormerUntil: []chain.Epoch{}, Unwritable: c.Unwritable, Down: c.Down, Next: c.Next,
		Confirming: c.Confirming,
	}
	if cfg.Kind == chain.KindCoded {
		out.Group = cfg.Group()
	}
	for _, f := range c.LastServed() {
		if !cfg.Member(f.Replica) {
			out.Former = append(out.Former, admin.Replica(f.Replica))
			out.FormerUntil = append(out.FormerUntil, f.Epoch)
		}
	}
	return out
}

func replicas(ids []chain.ReplicaID) []admin.Replica {
	out := make([]admin.Replica, len(ids))
	for i, id := range ids {
		out[i] = admin.Replica(id)
	}
	return out
}

// PreviewFactor implements admin.Cluster.
func (o *operator) PreviewFactor(ctx context.Context, to int) (admin.FactorChange, error) {
	srv := o.server.Load()
	if srv == nil {
		return admin.FactorChange{}, admin.ErrUnavailable
	}
	// A factor that does not fit in a uint8 becomes the largest one, which the masters refuse.
	c, err := srv.Operator.PreviewFactor(ctx, uint8(min(max(to, 0), math.MaxUint8)))
	if err != nil {
		return admin.FactorChange{}, operatorError(err)
	}
	return admin.FactorChange{From: int(c.From), To: int(c.To), MinAck: int(c.MinAck), Grow: c.Grow, Shrink: c.Shrink}, nil
}

// SetFactor implements admin.Cluster.
func (o *operator) SetFactor(ctx context.Context, to int) error {
	srv := o.server.Load()
	if srv == nil || to < 1 || to > state.MaxFactor {
		return admin.ErrUnavailable
	}
	return operatorError(srv.Operator.SetFactor(ctx, uint8(to)))
}

// Force implements admin.Cluster.
func (o *operator) Force(ctx context.Context, f admin.ForceRequest) error {
	srv := o.server.Load()
	if srv == nil {
		return admin.ErrUnavailable
	}
	return operatorError(srv.Operator.Force(ctx, master.Force{
		Chain: f.Chain, Expect: f.Epoch, Replica: chain.ReplicaID(f.Replica), WithoutNewer: f.WithoutNewer, Reason: f.Reason,
	}))
}

// operatorError converts errors of the masters to those of package admin.
func operatorError(err error) error {
	var refused *state.RefusedError
	switch {
	case errors.As(err, &refused):
		return &admin.Refusal{Reason: refused.Reason}
	case errors.Is(err, master.ErrNoMajority):
		return &admin.Refusal{Reason: "the masters lack a majority, so nothing was changed: bring lost directories back; `catena status` says how"}
	case errors.Is(err, master.ErrNoLeader):
		return admin.ErrUnavailable
	}
	return err
}

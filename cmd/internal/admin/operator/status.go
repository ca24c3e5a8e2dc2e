package operator

import (
	"context"
	"errors"

	"catena/chain"
	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/base/buildinfo"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/node/datadir"
	"catena/cmd/internal/node/network"
	"catena/master"
	masterclient "catena/master/client"
)

func init() {
	bind(adminapi.OpStatus, func(o *Operator, ctx context.Context, _ adminapi.NoBody) (adminapi.Status, error) {
		return o.Status(ctx)
	})
}

// Status handles adminapi.OpStatus.
func (o *Operator) Status(ctx context.Context) (adminapi.Status, error) {
	srv := o.server.Load()
	if srv == nil {
		return adminapi.Status{}, adminapi.ErrUnavailable
	}
	if srv.isRemoved() { // its other parts may have stopped
		return adminapi.Status{}, adminapi.ErrRemoved
	}
	st, views, err := srv.masterStatus(ctx)
	if srv.isRemoved() {
		err = adminapi.ErrRemoved
	} else if srv.IsRemovalWithheld() {
		err = &adminapi.Refusal{Reason: masterclient.ErrRemovalWithheld.Error() + "; keep its disks while chains are down, because they may have the last copies; " +
			"stop it before you use `catena recover`, or it deletes them; " +
			"`catena status` on another node shows the cluster"}
	}
	if err != nil {
		return adminapi.Status{}, err
	}
	out := status.Merge(&st, views, srv.Map())
	out.Software, out.Host = buildinfo.Line(), network.HostName(srv.Config)
	if c := srv.Config; c.Roles.HasAny(chain.RoleGateway) && len(c.S3) > 0 {
		out.S3 = c.S3[0]
	}
	if rec := srv.Identity.Record(); !rec.Shared { // otherwise the recorded voters are not those of the masters
		out.VotersRecorded, out.Witness = len(rec.Voters()), srv.witness()
	}
	srv.paths.fill(out.Stores)
	out.AwaitedPeers = srv.Coding().Wish.Nodes
	status.AddRestore(&out, srv.Restore())
	if st.Coding != nil {
		out.Coding.Leaving = leavingOf(st.Coding.Settings, views)
	}
	o.addCodedObjects(ctx, &out)
	srv.askMarking(ctx, out.Coding, views)
	status.AddCapacity(&out, st.Layout, views)
	o.addMigrations(ctx, &out)
	o.addUploads(ctx, &out)
	o.addEvents(&out)
	o.addReplication(ctx, &out)
	out.Notable = o.notableTablets(ctx, st.Notable)
	out.DamagedObjects, out.MalformedRows = o.damagedObjects(ctx, views), o.malformedRows(ctx, views)
	status.Diagnose(&out, &st, views, srv.voters(&st))
	return out, nil
}

// witness returns the state of the witness, or nil if the server needs none.
func (srv *Server) witness() *adminapi.Witness {
	problem, err := srv.Identity.WitnessErrors()
	_, isActive := srv.Identity.Listed()
	if errors.Is(problem, datadir.ErrNeedsNoWitness) {
		return nil
	}
	w := &adminapi.Witness{Dir: srv.Config.StateDir, Active: isActive, Problem: phrase.FirstLine(problem), Error: phrase.FirstLine(err)}
	if lacking, ok := errors.AsType[datadir.VolumeError](problem); ok {
		w.Volume = lacking.Volume()
	}
	return w
}

// voters returns the stores of whose voters the masters need a majority.
func (srv *Server) voters(st *master.Status) []chain.StoreID {
	if rec := srv.Identity.Record(); !rec.Shared {
		return rec.Voters()
	}
	return status.ClusterVoters(st)
}

package operator

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"catena/chain"
	"catena/chain/transport"
	"catena/chain/transport/retry"
	"catena/cmd/internal/admin/activity"
	"catena/cmd/internal/admin/listener"
	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/node/network"
	"catena/s3api/edge"
)

// This file collects the traces and histories of all gateways.

func init() { bind(adminapi.OpTrace, (*Operator).Trace) }

const (
	// traceService takes an adminapi.Poll and returns an adminapi.TraceBatch.
	traceService = "activity.trace"
	// historyService takes an activity.Range and returns an activity.Series.
	historyService = "activity.history"
	// maxActivityRequest limits an encoded request to these services, in bytes.
	maxActivityRequest = 64 << 10
	// activityTimeout is how long a gateway that hangs delays the answers of the others.
	activityTimeout = 2 * time.Second
)

// Observe adds the trace and the history to the configuration of this node's gateway. It follows SetServer, and is called once.
func (o *Operator) Observe(c edge.Config) edge.Config {
	srv := o.server.Load()
	c.Tracer, c.Observer = srv.tracer, srv.history.Observer(c.Observer)
	go srv.recordSpace()
	return c
}

// recordSpace adds the space of the cluster to the history until the server stops. It first waits, to leave the start alone.
func (srv *Server) recordSpace() {
	for wait := 10 * time.Second; retry.Pause(srv.Context, wait); wait = activity.SpaceInterval {
		ctx, cancel := context.WithTimeout(srv.Context, time.Minute)
		if st, views, err := srv.masterStatus(ctx); err == nil { // otherwise the graph has a gap
			space := adminapi.Total(status.StoresOf(&st, views, srv.Map()))
			srv.history.SetSpace(space.Used, space.Free)
		}
		cancel()
	}
}

// serveActivity lets the nodes with the root keys ask this one.
func (srv *Server) serveActivity() {
	transport.HandleJSON(srv.Network.Endpoint, traceService, chain.RoleMaster|chain.RoleGateway, maxActivityRequest,
		func(_ context.Context, _ transport.Peer, in adminapi.Poll) (adminapi.TraceBatch, error) {
			return srv.tracer.Poll(in)
		})
	transport.HandleJSON(srv.Network.Endpoint, historyService, chain.RoleMaster|chain.RoleGateway, maxActivityRequest,
		func(_ context.Context, _ transport.Peer, in activity.Range) (activity.Series, error) {
			return srv.history.Read(in)
		})
}

// Trace handles adminapi.OpTrace.
func (o *Operator) Trace(ctx context.Context, in adminapi.Poll) (adminapi.Trace, error) {
	srv := o.server.Load()
	if srv == nil || srv.Map() == nil {
		return adminapi.Trace{}, adminapi.ErrUnavailable
	}
	all := adminapi.TraceBatch{Requests: []*adminapi.TracedRequest{}}
	covered := askGateways(ctx, srv, traceService, in, srv.tracer.Poll, all.Merge)
	if all.Began {
		listener.CallOf(ctx).Info("trace started", "bucket", in.Bucket, "user", in.User, "status", in.Status)
	}
	return adminapi.Trace{TraceBatch: all, Coverage: covered}, nil
}

// History returns the sum of the histories of all gateways. It follows Observe.
func (o *Operator) History(ctx context.Context, in activity.Range) (activity.Series, adminapi.Coverage) {
	srv, all := o.server.Load(), activity.Series{Samples: make([]activity.Sample, in.Count)}
	covered := askGateways(ctx, srv, historyService, in, srv.history.Read, all.Merge)
	return all, covered
}

// askGateways calls a service on the other gateways, and local if this node is one. It passes one answer at a time to merge.
func askGateways[In, Out any](ctx context.Context, srv *Server, service string, in In, local func(In) (Out, error), merge func(Out)) (c adminapi.Coverage) {
	ctx, cancel := context.WithTimeout(ctx, activityTimeout)
	defer cancel()
	var mu sync.Mutex
	add := func(host string, out Out, err error) {
		mu.Lock()
		defer mu.Unlock()
		if err != nil {
			c.Missing = append(c.Missing, phrase.Printable(fmt.Sprintf("host %s: %v", host, err), ""))
			return
		}
		c.Gateways++
		merge(out)
	}
	var calls sync.WaitGroup
	for _, n := range srv.Map().Nodes {
		if srv.Network != nil && n.ID != srv.Network.Self.ID && n.Roles.HasAny(chain.RoleGateway) {
			calls.Go(func() {
				out, err := askGateway[Out](ctx, srv.Network.Endpoint, n.ID, service, in)
				add(n.Host, out, err)
			})
		}
	}
	if srv.has(chain.RoleGateway) {
		out, err := local(in)
		add(network.HostName(srv.Config), out, err)
	}
	calls.Wait()
	slices.Sort(c.Missing)
	return c
}

// askGateway calls a service of another gateway.
func askGateway[Out any](ctx context.Context, e *transport.Endpoint, node chain.NodeID, service string, in any) (Out, error) {
	out, err := transport.CallJSONOn[Out](ctx, e, transport.LaneData, node, chain.RoleGateway, service, in)
	if errors.Is(err, transport.ErrNotSent) || errors.Is(err, context.DeadlineExceeded) {
		return out, errors.New("it does not respond, or runs an older release")
	}
	return out, err
}

package operator

import (
	"context"
	"errors"
	"sync"

	"catena/chain"
	"catena/chain/transport"
	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/manage/adminapi"
	"catena/master"
	"catena/s3api/conversion"
)

// This file collects the views of all nodes for `catena status`.

const (
	// viewService takes nothing and returns a NodeView.
	viewService = "status.view"
	// markingService takes nothing and returns the number of buckets that are being converted. Gateways serve it to masters.
	markingService = "status.marking"
	// maxViewRequest limits an encoded request to viewService, in bytes.
	maxViewRequest = 1 << 10
	// viewTimeout is how long a status request waits for another node, which may wait for its disks.
	viewTimeout = 2 * status.MeasureTimeout
)

// serveView lets the nodes with the root keys ask for the view of this one.
func (srv *Server) serveView() {
	transport.HandleJSON(srv.Network.Endpoint, viewService, chain.RoleMaster|chain.RoleGateway, maxViewRequest,
		func(ctx context.Context, _ transport.Peer, _ struct{}) (*status.NodeView, error) {
			return srv.Local.View(ctx), nil
		})
	if srv.has(chain.RoleGateway) {
		transport.HandleJSON(srv.Network.Endpoint, markingService, chain.RoleMaster, maxViewRequest,
			func(ctx context.Context, _ transport.Peer, _ struct{}) (int, error) {
				buckets, err := conversion.MarkingBuckets(ctx, srv.Backend)
				return len(buckets), err
			})
	}
}

// askMarking gets the number of buckets that are being converted from a gateway, because a master cannot query tablets.
func (srv *Server) askMarking(ctx context.Context, c *adminapi.Coding, views *status.ClusterView) {
	m := srv.Map()
	if c == nil || m == nil || m.Feature < chain.FeatureLayouts || srv.has(chain.RoleGateway) { // older gateways lack the service
		return
	}
	ctx, cancel := context.WithTimeout(ctx, codedCountTimeout)
	defer cancel()
	for _, n := range m.Nodes {
		if n.Roles.HasAny(chain.RoleGateway) && views.Nodes[n.ID] != nil {
			var err error
			c.MarkingBuckets, err = transport.CallJSON[int](ctx, srv.Network.Endpoint, n.ID, chain.RoleGateway, markingService, struct{}{})
			if c.IsMarkingUnknown = err != nil; err == nil {
				return
			}
		}
	}
}

// askNodes returns the views of this node and the given ones.
func (srv *Server) askNodes(ctx context.Context, nodes []master.NodeStatus) *status.ClusterView {
	ctx, cancel := context.WithTimeout(ctx, viewTimeout)
	defer cancel()
	out := &status.ClusterView{Nodes: map[chain.NodeID]*status.NodeView{}, Errs: map[chain.NodeID]error{}}
	if srv.Network != nil {
		out.Self = srv.Network.Self.ID
	}
	var mu sync.Mutex
	var calls sync.WaitGroup
	for _, n := range nodes {
		if n.ID == out.Self {
			continue
		}
		calls.Go(func() {
			v, err := askView(ctx, srv.Network.Endpoint, n.ID)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				out.Errs[n.ID] = err
			} else {
				out.Nodes[n.ID] = &v
			}
		})
	}
	local := srv.Local.View(ctx)
	calls.Wait()
	out.Nodes[out.Self] = local
	srv.paths.remember(out)
	return out
}

// askView returns the view of another node.
func askView(ctx context.Context, e *transport.Endpoint, node chain.NodeID) (status.NodeView, error) {
	v, err := transport.CallJSON[status.NodeView](ctx, e, node, chain.AllRoles, viewService, struct{}{})
	v.CleanTexts()
	return v, err
}

// masterStatus returns the masters' status with the views of the nodes. If this node reaches no master that knows as much
// as its map, it builds the status from the map and the views.
func (srv *Server) masterStatus(ctx context.Context) (master.Status, *status.ClusterView, error) {
	st, err := srv.Operator.Status(ctx)
	if srv.Network == nil {
		st.Nodes = nil // an earlier start with a network has recorded this one
	}
	m := srv.Map()
	if srv.Network != nil && m != nil {
		status.DropObsolete(&st, m)
	}
	hasNoMaster := errors.Is(err, master.ErrNoLeader) || err == nil && st.Leader.IsZero() && len(st.Nodes) == 0
	if !hasNoMaster || srv.Network == nil || m == nil {
		return st, srv.askNodes(ctx, st.Nodes), statusError(err)
	}
	st.Cluster, st.Version, st.Feature = m.Cluster, m.Version, m.Feature
	for _, n := range m.Nodes {
		st.Nodes = append(st.Nodes, master.NodeStatus{Node: n})
	}
	views := srv.askNodes(ctx, st.Nodes)
	status.FillFromViews(&st, m, views)
	return st, views, nil
}

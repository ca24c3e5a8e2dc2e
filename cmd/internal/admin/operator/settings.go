package operator

import (
	"context"

	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/manage/adminapi"
	"catena/master"
)

// viewsOfMap returns the views of the nodes in this node's map. It needs no master.
func (srv *Server) viewsOfMap(ctx context.Context) *status.ClusterView {
	var nodes []master.NodeStatus
	if m := srv.Map(); m != nil && srv.Network != nil {
		for _, n := range m.Nodes {
			nodes = append(nodes, master.NodeStatus{Node: n})
		}
	}
	return srv.askNodes(ctx, nodes)
}

// CompareSettings compares the settings that protect data, and reports whether all nodes have responded. It follows SetServer.
func (o *Operator) CompareSettings(ctx context.Context) (settings adminapi.HostSettings, isComplete bool) {
	srv := o.server.Load()
	views := srv.viewsOfMap(ctx)
	return status.CompareSettings(views, srv.Map()), len(views.Errs) == 0
}

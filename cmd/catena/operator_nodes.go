package main

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"

	"catena/chain"
	"catena/chain/transport"
	"catena/cmd/internal/admin"
	"catena/master"
	"catena/objectd/gc"
)

// This file collects the views of all nodes for `catena status`.

const (
	// viewService takes nothing and returns a nodeView.
	viewService = "status.view"
	// maxViewRequest limits an encoded request to viewService, in bytes.
	maxViewRequest = 1 << 10
	// viewTimeout is how long a status request waits for another node, which may wait for its disks.
	viewTimeout = 2 * measureTimeout
)

// clusterView has the views of the nodes that have responded. Without a network, the only node has the zero id.
type clusterView struct {
	self  chain.NodeID
	nodes map[chain.NodeID]*nodeView
	// errs has the errors of the nodes that have not responded.
	errs map[chain.NodeID]error
}

// serveView lets the nodes with the root keys ask for the view of this one.
func (srv *server) serveView() {
	transport.HandleJSON(srv.network.Endpoint, viewService, chain.RoleMaster|chain.RoleGateway, maxViewRequest,
		func(ctx context.Context, _ transport.Peer, _ struct{}) (*nodeView, error) {
			return srv.viewOf(srv.measure(ctx)), nil
		})
}

// askNodes returns the views of this node and the given ones.
func (srv *server) askNodes(ctx context.Context, nodes []master.NodeStatus) *clusterView {
	ctx, cancel := context.WithTimeout(ctx, viewTimeout)
	defer cancel()
	out := &clusterView{nodes: map[chain.NodeID]*nodeView{}, errs: map[chain.NodeID]error{}}
	if srv.network != nil {
		out.self = srv.network.Self.ID
	}
	var mu sync.Mutex
	var calls sync.WaitGroup
	for _, n := range nodes {
		if n.ID == out.self {
			continue
		}
		calls.Go(func() {
			v, err := askView(ctx, srv.network.Endpoint, n.ID)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				out.errs[n.ID] = err
			} else {
				out.nodes[n.ID] = &v
			}
		})
	}
	local := srv.viewOf(srv.measure(ctx))
	calls.Wait()
	out.nodes[out.self] = local
	return out
}

// askView returns the view of another node.
func askView(ctx context.Context, e *transport.Endpoint, node chain.NodeID) (nodeView, error) {
	v, err := transport.CallJSON[nodeView](ctx, e, node, chain.AllRoles, viewService, struct{}{})
	v.cleanTexts()
	return v, err
}

// store returns the views of a store and of its node. They are zero if no node that has responded knows the store.
func (c *clusterView) store(id chain.StoreID) (storeView, *nodeView) {
	for _, n := range c.nodes {
		if s, ok := n.Stores[id]; ok {
			return s, n
		}
	}
	return storeView{}, &nodeView{}
}

// responding returns the ids of those nodes that have responded, in ascending order.
func (c *clusterView) responding(nodes []chain.NodeID) (ids []string) {
	for _, id := range nodes {
		if c.nodes[id] != nil {
			ids = append(ids, id.String())
		}
	}
	slices.Sort(ids)
	return ids
}

// total adds up the fields of all views that are not about single stores or directories.
func (c *clusterView) total() nodeView {
	var sum nodeView
	for _, n := range c.nodes {
		sum.Freeing = sum.Freeing || n.Freeing
		sum.Expiry.Add(n.Expiry)
		sum.Inflight, sum.MissingReads = sum.Inflight+n.Inflight, sum.MissingReads+n.MissingReads
		if n.Release != nil {
			sum.Release = addRelease(sum.Release, n.Release)
			sum.Release.Partial = sum.Release.Partial || len(c.errs) > 0
		}
	}
	return sum
}

// addRelease adds r to sum, which may be nil, and returns it.
func addRelease(sum, r *gc.PendingRelease) *gc.PendingRelease {
	if sum == nil {
		sum = &gc.PendingRelease{Bytes: map[chain.ChainID]int64{}}
	}
	for id, bytes := range r.Bytes {
		sum.Bytes[id] += bytes
	}
	if !r.From.IsZero() && (sum.From.IsZero() || r.From.Before(sum.From)) {
		sum.From = r.From
	}
	if r.Until.After(sum.Until) {
		sum.Until = r.Until
	}
	sum.Partial = sum.Partial || r.Partial
	return sum
}

// masterStatus returns the masters' status with the views of the nodes. If this node reaches no master, it builds the status
// from its map and the views.
func (srv *server) masterStatus(ctx context.Context) (master.Status, *clusterView, error) {
	st, err := srv.Operator.Status(ctx)
	if srv.network == nil {
		st.Nodes = nil // an earlier start with a network has recorded this one
	}
	m := srv.Map()
	hasNoMaster := errors.Is(err, master.ErrNoLeader) || err == nil && st.Leader.IsZero() && len(st.Nodes) == 0
	if !hasNoMaster || srv.network == nil || m == nil {
		return st, srv.askNodes(ctx, st.Nodes), operatorError(err)
	}
	st.Cluster, st.Version, st.Feature = m.Cluster, m.Version, m.Feature
	for _, n := range m.Nodes {
		st.Nodes = append(st.Nodes, master.NodeStatus{Node: n})
	}
	views := srv.askNodes(ctx, st.Nodes)
	fillFromViews(&st, m, views)
	return st, views, nil
}

// fillFromViews sets which nodes, stores and chains work, when no master knows.
func fillFromViews(st *master.Status, m *chain.Map, views *clusterView) {
	for i := range st.Nodes {
		st.Nodes[i].Alive = views.nodes[st.Nodes[i].ID] != nil
	}
	st.Stores = make([]master.StoreStatus, len(m.Stores))
	for i, s := range m.Stores {
		v, _ := views.store(s.ID)
		st.Stores[i].Store.Store, st.Stores[i].Alive = s, v.Space != nil
	}
	isSilent := func(r chain.ReplicaID) bool {
		v, _ := views.store(r.Store)
		return v.Space == nil
	}
	for _, c := range m.Chains {
		if c.Kind != chain.KindCoded && (len(c.Serving) < int(c.MinAck) || slices.ContainsFunc(c.Serving, isSilent)) {
			st.Unwritable++
		}
	}
}

// nodesOf returns the nodes for the API.
func nodesOf(st *master.Status, views *clusterView) (out []admin.Node) {
	for _, n := range st.Nodes {
		a := admin.Node{
			ID: n.ID.String(), Host: n.Host, Address: n.Address, Roles: strings.Split(n.Roles.String(), ","), Feature: n.Feature,
			Voter: n.Voter, Intent: string(n.Intent), Alive: n.Alive, Reason: n.Seen, Error: firstLine(views.errs[n.ID]),
		}
		if v := views.nodes[n.ID]; v != nil {
			a.HasLeader, a.Unheard = v.HasLeader, !n.Alive && !st.Leader.IsZero()
			a.CannotReach, a.MasterDiskFull = views.responding(v.Unreachable), v.MasterDiskFull
			if n.ID != views.self {
				a.Ignored, a.StateDirError = v.Ignored, v.StateDirError
			}
		}
		out = append(out, a)
	}
	return out
}

// findNode returns the masters' record of a node, or nil.
func findNode(st *master.Status, id chain.NodeID) *master.NodeStatus {
	for i := range st.Nodes {
		if st.Nodes[i].ID == id {
			return &st.Nodes[i]
		}
	}
	return nil
}

// optionalID returns the text of an id, or "" for the zero id.
func optionalID(id chain.ID128) string {
	if id.IsZero() {
		return ""
	}
	return id.String()
}

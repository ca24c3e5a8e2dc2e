package main

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"catena/chain"
	"catena/chain/transport"
	"catena/cmd/internal/admin"
	"catena/objectd/scrub"
)

const (
	// scrubService takes an admin.ScrubRequest and returns nothing.
	scrubService = "scrub.start"
	// maxScrubRequest limits an encoded request to scrubService, in bytes.
	maxScrubRequest = 1 << 10
)

// serveScrub exports the metrics of the scrub, and lets the nodes with the root keys request a pass.
func (srv *server) serveScrub() {
	if srv.Node == nil {
		return
	}
	srv.Metrics.MustRegister(scrub.Collector(srv.Node.ScrubStatus), malformedRowsGauge(srv.Node))
	if srv.network == nil {
		return
	}
	transport.HandleJSON(srv.network.Endpoint, scrubService, chain.RoleMaster|chain.RoleGateway, maxScrubRequest,
		func(_ context.Context, _ transport.Peer, in admin.ScrubRequest) (struct{}, error) {
			srv.applyScrubRequest(in)
			return struct{}{}, nil
		})
}

func (srv *server) applyScrubRequest(in admin.ScrubRequest) {
	if in.Stop {
		srv.Node.StopScrub()
	} else {
		srv.Node.RequestScrub(in.ID)
	}
}

// Scrub implements admin.Cluster.
func (o *operator) Scrub(ctx context.Context, in admin.ScrubRequest) (admin.ScrubResponse, error) {
	srv := o.server.Load()
	if srv == nil || srv.Map() == nil {
		return admin.ScrubResponse{}, admin.ErrUnavailable
	}
	if srv.Node != nil {
		srv.applyScrubRequest(in)
	}
	ctx, cancel := context.WithTimeout(ctx, viewTimeout)
	defer cancel()
	nodes := srv.Map().Nodes
	errs := make([]string, len(nodes))
	var calls sync.WaitGroup
	for i, n := range nodes {
		if srv.network == nil || n.ID == srv.network.Self.ID || !n.Roles.HasAny(chain.RoleStore) {
			continue
		}
		calls.Go(func() {
			if _, err := transport.CallJSON[struct{}](ctx, srv.network.Endpoint, n.ID, chain.RoleStore, scrubService, in); err != nil {
				errs[i] = printable(fmt.Sprintf("node %.8s on host %s is down or has an older release: %v", n.ID, n.Host, err), "")
			}
		})
	}
	calls.Wait()
	return admin.ScrubResponse{Errors: slices.DeleteFunc(errs, func(s string) bool { return s == "" })}, nil
}

// addScrubs adds the status of the scrub to the stores of a view.
func (v *nodeView) addScrubs(all map[chain.StoreID]scrub.Status) {
	for id, store := range v.Stores {
		if s, ok := all[id]; ok {
			s.Began, s.Next, s.LastBegan, s.LastEnded = toSecond(s.Began), toSecond(s.Next), toSecond(s.LastBegan), toSecond(s.LastEnded)
			s.Deadline = toSecond(s.Deadline)
			store.Scrub = new(admin.Scrub(s))
			v.Stores[id] = store
		}
	}
}

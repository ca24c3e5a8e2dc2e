package operator

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"catena/chain"
	"catena/chain/transport"
	"catena/cmd/internal/admin/listener"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
)

func init() { bind(adminapi.OpScrub, (*Operator).Scrub) }

const (
	// scrubService takes an adminapi.ScrubRequest and returns nothing.
	scrubService = "scrub.start"
	// maxScrubRequest limits an encoded request to scrubService, in bytes.
	maxScrubRequest = 1 << 10
)

// serveScrub lets the nodes with the root keys request a pass.
func (srv *Server) serveScrub() {
	if srv.Node == nil {
		return
	}
	transport.HandleJSON(srv.Network.Endpoint, scrubService, chain.RoleMaster|chain.RoleGateway, maxScrubRequest,
		func(_ context.Context, _ transport.Peer, in adminapi.ScrubRequest) (struct{}, error) {
			srv.applyScrubRequest(in)
			return struct{}{}, nil
		})
}

func (srv *Server) applyScrubRequest(in adminapi.ScrubRequest) {
	if in.Stop {
		srv.Node.StopScrub()
	} else {
		srv.Node.RequestScrub(in.ID)
	}
}

// Scrub handles adminapi.OpScrub.
func (o *Operator) Scrub(ctx context.Context, in adminapi.ScrubRequest) (adminapi.ScrubResponse, error) {
	listener.CallOf(ctx).Info("scrub requested", "id", in.ID, "stop", in.Stop)
	srv := o.server.Load()
	if srv == nil || srv.Map() == nil {
		return adminapi.ScrubResponse{}, adminapi.ErrUnavailable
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
		if srv.Network == nil || n.ID == srv.Network.Self.ID || !n.Roles.HasAny(chain.RoleStore) {
			continue
		}
		calls.Go(func() {
			if _, err := transport.CallJSON[struct{}](ctx, srv.Network.Endpoint, n.ID, chain.RoleStore, scrubService, in); err != nil {
				errs[i] = phrase.Printable(fmt.Sprintf("node %.8s on host %s is down or has an older release: %v", n.ID, n.Host, err), "")
			}
		})
	}
	calls.Wait()
	return adminapi.ScrubResponse{Errors: slices.DeleteFunc(errs, func(s string) bool { return s == "" })}, nil
}

package operator

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"catena/chain"
	"catena/chain/transport"
	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/base/phrase"
	"catena/cmd/internal/manage/adminapi"
	"catena/s3api/kms"
)

// This file moves the cluster to another root key. Hosts get new settings one at a time, so a move waits for the last gateway.

const (
	// keysService takes a keysRequest and returns a status.KeysView.
	keysService    = "kms.check"
	maxKeysRequest = 1 << 10
	// keysTimeout exceeds the timeout of a call to Vault, so that a node can report it.
	keysTimeout = 7 * time.Second
	// keyRoles are the roles that have a root key.
	keyRoles = chain.RoleMaster | chain.RoleGateway
)

type keysRequest struct{ Reseal bool }

// RootKeys is the access to the root key of this node.
type RootKeys interface {
	// CheckKeys tries the root keys. With reseal, it also seals the node's files again.
	CheckKeys(ctx context.Context, reseal bool) status.KeysView
}

func (srv *Server) serveKeys() {
	if !srv.has(keyRoles) {
		return
	}
	transport.HandleJSON(srv.Network.Endpoint, keysService, keyRoles, maxKeysRequest,
		func(ctx context.Context, _ transport.Peer, in keysRequest) (status.KeysView, error) {
			return srv.RootKeys.CheckKeys(ctx, in.Reseal), nil
		})
}

// keyViews has the responses to a keysRequest.
type keyViews struct {
	own   status.KeysView
	nodes map[chain.NodeID]status.KeysView // including own
	// absent has the names of the nodes that have not responded.
	absent []string
}

// askKeys sends a request to this node, and to all others with one of the roles.
func (srv *Server) askKeys(ctx context.Context, roles chain.Roles, in keysRequest) keyViews {
	ctx, cancel := context.WithTimeout(ctx, keysTimeout)
	defer cancel()
	out, m := keyViews{nodes: map[chain.NodeID]status.KeysView{}}, srv.Map()
	var self chain.NodeID
	var nodes []chain.Node
	if srv.Network != nil && m != nil {
		self, nodes = srv.Network.Self.ID, m.Nodes
	}
	var mu sync.Mutex
	var calls sync.WaitGroup
	for _, n := range nodes {
		if n.ID == self || !n.Roles.HasAny(roles) {
			continue
		}
		calls.Go(func() {
			v, err := transport.CallJSON[status.KeysView](ctx, srv.Network.Endpoint, n.ID, roles, keysService, in)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				out.absent = append(out.absent, status.NameInMap(m, n.ID))
			} else {
				out.nodes[n.ID] = v
			}
		})
	}
	own := srv.RootKeys.CheckKeys(ctx, in.Reseal)
	calls.Wait()
	out.own, out.nodes[self] = own, own
	slices.Sort(out.absent)
	return out
}

func (srv *Server) rootKeyStatus(ctx context.Context) *adminapi.Encryption {
	views := srv.askKeys(ctx, keyRoles, keysRequest{})
	out := status.MergeKeys(views.nodes, srv.Map())
	out.Absent, out.EncryptAll = views.absent, status.EncryptAllText(srv.viewsOfMap(ctx), srv.Map())
	return out
}

// checkAgreement refuses a move that would lock out a node.
func (v keyViews) checkAgreement(m *chain.Map, skipAbsent bool) error {
	var reasons []string
	for id, other := range v.nodes {
		if other.OwnProblem != "" {
			reasons = append(reasons, status.NameInMap(m, id)+": "+other.OwnProblem)
		} else if other.Own != v.own.Own {
			reasons = append(reasons, fmt.Sprintf("%s is set to the KMS root key %s, not to %s", status.NameInMap(m, id), other.Own, v.own.Own))
		}
	}
	slices.Sort(reasons)
	if len(v.absent) > 0 && !skipAbsent {
		reasons = append(reasons, "no response from "+phrase.ShortList(v.absent)+": start or remove such nodes, or use --skip-absent")
	}
	if len(reasons) > 0 {
		return &adminapi.Refusal{Reason: "the named keys have not moved: " + strings.Join(reasons, "; ")}
	}
	return nil
}

// rewrap seals the files of all nodes again, and begins to move the named keys. SettleRootKey does the rest.
func (srv *Server) rewrap(ctx context.Context, in adminapi.KMSRequest) error {
	if srv.Keys.IsOutdated() { // its local root key may be a replaced one, and it would not finish the move
		return &adminapi.Refusal{Reason: "this node lacks the cluster's newest keys: ask another one, or see docs/secrets.md#lost-keys"}
	}
	if err := srv.askKeys(ctx, keyRoles, keysRequest{Reseal: true}).checkAgreement(srv.Map(), in.SkipAbsent); err != nil {
		return err
	}
	return srv.Keyring.Move(ctx, kms.MoveOptions{Again: true, AcceptLoss: in.AcceptDataLoss})
}

// SettleRootKey moves the named keys to the root key of a gateway if all gateways are set to it. It also completes any earlier move.
func (o *Operator) SettleRootKey(ctx context.Context, own status.KeysView) error {
	srv := o.server.Load()
	if own.Root != own.Own && srv.askKeys(ctx, chain.RoleGateway, keysRequest{}).checkAgreement(srv.Map(), false) == nil {
		if err := srv.Keyring.Move(ctx, kms.MoveOptions{}); err != nil {
			return err
		}
	}
	return srv.Keyring.Rewrap(ctx)
}

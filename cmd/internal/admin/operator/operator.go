package operator

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"

	"catena/chain"
	"catena/cmd/internal/admin/activity"
	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/base/polled"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/node/config"
	"catena/cmd/internal/node/datadir"
	"catena/cmd/internal/node/network"
	"catena/cmd/internal/node/wiring"
	"catena/cmd/internal/replicate"
	"catena/cmd/internal/secrets/keyring"
	"catena/master"
	"catena/master/state"
	"catena/objectd/fsck"
	"catena/s3api/kms"
	"catena/s3api/rewind"
)

// Operator handles the operations of the admin API with the masters and stores of all nodes. The admin
// listener starts before them, so it returns adminapi.ErrUnavailable until they have started.
type Operator struct {
	server atomic.Pointer[Server]
	// rewinds is set only on a gateway, after server.
	rewinds atomic.Pointer[rewind.Runner]
}

// Server has the parts of a running server that an operator uses.
type Server struct {
	*wiring.System
	Local    Local
	Config   config.Config
	Identity *datadir.Set
	Keys     *keyring.Ring
	RootKeys RootKeys
	// Keyring is nil without a gateway.
	Keyring *kms.Keyring
	// Network is nil without --listen and --join.
	Network *network.Node
	// Access points to nil until the gateway has started.
	Access *atomic.Pointer[Access]
	// Replication is set before Access.
	Replication *atomic.Pointer[replicate.Service]
	// Context ends when the server stops.
	Context context.Context

	tracer  *activity.Tracer
	history *activity.History
	fscks   *polled.Jobs[*fsck.Checker]
	heals   *polled.Jobs[*healJob]
	paths   knownPaths
}

// Local is the access to the directories of this node.
type Local interface {
	// View returns what only this node knows about its stores and masters.
	View(context.Context) *status.NodeView
	AddStore(context.Context, adminapi.AddStoreRequest) AddReply
	// MeasureDir writes nothing to the directory.
	MeasureDir(context.Context, adminapi.AddStoreRequest) NewDisk
	// MarkFeature records the feature level of a map in the directories.
	MarkFeature(*chain.Map)
}

func (srv *Server) has(roles chain.Roles) bool { return srv.Config.Roles.HasAny(roles) }

// SetServer makes the operator available, also to those of other nodes. Masters and stores must have started.
func (o *Operator) SetServer(srv *Server) {
	srv.tracer, srv.history = activity.NewTracer(network.HostName(srv.Config)), activity.NewHistory()
	srv.fscks, srv.heals = newFsckJobs(), newHealJobs()
	if srv.Network != nil {
		srv.serveActivity()
		srv.serveView()
		srv.serveAdd()
		srv.serveScrub()
		srv.serveKeys()
	}
	o.server.Store(srv)
}

// SetRewinds makes the requests about buckets available. It follows SetServer.
func (o *Operator) SetRewinds(r *rewind.Runner) { o.rewinds.Store(r) }

// IsRemoved reports whether the server has started, and the masters have removed its node.
func (o *Operator) IsRemoved() bool {
	srv := o.server.Load()
	return srv != nil && srv.isRemoved()
}

// statusError is operatorError for a request of the masters' status, which cannot have changed anything.
func statusError(err error) error {
	if err != nil && !errors.As(err, new(*state.RefusedError)) {
		return adminapi.ErrUnavailable
	}
	return operatorError(err)
}

// operatorError converts errors of the masters to those of package adminapi.
func operatorError(err error) error {
	var refused *state.RefusedError
	switch {
	case errors.As(err, &refused):
		return &adminapi.Refusal{Reason: refused.Reason}
	case errors.Is(err, master.ErrNoMajority):
		return &adminapi.Refusal{Reason: "the masters lack a majority, so nothing was changed: bring lost directories back; `catena status` says how"}
	case err == master.ErrNoLeader:
		return adminapi.ErrUnavailable
	case errors.Is(err, master.ErrNoLeader): // with a cause, such as a late answer, a leader may have received the request
		return adminapi.Unconfirmed(strings.TrimPrefix(err.Error(), master.ErrNoLeader.Error()+": "))
	}
	return err
}

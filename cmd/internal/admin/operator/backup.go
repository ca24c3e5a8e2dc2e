package operator

import (
	"context"
	"time"

	"catena/chain"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/node/backup"
)

// Backup implements adminapi.Cluster. It needs no leader, so the last voter can still save its state.
func (o *Operator) Backup(context.Context) (_ []byte, err error) {
	srv := o.server.Load()
	if srv == nil {
		return nil, adminapi.ErrUnavailable
	}
	if srv.Masters == nil || !srv.Masters.HasVoter() {
		return nil, &adminapi.Refusal{Reason: "this node has no voter, so it lacks the masters' state: ask a node that `catena status` lists under masters"}
	}
	if srv.Keys.IsOutdated() {
		return nil, &adminapi.Refusal{Reason: "this node lacks the cluster's newest keys: ask another one, or see docs/secrets.md#lost-keys"}
	}
	k := srv.Keys.Current()
	b := backup.Backup{Created: time.Now().UTC().Truncate(time.Second), State: srv.Masters.Backup(), Keys: k.Unsealed(), RootKey: k.SealedBy(), HasNetwork: srv.Network != nil}
	if b.State == nil {
		return nil, adminapi.ErrUnavailable
	}
	if b.HasNetwork {
		if b.CA, err = srv.Network.CA(); err != nil {
			return nil, &adminapi.Refusal{Reason: "this node has just become a voter, and lacks the CA key: try again in a moment, or ask another one"}
		}
	}
	return b.Encode(k.Secret)
}

// GiveUp implements adminapi.Cluster.
func (o *Operator) GiveUp(stores []chain.StoreID) error {
	srv := o.server.Load()
	if srv == nil {
		return adminapi.ErrUnavailable
	}
	job := srv.Restore()
	if job == nil {
		return &adminapi.Refusal{Reason: NoRestore}
	}
	return operatorError(job.GiveUp(stores))
}

const NoRestore = "this node is not restoring the masters: ask the one whose directories got `catena restore`"

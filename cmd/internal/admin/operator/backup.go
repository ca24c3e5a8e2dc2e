package operator

import (
	"context"
	"time"

	"catena/cmd/internal/admin/listener"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/node/backup"
)

func init() {
	bind(adminapi.OpBackup, (*Operator).Backup)
	bind(adminapi.OpGiveUp, (*Operator).GiveUp)
}

// Backup handles adminapi.OpBackup. It needs no leader, so the last voter can still save its state.
func (o *Operator) Backup(ctx context.Context, _ adminapi.NoBody) (out adminapi.BackupResponse, err error) {
	srv := o.server.Load()
	if srv == nil {
		return out, adminapi.ErrUnavailable
	}
	if srv.Masters == nil || !srv.Masters.HasVoter() {
		return out, &adminapi.Refusal{Reason: "this node has no voter, so it lacks the masters' state: ask a node that `catena status --verbose` lists under masters"}
	}
	if srv.Keys.IsOutdated() {
		return out, &adminapi.Refusal{Reason: "this node lacks the cluster's newest keys: ask another one, or see docs/secrets.md#lost-keys"}
	}
	k := srv.Keys.Current()
	b := backup.Backup{Created: time.Now().UTC().Truncate(time.Second), State: srv.Masters.Backup(), Keys: k.Unsealed(), RootKey: k.SealedBy(), HasNetwork: srv.Network != nil}
	if b.State == nil {
		return out, adminapi.ErrUnavailable
	}
	if b.HasNetwork {
		if b.CA, err = srv.Network.CA(); err != nil {
			return out, &adminapi.Refusal{Reason: "this node has just become a voter, and lacks the CA key: try again in a moment, or ask another one"}
		}
	}
	out.File, err = b.Encode(k.Secret)
	if err != nil {
		return out, err
	}
	listener.CallOf(ctx).Info("backup of the masters created", "bytes", len(out.File))
	return out, nil
}

// GiveUp handles adminapi.OpGiveUp.
func (o *Operator) GiveUp(ctx context.Context, in adminapi.GiveUpRequest) (out adminapi.GiveUpResponse, err error) {
	srv := o.server.Load()
	if srv == nil {
		return out, adminapi.ErrUnavailable
	}
	job := srv.Restore()
	if job == nil {
		return out, &adminapi.Refusal{Reason: NoRestore}
	}
	if err := job.GiveUp(in.Stores); err != nil {
		return out, operatorError(err)
	}
	listener.CallOf(ctx).Warn("the restore gives up stores; acknowledged writes may be lost", "stores", in.Stores)
	return adminapi.GiveUpResponse{Stores: in.Stores}, nil
}

const NoRestore = "this node is not restoring the masters: ask the one whose directories got `catena recover --backup`"

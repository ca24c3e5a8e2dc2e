package operator

import (
	"context"

	"catena/cmd/internal/admin/listener"
	"catena/cmd/internal/manage/adminapi"
)

func init() {
	bind(adminapi.OpKeys, (*Operator).Keys)
	bind(adminapi.OpReplaceKeys, (*Operator).ReplaceKeys)
}

// Keys handles adminapi.OpKeys.
func (o *Operator) Keys(ctx context.Context, _ adminapi.NoBody) (adminapi.Keys, error) {
	srv := o.server.Load()
	if srv == nil {
		return adminapi.Keys{}, adminapi.ErrUnavailable
	}
	return srv.Keys.Keys(ctx)
}

// ReplaceKeys handles adminapi.OpReplaceKeys.
func (o *Operator) ReplaceKeys(ctx context.Context, in adminapi.ReplaceKeysRequest) (adminapi.Keys, error) {
	listener.CallOf(ctx).Warn("replacing keys", "root_keys", !in.ClusterSecret, "cluster_secret", in.ClusterSecret)
	srv := o.server.Load()
	if srv == nil {
		return adminapi.Keys{}, adminapi.ErrUnavailable
	}
	out, err := srv.Keys.ReplaceKeys(ctx, in)
	return out, operatorError(err)
}

package operator

import (
	"context"

	"catena/cmd/internal/manage/adminapi"
)

// Keys implements adminapi.Cluster.
func (o *Operator) Keys(ctx context.Context) (adminapi.Keys, error) {
	srv := o.server.Load()
	if srv == nil {
		return adminapi.Keys{}, adminapi.ErrUnavailable
	}
	return srv.Keys.Keys(ctx)
}

// ReplaceKeys implements adminapi.Cluster.
func (o *Operator) ReplaceKeys(ctx context.Context, in adminapi.ReplaceKeysRequest) (adminapi.Keys, error) {
	srv := o.server.Load()
	if srv == nil {
		return adminapi.Keys{}, adminapi.ErrUnavailable
	}
	out, err := srv.Keys.ReplaceKeys(ctx, in)
	return out, operatorError(err)
}

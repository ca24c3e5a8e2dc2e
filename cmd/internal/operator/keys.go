package operator

import (
	"context"

	"catena/cmd/internal/admin"
)

// Keys implements admin.Cluster.
func (o *Operator) Keys(ctx context.Context) (admin.Keys, error) {
	srv := o.server.Load()
	if srv == nil {
		return admin.Keys{}, admin.ErrUnavailable
	}
	return srv.Keys.Keys(ctx)
}

// ReplaceKeys implements admin.Cluster.
func (o *Operator) ReplaceKeys(ctx context.Context, in admin.ReplaceKeysRequest) (admin.Keys, error) {
	srv := o.server.Load()
	if srv == nil {
		return admin.Keys{}, admin.ErrUnavailable
	}
	out, err := srv.Keys.ReplaceKeys(ctx, in)
	return out, operatorError(err)
}

package operator

import (
	"context"

	"catena/cmd/internal/admin"
	"catena/cmd/internal/status"
)

// SetRepair implements admin.Cluster.
func (o *Operator) SetRepair(ctx context.Context, in admin.RepairRequest) (admin.RepairSettings, error) {
	srv := o.server.Load()
	if srv == nil {
		return admin.RepairSettings{}, admin.ErrUnavailable
	}
	s, err := srv.Operator.SetRepair(ctx, *in.Command())
	return status.RepairSettingsOf(s), operatorError(err)
}

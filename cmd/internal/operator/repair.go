package operator

import (
	"context"
	"time"

	"catena/cmd/internal/admin"
	"catena/cmd/internal/status"
	"catena/master"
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

// Maintain implements admin.Cluster.
func (o *Operator) Maintain(ctx context.Context, in admin.MaintenanceRequest) (admin.Maintenance, error) {
	srv := o.server.Load()
	if srv == nil {
		return admin.Maintenance{}, admin.ErrUnavailable
	}
	out, err := srv.Operator.Maintain(ctx, master.MaintenanceOrder{
		Host: in.Host, For: time.Duration(in.Seconds) * time.Second, AcceptOutage: in.AcceptOutage, DryRun: in.DryRun,
	})
	if err != nil {
		return admin.Maintenance{}, operatorError(err)
	}
	return status.MaintenanceOf(in.Host, &out), nil
}

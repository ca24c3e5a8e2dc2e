package operator

import (
	"context"
	"time"

	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/manage/adminapi"
	"catena/master"
)

// SetRepair implements adminapi.Cluster.
func (o *Operator) SetRepair(ctx context.Context, in adminapi.RepairRequest) (adminapi.RepairSettings, error) {
	srv := o.server.Load()
	if srv == nil {
		return adminapi.RepairSettings{}, adminapi.ErrUnavailable
	}
	s, err := srv.Operator.SetRepair(ctx, *in.Command())
	return status.RepairSettingsOf(s), operatorError(err)
}

// Maintain implements adminapi.Cluster.
func (o *Operator) Maintain(ctx context.Context, in adminapi.MaintenanceRequest) (adminapi.Maintenance, error) {
	srv := o.server.Load()
	if srv == nil {
		return adminapi.Maintenance{}, adminapi.ErrUnavailable
	}
	out, err := srv.Operator.Maintain(ctx, master.MaintenanceOrder{
		Host: in.Host, For: time.Duration(in.Seconds) * time.Second, AcceptOutage: in.AcceptOutage, DryRun: in.DryRun,
	})
	if err != nil {
		return adminapi.Maintenance{}, operatorError(err)
	}
	return status.MaintenanceOf(in.Host, &out), nil
}

package operator

import (
	"context"
	"time"

	"catena/cmd/internal/admin/listener"
	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/manage/adminapi"
	"catena/master"
)

func init() {
	bind(adminapi.OpRepair, (*Operator).SetRepair)
	bind(adminapi.OpMaintain, (*Operator).Maintain)
}

// SetRepair handles adminapi.OpRepair.
func (o *Operator) SetRepair(ctx context.Context, in adminapi.RepairRequest) (adminapi.RepairSettings, error) {
	srv := o.server.Load()
	if srv == nil {
		return adminapi.RepairSettings{}, adminapi.ErrUnavailable
	}
	s, err := srv.Operator.SetRepair(ctx, *in.Command())
	if err != nil {
		return adminapi.RepairSettings{}, operatorError(err)
	}
	out := status.RepairSettingsOf(s)
	listener.CallOf(ctx).Info("settings of repair changed", "share", out.Share, "cap", out.Cap, "replace_after_seconds", out.ReplaceAfter)
	return out, nil
}

// Maintain handles adminapi.OpMaintain. It returns no error for a stop that is not safe.
func (o *Operator) Maintain(ctx context.Context, in adminapi.MaintenanceRequest) (adminapi.Maintenance, error) {
	srv := o.server.Load()
	if srv == nil {
		return adminapi.Maintenance{}, adminapi.ErrUnavailable
	}
	m, err := srv.Operator.Maintain(ctx, master.MaintenanceOrder{
		Host: in.Host, For: time.Duration(in.Seconds) * time.Second, AcceptOutage: in.AcceptOutage, DryRun: in.DryRun,
	})
	if err != nil {
		return adminapi.Maintenance{}, operatorError(err)
	}
	out := status.MaintenanceOf(in.Host, &m)
	if out.Changed {
		listener.CallOf(ctx).Info("maintenance changed", "host", in.Host, "seconds", in.Seconds, "safe", out.Safe)
	}
	return out, nil
}

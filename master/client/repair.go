package client

import (
	"cmp"
	"context"

	"catena/chain"
	"catena/master"
	"catena/master/state"
)

// SetRepair changes the settings of repair, and returns those that apply afterwards.
func (o Operator) SetRepair(ctx context.Context, c state.SetRepair) (chain.RepairSettings, error) {
	out, err := o.execute(ctx, master.Order{Repair: &c})
	if err != nil || out.Repair == nil {
		return chain.RepairSettings{}, cmp.Or[error](err, errOlderLeader)
	}
	return *out.Repair, nil
}

// Maintain checks whether a host can stop, and begins or ends its maintenance.
func (o Operator) Maintain(ctx context.Context, order master.MaintenanceOrder) (master.MaintenanceOutcome, error) {
	out, err := o.execute(ctx, master.Order{Maintain: &order})
	if err != nil || out.Maintenance == nil {
		return master.MaintenanceOutcome{}, cmp.Or[error](err, errOlderLeader)
	}
	return *out.Maintenance, nil
}

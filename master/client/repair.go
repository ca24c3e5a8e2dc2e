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

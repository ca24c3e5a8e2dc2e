package operator

import (
	"context"
	"reflect"

	"catena/cmd/internal/admin"
	"catena/cmd/internal/status"
	"catena/master"
)

// SetCoding implements admin.Cluster.
func (o *Operator) SetCoding(ctx context.Context, in admin.CodingRequest) (admin.CodingChange, error) {
	srv := o.server.Load()
	if srv == nil {
		return admin.CodingChange{}, admin.ErrUnavailable
	}
	c, err := srv.Operator.SetCoding(ctx, master.CodingOrder{
		Code: in.Code, IsDefault: in.IsDefault, AcceptHostRisk: in.AcceptHostRisk, AcceptWeaker: in.AcceptWeakerCode, DryRun: in.DryRun,
	})
	if err != nil {
		return admin.CodingChange{}, operatorError(err)
	}
	return admin.CodingChange{
		Code: c.Code, IsDefault: c.To.IsDefault, NewGroups: c.NewGroups, TabletFactor: int(c.TabletFactor), Voters: c.Voters,
		Effects: status.CodingEffects(c), Changed: !in.DryRun && !reflect.DeepEqual(c.From, c.To),
	}, nil
}

package operator

import (
	"context"
	"fmt"
	"reflect"

	"catena/chain"
	"catena/cmd/internal/admin/listener"
	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/manage/adminapi"
	"catena/master"
	"catena/master/state"
)

func init() { bind(adminapi.OpCoding, (*Operator).SetCoding) }

// SetCoding handles adminapi.OpCoding.
func (o *Operator) SetCoding(ctx context.Context, in adminapi.CodingRequest) (adminapi.CodingChange, error) {
	if o.server.Load() == nil {
		return adminapi.CodingChange{}, adminapi.ErrUnavailable
	}
	order := master.CodingOrder{
		Code: in.Code, IsDefault: in.IsDefault, MinCoded: chain.Bound(in.MinSize),
		AcceptHostRisk: in.AcceptHostRisk, AcceptWeaker: in.AcceptWeakerCode, DryRun: in.DryRun,
	}
	if in.Convert {
		return o.widen(ctx, order)
	}
	_, out, err := o.setCoding(ctx, order)
	return out, err
}

// setCoding judges an order, and then passes it to the masters.
func (o *Operator) setCoding(ctx context.Context, order master.CodingOrder) (state.CodingChange, adminapi.CodingChange, error) {
	masters, preview := o.server.Load().Operator, order
	preview.DryRun = true
	c, err := masters.SetCoding(ctx, preview)
	if err != nil {
		return c, adminapi.CodingChange{}, operatorError(err)
	}
	after, err := o.judge(ctx, c.After)
	if err == nil && !order.DryRun {
		c, err = masters.SetCoding(ctx, order)
	}
	if err != nil {
		return c, adminapi.CodingChange{}, operatorError(err)
	}
	out := adminapi.CodingChange{
		Code: c.Code, IsDefault: c.To.IsDefault, MinSize: c.To.MinCoded.Bytes(), NewGroups: c.NewGroups, TabletFactor: int(c.TabletFactor), Voters: c.Voters,
		Effects: status.CodingEffects(c), Changed: !order.DryRun && !reflect.DeepEqual(c.From, c.To),
	}
	if c.NewFactor > 0 {
		out.Effects = append(out.Effects, fmt.Sprintf("Small files and the index get %d copies, so that they survive as many losses.", c.NewFactor))
	}
	out.Effects = append(out.Effects, status.Afterwards(after)...)
	if out.Changed {
		listener.CallOf(ctx).Warn("erasure coding changed", "code", out.Code.String(), "default", out.IsDefault, "min_size", out.MinSize)
	}
	return c, out, nil
}

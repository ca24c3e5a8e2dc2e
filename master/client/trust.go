package client

import (
	"context"

	"catena/master"
	"catena/master/state"
)

// ChangeTrust commits a change of the cluster's secrets. With a network, it then waits until this node's map has the change, or ctx ends.
func (o Operator) ChangeTrust(ctx context.Context, c state.ChangeTrust) error {
	out, err := o.execute(ctx, master.Order{Trust: &c})
	switch {
	case err != nil:
		return err
	case out.Version == 0:
		return errOlderLeader
	case o.Client != nil:
		o.Client.current.after(ctx, out.Version-1)
	}
	return nil
}

// SetKeys changes chain.Map.Keys. It is refused unless the present value is from or to.
func (o Operator) SetKeys(ctx context.Context, from, to string) error {
	return o.ChangeTrust(ctx, state.ChangeTrust{Kind: state.SetKeys, From: from, To: to})
}

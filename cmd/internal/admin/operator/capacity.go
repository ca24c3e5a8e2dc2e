package operator

import (
	"context"

	"catena/cmd/internal/admin/status"
	"catena/master"
	"catena/s3api"
)

// Capacity returns the cluster's space in object bytes. It asks all nodes, like `catena status`. It follows SetServer.
func (o *Operator) Capacity(ctx context.Context) (s3api.Capacity, error) {
	srv := o.server.Load()
	st, views, err := srv.masterStatus(ctx)
	if err != nil {
		return s3api.Capacity{}, err
	}
	out := status.Merge(&st, views, srv.Map())
	status.AddCapacity(&out, st.Layout, views)
	u := out.Usable
	if u == nil {
		return s3api.Capacity{}, master.ErrNoLeader // only a leader has a forecast
	}
	return s3api.Capacity{Total: u.Total, Available: u.Free}, nil
}

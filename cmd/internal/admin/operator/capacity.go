package operator

import (
	"context"

	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/manage/adminapi"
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
	if st.Factor == 0 {
		return s3api.Capacity{}, master.ErrNoLeader // only the masters know the factor
	}
	space, coding := adminapi.Total(status.StoresOf(&st, views, srv.Map(), srv.voters(&st))), status.CodingSettings(&st)
	return s3api.Capacity{Total: status.ObjectBytes(space.Used+space.Free, st.Factor, coding), Available: status.ObjectBytes(space.Free, st.Factor, coding)}, nil
}

package main

import (
	"context"

	"catena/chain"
	"catena/cmd/internal/admin"
	"catena/master"
	"catena/s3api"
)

// capacity returns the cluster's space in object bytes. It asks all nodes, like `catena status`.
func (srv *server) capacity(ctx context.Context) (s3api.Capacity, error) {
	st, views, err := srv.masterStatus(ctx)
	if err != nil {
		return s3api.Capacity{}, err
	}
	if st.Factor == 0 {
		return s3api.Capacity{}, master.ErrNoLeader // only the masters know the factor
	}
	space, coding := admin.Total(srv.storesFor(&st, views)), codingSettings(&st)
	return s3api.Capacity{Total: objectBytes(space.Used+space.Free, st.Factor, coding), Available: objectBytes(space.Free, st.Factor, coding)}, nil
}

// objectBytes returns the size of the objects of the default class that fit in some disk space.
func objectBytes(space int64, factor uint8, c chain.Coding) int64 {
	if c.IsDefault {
		return space / int64(c.Code.Width()) * int64(c.Code.K)
	}
	return space / int64(factor)
}

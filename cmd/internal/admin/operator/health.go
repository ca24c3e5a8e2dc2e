package operator

import (
	"context"

	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/manage/adminapi"
)

// Health returns what Status would say about the data of the cluster. It skips the other parts of a status.
func (o *Operator) Health(ctx context.Context) adminapi.SiteHealth {
	srv := o.server.Load()
	if srv == nil || srv.isRemoved() {
		return adminapi.SiteHealth{IsUnsure: true}
	}
	st, views, err := srv.masterStatus(ctx)
	if err != nil { // Status reports it
		return adminapi.SiteHealth{IsUnsure: true}
	}
	out := status.Merge(&st, views, srv.Map())
	status.AddRestore(&out, srv.Restore())
	out.DamagedObjects, out.MalformedRows = o.damagedObjects(ctx, views), o.malformedRows(ctx, views)
	return status.HealthOf(out)
}

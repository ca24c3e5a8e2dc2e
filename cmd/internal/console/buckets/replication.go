package buckets

import (
	"io"
	"time"

	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/console/web"
	"catena/cmd/internal/manage/adminapi"
	"catena/s3api/bucketsetting"
)

// replication is what the user may know of a bucket's copies. Only operators see their addresses and states.
type replication struct {
	setting[adminapi.Replications]
}

// Replication reads the copies of the bucket at other sites.
func (b bucket) Replication() (r replication) {
	if !b.User.IsOperator {
		r.IsSet = read(b, bucketsetting.Replication, io.ReadAll).IsSet
		return r
	}
	r.Value, r.Err = adminapi.OpReplications.Call(b.Context(), b.cfg.API.Direct(b.Caller()), adminapi.ReplicationsRequest{Bucket: b.Name})
	return r
}

// Badge returns the condition of a copy, as the page Replication has it.
func (replication) Badge(report adminapi.ReplicationStatus) badge {
	level, condition := status.CopyCondition(report, time.Now())
	return badge{Label: condition, Tone: web.Tone(level)}
}

package migrate

import (
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/migrate/plan"
)

func countOf(v plan.Version) adminapi.ProgressCount {
	return adminapi.ProgressCount{Objects: 1, Bytes: v.Size}
}

package replication

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/admin/status"
	"catena/cmd/internal/manage/adminapi"
)

func TestASiteThatWaitsForALostStandbyNamesTheWayOut(t *testing.T) {
	away := []string{"connection refused"}
	for _, source := range []*adminapi.SourceStatus{
		{State: adminapi.SiteRetired},
		{State: adminapi.SiteHandedOver, Problems: away},
		{State: adminapi.SiteResuming, Problems: away},
	} {
		require.Contains(t, formatSource(source), "unpair --force", source.State)
		findings := status.ReplicationFindings(&adminapi.ReplicationOverview{Source: source})
		require.Contains(t, findings[0].Step, "unpair --force", source.State)
	}
}

package status

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/manage/adminapi"
)

func TestStatusNamesAuditLogsAndDamagedIdentities(t *testing.T) {
	var st adminapi.Status
	addAccessProblems(&st, &ClusterView{Nodes: map[chain.NodeID]*NodeView{
		{1}: {DamagedIdentities: 2}, {2}: {DamagedIdentities: 2, AuditLogError: "disk full"},
	}})
	var b strings.Builder
	require.NoError(t, Print(&b, st, false))
	require.Len(t, st.AuditLogErrors, 1)
	require.Contains(t, b.String(), "node 02000000: disk full")
	require.Contains(t, b.String(), "The log names 2 records")
}

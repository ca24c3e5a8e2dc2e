package status

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/manage/adminapi"
)

func TestThreeHostsAreNotToldToRunThreeHosts(t *testing.T) {
	st := adminapi.Status{Leader: "leader", VotersWanted: 5}
	for _, host := range []string{"h1", "h2", "h3"} {
		st.Nodes = append(st.Nodes, adminapi.Node{ID: host, Host: host, Roles: []string{"master", "objectd"}})
	}
	for _, node := range []string{"h1", "h1", "h1", "h2", "h3"} {
		st.Masters = append(st.Masters, adminapi.Master{Node: node})
	}
	step := func() string {
		all := setupFindings(st)
		i := slices.IndexFunc(all, func(f Finding) bool { return f.Kind == "records_share_host" })
		require.NotEqual(t, -1, i)
		return all[i].Step
	}
	require.Contains(t, step(), "add a disk to another host")

	st.Nodes[2].Roles = []string{"objectd"}
	require.Contains(t, step(), "on three hosts")
}

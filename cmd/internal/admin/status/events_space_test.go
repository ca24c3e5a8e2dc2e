package status

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/manage/adminapi"
)

func TestAdviceForShortSpaceNamesTheBacklogs(t *testing.T) {
	st := adminapi.Status{Events: eventsWith("webhook", adminapi.TargetState{BacklogBytes: 100}), Stores: []adminapi.Store{
		{Alive: true, Replicas: 1, Full: true, Next: "delete objects"},
		{Alive: true, Replicas: 1, Space: &adminapi.Space{NearlyFull: true}},
		{Alive: true, Replicas: 1, Space: &adminapi.Space{}},
	}}
	AddBacklogAdvice(&st)
	require.Equal(t, "delete objects", st.Stores[0].Next, "a small backlog is no cause")

	st.Events.Targets[0].BacklogBytes = 5 << 20
	st.Events.Targets = append(st.Events.Targets, eventsWith("queue", adminapi.TargetState{BacklogBytes: 20 << 20}).Targets...)
	AddBacklogAdvice(&st)
	require.Regexp(t, `^delete objects; events .* 25.0MiB .*hook:queue take its 20.0MiB.*events remove hook:queue`, st.Stores[0].Next)
	require.Regexp(t, `^events .* 25.0MiB `, st.Stores[1].Next)
	require.Empty(t, st.Stores[2].Next)
}

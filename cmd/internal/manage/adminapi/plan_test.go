package adminapi

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPlanRequests(t *testing.T) {
	id, disk := strings.Repeat("a", 32), ProposedStore{Capacity: 1, Host: "h"}
	for _, tt := range []struct {
		in   PlanRequest
		want string
	}{
		{PlanRequest{Action: "empty"}, "unknown action"},
		{PlanRequest{Action: ActionDrain}, "either stores or a node"},
		{PlanRequest{Action: ActionRemove, Stores: []string{id}, Node: id}, "either stores or a node"},
		{PlanRequest{Action: ActionStop, Node: id}, "other actions take neither"},
		{PlanRequest{Action: ActionDrain, Stores: []string{"aaaa"}}, "not the id of a store"},
		{PlanRequest{Action: ActionCancel, Node: strings.Repeat("0", 32)}, "not the id of a node"},
		{PlanRequest{Action: ActionFactor, Factor: 1}, "needs dry_run"}, // it would skip the confirmation of data loss
		{PlanRequest{Action: ActionFactor, Factor: -1, DryRun: true}, "at least 1"},
		{PlanRequest{Action: ActionAdd, Add: []ProposedStore{disk}}, "needs dry_run"},
		{PlanRequest{Action: ActionAdd, Add: make([]ProposedStore, 101), DryRun: true}, "1 to 100 stores"},
		{PlanRequest{Action: ActionAdd, Add: []ProposedStore{{Host: "h"}}, DryRun: true}, "needs capacity_bytes"},
	} {
		require.ErrorContains(t, tt.in.Validate(), tt.want, "%+v", tt.in)
	}
	for _, in := range []PlanRequest{{}, {Action: ActionRemove, Node: id, DryRun: true}, {Action: ActionStop}} {
		require.NoError(t, in.Validate())
	}
}

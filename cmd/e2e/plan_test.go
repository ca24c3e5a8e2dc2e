package e2e

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/manage/adminapi"
)

func TestOnlyChangesOfThePlanAreLogged(t *testing.T) {
	n := newNode(t, t.TempDir(), "server", "a").startAlone()
	for _, in := range []adminapi.PlanRequest{{}, {Action: adminapi.ActionStop, DryRun: true}, {Action: adminapi.ActionStop}, {Action: adminapi.ActionResume}} {
		_, err := adminapi.OpPlan.Call(t.Context(), n.AdminClient(), in)
		require.NoError(t, err)
	}
	// The log is written in order, so the last change shows that the earlier lines have arrived.
	require.Eventually(t, func() bool { return n.log.Matches(`plan changed.*"resume"`) }, time.Minute, 10*time.Millisecond)
	require.Equal(t, 2, strings.Count(n.log.String(), "plan changed"))
}

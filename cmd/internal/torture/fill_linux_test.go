package torture

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/campaign"
)

func TestAShortTrialDoesNotCompleteAFillScenario(t *testing.T) {
	slice := func(name string, fills float64) campaign.Line {
		return campaign.Line{Detail: map[string]any{"scenarios": map[string]any{name: []any{}}, fillsPerScenario: fills}}
	}
	pending, err := pendingFills(Config{Recorded: []campaign.Line{slice("last-block", 1), slice("resync", 5)}}, 5)
	require.NoError(t, err)
	require.Equal(t, []string{"last-block", "compaction", "small-store"}, pending)
}

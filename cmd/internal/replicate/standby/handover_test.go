package standby

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/manage/adminapi"
)

func TestAHandoverThatCannotEndDoesNotBegin(t *testing.T) {
	for words, obstruct := range map[string]func(*site){
		"first copy": func(a *site) { a.fill("new", "key") },
		"paused":     func(a *site) { require.NoError(a.t, a.cfg.Replications.SetPaused(a.t.Context(), "data", "", true)) },
		"held":       func(a *site) { a.recoveries.Add(1) },
	} {
		t.Run(words, func(t *testing.T) {
			a, _ := newPair(t)
			obstruct(a)
			require.ErrorContains(t, a.ChangeSource(t.Context(), adminapi.ChangeSource{Action: adminapi.HandOver, LeaveFailed: true}), words)
			a.sender.step(t.Context())
			a.put("data", "still writable")
		})
	}
}

func TestExceptionsAreBounded(t *testing.T) {
	for _, key := range []string{"short", strings.Repeat("k", 1024), strings.Repeat("<", 1024)} {
		e := &adminapi.Exceptions{Changes: 50, Keys: slices.Repeat([]adminapi.ReplicationFinding{{Key: key}}, 50)}
		trimExceptions(e)
		text, err := json.Marshal(e.Keys)
		require.NoError(t, err)
		require.LessOrEqual(t, len(text), maxExceptionBytes)
		require.LessOrEqual(t, len(e.Keys), maxExceptions)
		require.Contains(t, e.String(), "50 failed changes")
	}
}

func TestAPromotionCountsWhatAFirstCopyHasMissed(t *testing.T) {
	t.Parallel()
	a, b := newSite(t, "a"), newSite(t, "b")
	a.fill("data", "one", "two")
	b.follow(a)
	b.promote(adminapi.PromoteRequest{})
	a.goBack(b)
	a.needsRecount.Store(false)
	require.NoError(t, keptCountRecord.write(t.Context(), a.records, nil))
	require.EqualValues(t, 2, a.promote(adminapi.PromoteRequest{}).Kept.OnlyCopies)
}

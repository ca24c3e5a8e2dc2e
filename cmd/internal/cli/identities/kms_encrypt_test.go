package identities

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/manage/adminapi"
)

// An older gateway reports a finished job too, but has erased nothing.
func TestOnlyAnErasedJobIsCalledFinished(t *testing.T) {
	var job adminapi.EncryptJob
	require.NoError(t, json.Unmarshal([]byte(`{"started":"2027-01-01T00:00:00Z","finished":"2027-01-01T00:01:00Z","encrypted":1,"failed":0}`), &job))
	require.Regexp(t, "^stopped .*\n.*older release", encryptionText("b", job))
	require.Empty(t, encryptionAdvice("b", job))
	job.Erased = true
	require.Regexp(t, "^finished ", encryptionText("b", job))
	require.Contains(t, encryptionAdvice("b", job), "No file")
}

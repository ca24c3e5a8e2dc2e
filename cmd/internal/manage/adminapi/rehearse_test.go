package adminapi

import (
	"context"
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRehearsalAtAnEarlierReleaseChecksNothing(t *testing.T) {
	c := Client{direct: func(_ context.Context, _, path string, body []byte) ([]byte, error) {
		require.Less(t, len(body), maxBody)
		return nil, responseError(path, http.StatusNotFound, []byte(`{"code": "not_found"}`))
	}}
	out, err := c.Rehearse(t.Context(), RehearseRequest{Changes: make([]IAMChange, maxBody)})
	require.NoError(t, err)
	require.Zero(t, out.Checked)
}

func TestRehearsalSendsWhatFits(t *testing.T) {
	c := Client{direct: func(_ context.Context, _, path string, body []byte) ([]byte, error) {
		require.LessOrEqual(t, len(body), bodyLimit(path))
		var in RehearseRequest
		require.NoError(t, decodeStrict(body, &in))
		return json.Marshal(RehearseResponse{Checked: len(in.Changes)})
	}}
	half := IAMChange{Action: strings.Repeat("x", maxRehearsalBody/2)}
	out, err := c.Rehearse(t.Context(), RehearseRequest{Changes: []IAMChange{{}, half, half, {}}})
	require.NoError(t, err)
	require.Equal(t, 2, out.Checked)
}

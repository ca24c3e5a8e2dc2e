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
	c := Client{Direct: func(_ context.Context, r *Route, body []byte) ([]byte, error) {
		require.Less(t, len(body), DefaultMaxBody)
		return nil, responseError(r, http.StatusNotFound, []byte(`{"code": "not_found"}`))
	}}
	out, err := Rehearse(t.Context(), c, RehearseRequest{Changes: make([]IAMChange, DefaultMaxBody)})
	require.NoError(t, err)
	require.Zero(t, out.Checked)
}

func TestRehearsalSendsWhatFits(t *testing.T) {
	c := Client{Direct: func(_ context.Context, r *Route, body []byte) ([]byte, error) {
		require.LessOrEqual(t, len(body), r.MaxBody)
		var in RehearseRequest
		require.NoError(t, json.Unmarshal(body, &in))
		return json.Marshal(RehearseResponse{Checked: len(in.Changes)})
	}}
	half := IAMChange{Action: strings.Repeat("x", OpRehearse.MaxBody/2)}
	out, err := Rehearse(t.Context(), c, RehearseRequest{Changes: []IAMChange{{}, half, half, {}}})
	require.NoError(t, err)
	require.Equal(t, 2, out.Checked)
}

package adminapi

import (
	"context"
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
)

func (f *fakeCluster) NewToken(ttl time.Duration, roles chain.Roles) (string, error) {
	return fmt.Sprintf("secret for %s and %s", ttl, roles), f.err
}

func (f *fakeCluster) Upgrade(context.Context, []chain.NodeID) (UpgradeResponse, error) {
	return UpgradeResponse{From: 1, To: 2}, f.err
}

func TestTokenAndUpgrade(t *testing.T) {
	var log strings.Builder
	srv := httptest.NewServer(newTestAPI(t, &fakeCluster{}, &log))
	defer srv.Close()
	c := Client{Addr: srv.Listener.Addr().String(), Access: "OPERATOR", Secret: "hush-hush-77", Now: func() time.Time { return noon }}

	token, err := OpToken.Call(t.Context(), c, TokenRequest{Seconds: 60, Roles: []string{"s3api", "master"}})
	require.NoError(t, err)
	require.Equal(t, TokenResponse{"secret for 1m0s and master,s3api", noon.Add(time.Minute)}, token)
	for want, in := range map[string]TokenRequest{
		"lifetime": {Roles: []string{"master"}}, "between 1s and": {1 << 62, []string{"master"}},
		"needs a role": {Seconds: 1}, "unknown role": {1, []string{"server"}},
	} {
		_, err := OpToken.Call(t.Context(), c, in)
		require.ErrorContains(t, err, want)
	}
	levels, err := OpUpgrade.Call(t.Context(), c, UpgradeRequest{})
	require.NoError(t, err)
	require.Equal(t, UpgradeResponse{From: 1, To: 2}, levels)
	srv.Close()
	require.NotContains(t, log.String(), "secret for")
}

package operate

import (
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/fixture"
)

func TestAKeyCannotAddLinesToTheErrorOfAConversion(t *testing.T) {
	err := withContinuation(errors.New("failed"), adminapi.ConvertRequest{After: "a\nTo repair, run this"})
	require.EqualError(t, err, "failed\nThe work is unfinished. Run the command again")
}

func TestStatusAsJSONHasNoControlCharacters(t *testing.T) {
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_ = json.NewEncoder(w).Encode(adminapi.Node{Error: fixture.Hostile})
	}))
	defer srv.Close()
	var out strings.Builder
	require.NoError(t, printStatusJSON(t.Context(), &out, adminapi.Client{Addr: srv.Listener.Addr().String(), Access: "a", Secret: "s", Now: time.Now}))
	require.Contains(t, out.String(), `"\u001b]52;c;cm0=\u0007\u009b2J\r"`)
}

func TestForcingAllChainsLeavesPositionsAlone(t *testing.T) {
	r := adminapi.Replica{Store: chain.StoreID{1}}
	for kind, want := range map[chain.Kind]int{chain.KindData: 1, chain.KindCoded: 0} {
		c := adminapi.Chain{Kind: kind.String(), Down: true, Recoverable: []adminapi.Replica{r}}
		if kind == chain.KindCoded {
			c.Group = 10
		}
		require.Len(t, forceRequestsFor(adminapi.Status{Trouble: []adminapi.Chain{c}}, adminapi.ForceRequest{}, r.Store.String()), want, kind)
	}
}

package adminapi

import (
	"context"
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/master/state"
)

func (f *fakeCluster) ChangeTrust(context.Context, state.ChangeTrust) error { return f.err }

func TestTrustTakesOnlyTheOrdersOfOperators(t *testing.T) {
	a := &API{cfg: APIConfig{Cluster: &fakeCluster{}, Log: slog.New(slog.DiscardHandler)}}
	node := `,"node":"` + strings.Repeat("1", 32) + `"`
	for fields, isValid := range map[string]bool{
		`"revoke_ca"`: true, `"lock_node"` + node: true,
		`"revoke_ca"` + node: false, `"lock_node"`: false, `"set_ca"`: false, `"set_credentials"` + node: false, `"set_keys"`: false, `""`: false,
	} {
		_, err := a.trust(t.Context(), "root", []byte(`{"action":`+fields+`}`))
		require.Equal(t, isValid, err == nil, "%s: %v", fields, err)
	}
}

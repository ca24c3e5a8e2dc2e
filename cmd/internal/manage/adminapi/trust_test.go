package adminapi

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTrustTakesOnlyTheOrdersOfOperators(t *testing.T) {
	node := `,"node":"` + strings.Repeat("1", 32) + `"`
	for fields, isValid := range map[string]bool{
		`"revoke_ca"`: true, `"lock_node"` + node: true,
		`"revoke_ca"` + node: false, `"lock_node"`: false, `"set_ca"`: false, `"set_credentials"` + node: false, `"set_keys"`: false, `""`: false,
	} {
		var in TrustRequest
		require.NoError(t, json.Unmarshal([]byte(`{"action":`+fields+`}`), &in))
		err := in.Validate()
		require.Equal(t, isValid, err == nil, "%s: %v", fields, err)
	}
}

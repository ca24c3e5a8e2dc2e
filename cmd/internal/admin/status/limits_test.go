package status

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/manage/adminapi"
)

func TestStatusWarnsAtTheSoftLimit(t *testing.T) {
	text := func(nearlyFull, full bool) string {
		var b strings.Builder
		sp := &adminapi.Space{NearlyFull: nearlyFull, Free: 10 << 20, Kept: 20 << 20, Dead: 30 << 20}
		printStores(&b, adminapi.Status{Stores: []adminapi.Store{{ID: "0123456789", State: "live", Alive: true, Full: full, Space: sp}}})
		return b.String()
	}
	require.Regexp(t, `01234567 is nearly full: 10\S+ is free, and 20\S+ more is reserved for deletes\n`, text(true, false))
	require.NotContains(t, text(false, false), "nearly full")
	require.NotContains(t, text(true, true), "nearly full")
}

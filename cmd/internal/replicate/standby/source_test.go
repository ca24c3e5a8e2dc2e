package standby

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/manage/adminapi"
)

func TestARetiredSiteNamesTheWayOutThatWorks(t *testing.T) {
	a, b := newPair(t, "key")
	b.promote(adminapi.PromoteRequest{})
	a.sendUntil(func() bool { return a.status().Source.State == adminapi.SiteRetired })
	for _, action := range []string{adminapi.HandOver, adminapi.CancelHandover, adminapi.Unpair} {
		require.ErrorContains(t, a.ChangeSource(t.Context(), adminapi.ChangeSource{Action: action}), "--force", action)
	}

	require.NoError(t, a.ChangeSource(t.Context(), adminapi.ChangeSource{Action: adminapi.Unpair, Force: true}))
	a.put("data", "later")
	rebuilt := newSite(t, "rebuilt")
	rebuilt.follow(a)
	rebuilt.awaitCopy(a)
	require.Equal(t, []string{"key", "later"}, rebuilt.keys("data"))
}

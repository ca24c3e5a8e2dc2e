package standby

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/s3api/bucketsetting"
	"catena/s3api/objects"
)

func TestEveryStoredSettingReachesTheStandby(t *testing.T) {
	a, b := newPair(t)
	for _, s := range bucketsetting.All {
		if s.Stored == "" {
			continue
		}
		require.Contains(t, copiedSettings, s.Stored)
		for _, value := range []string{"a value", ""} {
			require.NoError(t, a.cfg.Backend.PutSetting(t.Context(), objects.PutSetting{Bucket: "data", Name: s.Stored, Value: []byte(value)}))
			a.sendUntil(func() bool {
				stored, err := b.cfg.Backend.Setting(t.Context(), "data", s.Stored)
				return err == nil && string(stored.Value) == value
			})
		}
	}
}

func TestAStandbyStoresNoWebsiteBeforeItsUpgrade(t *testing.T) {
	a, b := newPair(t)
	b.feature.Store(chain.FeatureWebsites - 1)
	name := bucketsetting.Website.Stored
	require.NoError(t, a.cfg.Backend.PutSetting(t.Context(), objects.PutSetting{Bucket: "data", Name: name, Value: []byte("a value")}))
	a.put("data", "key")
	a.sendUntil(func() bool { return len(b.keys("data")) == 1 && len(a.status().Source.Problems) > 0 })
	require.Contains(t, a.status().Source.Problems[0], "catena upgrade")
	stored, err := b.cfg.Backend.Setting(t.Context(), "data", name)
	require.NoError(t, err)
	require.Empty(t, stored.Value)
}

package standby

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/replicate/replica"
)

func (s *site) setLenient(bucket string, isLenient bool) {
	_, err := s.cfg.Backend.SetLenient(s.t.Context(), bucket, isLenient, false)
	require.NoError(s.t, err)
	s.cfg.Authorizer.Forget(bucket)
}

func (s *site) isLenient(bucket string) bool {
	b, err := s.cfg.Backend.Bucket(s.t.Context(), bucket)
	require.NoError(s.t, err)
	return b.IsLenient
}

func TestAStandbyFollowsLeniencyOnceItIsUpgraded(t *testing.T) {
	a, b := newPair(t)
	b.feature.Store(chain.FeatureLeniency - 1)
	a.setLenient("data", true)
	a.put("data", "/key")
	a.sendUntil(func() bool { return len(b.keys("data")) == 1 && len(a.status().Source.Problems) > 0 })
	require.Contains(t, a.status().Source.Problems[0], "catena upgrade")
	require.False(t, b.isLenient("data"))

	b.feature.Store(chain.FeatureLeniency)
	a.sendUntil(func() bool { return b.isLenient("data") })

	a.setLenient("data", false)
	a.put("data", "/key")
	a.sendUntil(func() bool { return len(b.keys("data")) == 2 })
	require.Equal(t, []string{"/key", "key"}, b.keys("data"))
	require.False(t, b.isLenient("data"))
}

func TestAReturnToATimeBringsBackItsLeniencyAndItsKeys(t *testing.T) {
	t.Parallel()
	a, b := newSite(t, "a"), newSite(t, "b")
	a.fill("data", "/key")
	a.fill("app", "key")
	a.setLenient("app", true)
	b.follow(a)
	_, err := inboundRecord.update(t.Context(), b.records, func(in *inbound) (*inbound, error) {
		in.Keep = time.Hour
		return in, nil
	})
	require.NoError(t, err)
	b.awaitCopy(a)
	before := now()
	time.Sleep(10 * time.Millisecond)

	a.remove("data", "/key")
	a.setLenient("data", true)
	a.sendUntil(func() bool { return b.isLenient("data") })
	require.Empty(t, b.keys("data"))

	b.promote(adminapi.PromoteRequest{At: before})
	require.Equal(t, []string{"/key"}, b.keys("data"))
	require.False(t, b.isLenient("data"))
	require.True(t, b.isLenient("app"))
}

func TestASingleReplicaFollowsLeniency(t *testing.T) {
	t.Parallel()
	b := newSite(t, "b")
	client, closeAll, err := connect(&outbound{Endpoint: b.endpoint, AccessKey: b.admin.ID}, b.admin.Secret)
	require.NoError(t, err)
	defer closeAll()
	for _, want := range []bool{true, false} {
		_, err = client.Call(t.Context(), replica.OpOpen, replica.Call{Bucket: replica.Bucket{Name: "copy", Source: "other", IsLenient: want}})
		require.NoError(t, err)
		require.Equal(t, want, b.isLenient("copy"))
	}
}

// A standby of release 0.4 stores the catalog, and skips the leniency in it.
func TestAHandoverAppliesWhatTheStandbyHasSkipped(t *testing.T) {
	a, b := newPair(t)
	a.setLenient("data", true)
	a.sendUntil(func() bool { return b.isLenient("data") })
	b.setLenient("data", false)
	require.NoError(t, a.ChangeSource(t.Context(), adminapi.ChangeSource{Action: adminapi.HandOver}))
	a.sendUntil(func() bool { return a.status().Source.State == adminapi.SiteHandedOver })
	require.True(t, b.isLenient("data"))
}

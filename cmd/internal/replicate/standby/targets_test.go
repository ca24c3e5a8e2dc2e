package standby

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/events/target"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/replicate"
	"catena/cmd/internal/replicate/rule"
	"catena/cmd/internal/replicate/waiting"
)

// copyTo adds a single replica of the bucket "data", and returns the name under which it waits.
func (s *site) copyTo(other *site, bucket string) string {
	s.t.Helper()
	r := rule.Replication{Bucket: "data", Rules: rule.Rules{{}}, Target: rule.Target{Endpoint: other.endpoint, Bucket: bucket, AccessKey: other.admin.ID}}
	_, err := s.cfg.Replications.Put(s.t.Context(), r, other.admin.Secret, replicate.PutOptions{})
	require.NoError(s.t, err)
	return "data@" + other.endpoint + "/" + bucket
}

func (s *site) waitingNames() (names []string) {
	for _, t := range s.status().Waiting {
		names = append(names, t.Name)
	}
	return names
}

func TestTargetsWaitAsTheyWereAtTheTimeOfThePromotion(t *testing.T) {
	a, b := newPair(t, "key")
	_, err := inboundRecord.update(t.Context(), b.records, func(in *inbound) (*inbound, error) { in.Keep = time.Hour; return in, nil })
	require.NoError(t, err)
	c := newSite(t, "c")
	first := a.copyTo(c, "first")
	b.awaitCopy(a)
	before := now()
	require.NoError(t, a.cfg.Replications.Remove(t.Context(), "data", c.endpoint))
	second := a.copyTo(c, "second")
	b.awaitCopy(a)
	require.Equal(t, []string{second}, b.waitingNames())

	b.promote(adminapi.PromoteRequest{At: before})
	require.Equal(t, []string{first}, b.waitingNames())
	active, err := b.cfg.Replications.List(t.Context(), "")
	require.NoError(t, err)
	require.Empty(t, active)
}

func TestATargetIsNotEnabledForALaterBucketOfItsName(t *testing.T) {
	a, b := newPair(t)
	name := a.copyTo(newSite(t, "c"), "copy")
	b.awaitCopy(a)
	b.promote(adminapi.PromoteRequest{})
	owner, err := minio.New(b.s3.EndpointURL().Host, &minio.Options{Creds: credentials.NewStaticV4(a.admin.ID, a.admin.Secret, ""), Region: "us-east-1"})
	require.NoError(t, err)
	require.NoError(t, owner.RemoveBucket(t.Context(), "data"))
	b.fill("data", "private")
	err = b.ResolveWaiting(t.Context(), adminapi.WaitingTargetRequest{Name: name, IsConfirmed: true}, func(Waiting) error { return nil })
	require.ErrorContains(t, err, "no target")
}

func TestGoingBackLosesNoTargetAndRunsNone(t *testing.T) {
	a, b := newPair(t, "key")
	c := newSite(t, "c")
	sent := a.copyTo(c, "sent")
	b.awaitCopy(a)
	b.promote(adminapi.PromoteRequest{})
	unsent := a.copyTo(c, "unsent")
	a.goBack(b)
	require.Equal(t, []string{sent, unsent}, a.waitingNames())
	active, err := a.cfg.Replications.List(t.Context(), "")
	require.NoError(t, err)
	require.Empty(t, active)

	require.NoError(t, b.ResolveWaiting(t.Context(), adminapi.WaitingTargetRequest{Name: sent, Discard: true}, nil))
	a.awaitCopy(b)
	require.Equal(t, []string{unsent}, a.waitingNames())
}

func TestAStandbyGetsTargetsOnlyAfterItsUpgrade(t *testing.T) {
	a, b := newPair(t)
	b.feature.Store(chain.FeatureSwitch - 1)
	name := a.copyTo(newSite(t, "c"), "copy")
	b.awaitCopy(a)
	require.Empty(t, b.waitingNames())
	b.feature.Store(chain.FeatureSwitch)
	b.awaitCopy(a)
	require.Equal(t, []string{name}, b.waitingNames())
}

func TestAStandbyStoresOnlySoManyTargets(t *testing.T) {
	_, b := newPair(t)
	in, err := inboundRecord.read(t.Context(), b.records)
	require.NoError(t, err)
	var many []waiting.Target
	for i := range 10 {
		many = append(many, waiting.Target{Events: &target.Target{Name: fmt.Sprint(i), Options: map[string]string{"comment": strings.Repeat("x", 600<<10)}}})
	}
	a := &applier{Service: b.Service, in: in}
	require.NoError(t, a.applyTargets(t.Context(), many))
	require.Len(t, b.waitingNames(), 6)
	require.Len(t, a.problems, 4)
}

package standby

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/manage/adminapi"
)

// probeWith returns the error that a source gets for a credential.
func (s *site) probeWith(keys adminapi.StandbyKeys) error {
	return probe(s.t.Context(), &outbound{Endpoint: s.endpoint, Standby: keys.Standby, AccessKey: keys.AccessKey}, keys.SecretKey)
}

// pairHalfWay is like a command that fails after the source's probe.
func (s *site) pairHalfWay(source *site) adminapi.StandbyKeys {
	s.t.Helper()
	keys, err := s.accept(source.status().Identity, false)
	require.NoError(s.t, err)
	require.NoError(s.t, s.probeWith(keys))
	return keys
}

func TestAnEarlierKeyWorksUntilTheSourceUsesALaterOne(t *testing.T) {
	a, b := newPair(t)
	stored := b.follow(a) // no round has used it yet
	unused := []adminapi.StandbyKeys{b.pairHalfWay(a), b.pairHalfWay(a)}
	require.NoError(t, b.probeWith(stored))
	a.put("data", "key")
	b.awaitCopy(a)
	require.Equal(t, []string{"key"}, b.keys("data"))

	last := b.follow(a)
	b.awaitCopy(a)
	require.NoError(t, b.probeWith(last))
	for _, keys := range append(unused, stored) {
		require.ErrorContains(t, b.probeWith(keys), "InvalidAccessKeyId")
	}
}

func TestASourceLearnsOfAPromotionAfterAFailedPairing(t *testing.T) {
	a, b := newPair(t)
	b.promote(adminapi.PromoteRequest{})
	a.goBack(b) // the keys of the first account, and so those of the pairing, are now subject to DisableKeys
	a.pairHalfWay(b)
	a.promote(adminapi.PromoteRequest{DisableKeys: true})
	b.sender.step(t.Context())
	require.Equal(t, adminapi.SiteRetired, b.status().Source.State)
}

func TestANewPairingEndsAllEarlierKeys(t *testing.T) {
	a, b := newPair(t)
	earlier := []adminapi.StandbyKeys{b.follow(a), b.pairHalfWay(a)}
	b.promote(adminapi.PromoteRequest{})
	_, err := b.accept(newSite(t, "other").status().Identity, true)
	require.NoError(t, err)
	for _, keys := range earlier {
		require.ErrorContains(t, b.probeWith(keys), "InvalidAccessKeyId")
	}
}

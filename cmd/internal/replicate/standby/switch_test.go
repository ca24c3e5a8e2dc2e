package standby

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/manage/adminapi"
	"catena/s3api/iam"
	"catena/s3api/sigv4"
)

// switchToken returns the id of a token, after it has replaced the admin credentials like the command.
func (s *site) switchToken() string {
	s.t.Helper()
	require.NoError(s.t, s.WithholdAdmin(s.t.Context()))
	s.replaceAdmin()
	return s.token(adminapi.SiteTokenRequest{IsForSwitch: true})
}

func (s *site) token(q adminapi.SiteTokenRequest) string {
	s.t.Helper()
	made, err := s.NewToken(s.t.Context(), q)
	require.NoError(s.t, err)
	token, err := adminapi.ParseToken(made.Token)
	require.NoError(s.t, err)
	return token.ID
}

func (s *site) askWith(id string, other *site, action string) (adminapi.TokenReply, error) {
	return other.CallWithToken(s.t.Context(), id, adminapi.TokenCall{Action: action, IsForSwitch: true, Caller: s.status().Identity})
}

func TestATokenAllowsOnlyWhatItsMakerHas(t *testing.T) {
	a, b := newPair(t)
	ctx := t.Context()
	_, err := a.NewToken(ctx, adminapi.SiteTokenRequest{IsForSwitch: true})
	require.True(t, adminapi.HasCause(err, adminapi.CauseAdminIsCopied), err)

	id := a.token(adminapi.SiteTokenRequest{})
	for _, action := range []string{adminapi.HandOver, adminapi.CancelHandover, adminapi.AcceptSite, adminapi.Unpair} {
		for _, isForSwitch := range []bool{false, true} {
			_, err := a.CallWithToken(ctx, id, adminapi.TokenCall{Action: action, IsForSwitch: isForSwitch, Caller: b.status().Identity})
			require.ErrorContains(t, err, "only for a pairing")
		}
	}

	id = a.switchToken()
	_, err = b.askWith(id, a, adminapi.Unpair)
	require.ErrorContains(t, err, "unknown action")
	redirection := adminapi.Pairing{Endpoint: a.endpoint, Keys: adminapi.StandbyKeys{Standby: "b", Pairing: "other"}}
	_, err = a.CallWithToken(ctx, id, adminapi.TokenCall{Action: adminapi.PairSite, IsForSwitch: true, Caller: b.status().Identity, Pairing: redirection})
	require.ErrorContains(t, err, "has a standby already")
	redirection.Endpoint, redirection.CA = b.endpoint, "another CA"
	_, err = a.CallWithToken(ctx, id, adminapi.TokenCall{Action: adminapi.PairSite, IsForSwitch: true, Caller: b.status().Identity, Pairing: redirection})
	require.ErrorContains(t, err, "has a standby already")
	liar := adminapi.SiteIdentity{ID: "b", FirstAccount: b.cfg.FirstAccount, PromotedFrom: "a"}
	_, err = a.CallWithToken(ctx, id, adminapi.TokenCall{Action: adminapi.AcceptSite, IsForSwitch: true, Caller: liar})
	require.ErrorContains(t, err, "has not learned of the promotion")

	_, err = tokenRecord.update(ctx, a.records, func(t *token) (*token, error) {
		t.Expires = now().Add(-time.Second)
		return t, nil
	})
	require.NoError(t, err)
	_, err = b.askWith(id, a, adminapi.HandOver)
	require.Equal(t, errBadToken, err)
	require.Equal(t, adminapi.SiteSending, a.status().Source.State)
}

func TestNothingOfASwitchIsStoredBelowItsFeatureLevel(t *testing.T) {
	t.Parallel()
	s := newSite(t, "a")
	s.cfg.Feature = func() uint32 { return chain.FeatureSwitch - 1 }
	_, err := s.NewToken(t.Context(), adminapi.SiteTokenRequest{})
	for _, err := range []error{err, s.WithholdAdmin(t.Context()), s.Remember(t.Context(), adminapi.OtherSite{ID: "b"})} {
		require.ErrorContains(t, err, "catena upgrade")
	}
	require.False(t, s.status().CanSwitch)
}

func TestASwitchDoesNotPromoteAfterACancelledHandover(t *testing.T) {
	a, b := newPair(t, "key")
	id := a.switchToken()
	for _, step := range [][2]string{{adminapi.HandOver, adminapi.SiteHandedOver}, {adminapi.CancelHandover, adminapi.SiteSending}} {
		_, err := b.askWith(id, a, step[0])
		require.NoError(t, err)
		a.sendUntil(func() bool { return a.status().Source.State == step[1] })
	}
	_, err := b.Promote(t.Context(), adminapi.PromoteRequest{IfFinal: true})
	require.ErrorContains(t, err, "taken the handover back")
	require.Equal(t, adminapi.SiteStandby, b.status().Standby.State)
}

func (s *site) limitsOf(accessKey string) []string {
	s.t.Helper()
	owner := s.identities().ByKey(accessKey)
	require.NotNil(s.t, owner)
	return owner.Keys[owner.KeyIndex(accessKey)].Inherited
}

// The source may have lifted the limit, or have got the pair from release 0.4.
func TestCopiedAdminCredentialsReturnAsAKeyForS3(t *testing.T) {
	a, b := newPair(t)
	b.promote(adminapi.PromoteRequest{})
	old := a.admin.ID
	require.Equal(t, []string{copiedKeyPolicy}, b.limitsOf(old))
	require.NoError(t, b.cfg.Directory.Update(t.Context(), nil, func(tx *iam.Tx) error {
		root := tx.ByKey(old).Clone()
		root.Keys[root.KeyIndex(old)].Inherited = nil
		return tx.Put(root)
	}))
	a.cfg.Directory.SetKeys(a.rootCredential("another"), [32]byte{1})
	a.goBack(b)
	require.Equal(t, []string{copiedKeyPolicy}, a.limitsOf(old))
}

func (s *site) rootCredential(accessKey string) sigv4.Credential {
	return sigv4.Credential{SecretKey: "secret-of-" + accessKey, Principal: sigv4.Principal{AccessKey: accessKey, ID: s.cfg.FirstAccount, DisplayName: "root"}}
}

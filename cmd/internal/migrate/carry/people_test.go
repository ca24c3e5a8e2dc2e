package carry

import (
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
	"catena/cmd/internal/manage/iamclient"
	"catena/cmd/internal/migrate/carry/identities"
	"catena/cmd/internal/minio/dialect"
	"catena/cmd/internal/node/config"
)

// MinIO escapes the letters beyond ASCII.
const staff, temps = `cn=B\c3\bcro,dc=test`, "cn=temps,dc=test"

const withProviders = "# MINIO_IDENTITY_LDAP_SERVER_ADDR=x\nidentity_openid config_url=x claim_name=rights\n" +
	"identity_openid:r config_url=x claim_name=policy role_policy=\"readwrite, not-b\"\n"

// peopleFixture has providers that never confirm anybody, so the imported records stay in force. cmd/e2e uses real ones.
type peopleFixture struct {
	*fixture
	issuer string
}

func newPeopleFixture(t *testing.T) peopleFixture {
	provider := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(provider.Close)
	f := newFixture(t, "MinIO", func(c *config.Config) {
		c.LDAP.URLs, c.LDAP.Base = []string{provider.Listener.Addr().String()}, "dc=test"
		c.AdaptedOpenID = []config.ConsoleOIDC{
			{Issuer: provider.URL, ClientID: "claim", PolicyClaim: "rights"},
			{Issuer: provider.URL, ClientID: "role", Provider: "openid-r", RoleID: "r", Policies: []string{"not-b", "readwrite"}},
		}
	})
	f.config = withProviders
	f.export["policies"] = object{"all": policyOf(allowAll), "not-b": policyOf(denyB), "readwrite": policyOf("Allow s3:* *")}
	return peopleFixture{f, provider.URL}
}

func (f *fixture) ldapKey(id, dn string, groups ...string) {
	name, _, _ := strings.Cut(dn[len("uid="):], ",")
	f.key(id, dn, object{"groups": groups, "claims": object{"ldapUser": dn, "ldapUsername": name}})
}

// openIDKey returns the key's parent. Without policies, the key is from the provider with a role.
func (f peopleFixture) openIDKey(id, subject, policies string, issued int) string {
	sum := sha256.Sum256([]byte("openid:" + subject + ":" + f.issuer))
	parent := base64.RawURLEncoding.EncodeToString(sum[:])
	claims := object{"iss": f.issuer, "sub": subject, "aud": []string{"claim"}, "rights": policies, "policy": "all", "iat": issued}
	if policies == "" {
		claims["aud"], claims["roleArn"] = "role", "arn:minio:iam:::role/r"
	}
	f.key(id, parent, object{"claims": claims})
	return parent
}

func TestPeopleFollowTheSource(t *testing.T) {
	f := newPeopleFixture(t)
	f.export["group_mappings"] = object{staff: object{"policy": "all"}, temps: object{"policy": "not-b"}}
	f.export["stsuser_mappings"]["uid=cat,dc=test"] = object{"policy": "all"}
	f.ldapKey("ann", "uid=ann,dc=test", staff)
	f.ldapKey("other-ann", "uid=ann,ou=other,dc=test", staff, temps, "cn=unmapped,dc=test")
	f.ldapKey("cat", "uid=cat,dc=test")
	f.ldapKey("dan", "uid=dan,dc=test", staff)
	olga := f.openIDKey("olga", "1", "all,not-b,unknown", 1)
	f.openIDKey("olga-role", "1", "", 1)
	notes := fmt.Sprint(f.converge(f.identities).Notes)
	require.Contains(t, notes, "the first on "+time.Now().UTC().Add(config.Default().OpenIDLapse).Format("2006-"))
	f.requireRights("ann=ab other-ann=a cat=ab dan=ab olga=a olga-role=a")

	_, err := f.here.IAM.CreateKey(t.Context(), "cat@ldap", iamclient.KeySpec{ID: "own", Secret: secretOf("own")})
	require.NoError(t, err)
	for _, c := range []struct {
		change func()
		want   string
	}{
		{func() { f.export["stsuser_mappings"][olga] = object{"policy": "all"} }, "olga=ab olga-role=a"},
		{func() { f.ldapKey("ann", "uid=ann,dc=test", staff, temps) }, "ann=a own=ab"},
		{func() { f.remove("dan", temps) }, "dan= ann=ab other-ann=ab"},
		{func() { f.remove("cat") }, "cat= own=ab"},
		{func() { f.remove("uid=cat,dc=test", "olga") }, "own= olga= olga-role=a"},
	} {
		c.change()
		f.converge(f.identities)
		f.requireRights(c.want)
	}
}

func TestPeopleGetNoAllowWithoutItsDeny(t *testing.T) {
	f, ctx := newPeopleFixture(t), t.Context()
	f.export["policies"]["not-b"] = policyOf(denyB + ifStaff)
	f.export["group_mappings"] = object{staff: object{"policy": "all"}, temps: object{"policy": "not-b"}}
	f.export["stsuser_mappings"]["uid=cat,dc=test"] = object{"policy": "not-b"}
	f.ldapKey("ann", "uid=ann,dc=test", staff)
	f.ldapKey("bob", "uid=bob,dc=test", staff, temps)
	f.openIDKey("olga", "1", "all,not-b", 1)
	f.openIDKey("role", "2", "", 1)
	f.openIDKey("newer", "3", "all", 2)
	f.openIDKey("older", "3", "all,not-b", 1)
	f.user("local", "all")
	group, always := dialect.GroupName(temps, "source.test"), []string{"key older", "user local", "key local"}
	f.converge(f.identities, append(always, "policy not-b", "group "+group, "user bob@ldap", "user cat@ldap", "user 1@openid", "user 2@openid-r",
		"key bob", "key olga", "key role")...)
	f.requireRights("ann=ab bob= olga= role= newer=ab older= local=")

	// Those who have no keys can still sign in, so something must be there to deny them.
	for _, id := range []iamclient.Identity{{Kind: iamclient.Group, Name: group}, {Kind: iamclient.User, Name: "cat@ldap"}} {
		e, err := f.here.IAM.Find(ctx, id)
		require.NoError(t, err)
		require.True(t, e.Disabled && (e.Person != nil || len(e.ProviderGroups) == 1), id)
	}
	_, err := f.here.IAM.Send(ctx, "ImportPerson", map[string]string{
		"Person": fmt.Sprintf(`{"issuer":%q,"subject":"4","claims":{"aud":["claim"]},"policies":["all","not-b"]}`, f.issuer),
	})
	require.NoError(t, err)
	_, err = f.here.IAM.CreateKey(ctx, "4@openid", iamclient.KeySpec{ID: "late", Secret: secretOf("late")})
	require.NoError(t, err)
	f.requireRights("late=")

	f.export["policies"]["not-b"] = policyOf(denyB)
	f.converge(f.identities, always...)
	f.requireRights("bob=a olga=a role=a late=a")
}

func TestPeopleWaitForTheirProvider(t *testing.T) {
	f := peopleFixture{newMinIO(t), "https://id.test"}
	f.config = withProviders
	f.export["group_mappings"][staff] = object{"policy": "all"}
	f.ldapKey("ann", "uid=ann,dc=test", staff)
	f.openIDKey("olga", "1", "all", 1)
	result := f.converge(f.identities, "group "+dialect.GroupName("cn=büro,dc=test", "source.test"), "person uid=ann,dc=test", "key ann",
		"person 1 at https://id.test", "key olga")
	require.Equal(t, 3, strings.Count(fmt.Sprint(result.Leftovers), "Set it up first"))
	f.requireRights("ann= olga=")
}

func TestALaterMigrationOnlyRevokesFromPeople(t *testing.T) {
	f := newPeopleFixture(t)
	f.export["group_mappings"][staff] = object{"policy": "all"}
	for _, id := range []string{"kept", "revoked", "deleted"} {
		f.ldapKey(id, "uid=ann,dc=test", staff)
	}
	f.converge(f.identities)
	require.NoError(t, f.here.IAM.RemoveKey(t.Context(), "deleted"))
	f.remove("revoked")
	f.converge(func(m Mode) (Result, error) { return f.Identities(t.Context(), m, time.Now()) }, "key deleted")
	f.requireRights("kept=ab revoked= deleted=")
}

func TestALaterMigrationListsAGroupThatTheSourceHasDropped(t *testing.T) {
	f := newPeopleFixture(t)
	f.export["group_mappings"][staff] = object{"policy": "all"}
	f.converge(f.identities)
	f.remove(staff)
	f.converge(func(m Mode) (Result, error) { return f.Identities(t.Context(), m, time.Now()) }, "group "+dialect.GroupName("cn=büro,dc=test", "source.test"))
}

func TestAnUnreadableConfigurationTakesNothingFromPeople(t *testing.T) {
	f := newPeopleFixture(t)
	f.export["group_mappings"][staff] = object{"policy": "all"}
	f.ldapKey("ann", "uid=ann,dc=test", staff)
	f.converge(f.identities)
	f.Carrier, f.answers["config"] = New(f.cfg), `403 {"Code":"AccessDenied"}`
	result, err := f.identities(Apply)
	require.NoError(t, err)
	require.Contains(t, fmt.Sprint(result.Leftovers), "cannot move without its configuration")
	f.requireRights("ann=ab")
}

func TestAPersonWhomTheOperatorHasDisabledStaysSo(t *testing.T) {
	f := newPeopleFixture(t)
	f.export["group_mappings"][staff] = object{"policy": "all"}
	f.ldapKey("ann", "uid=ann,dc=test", staff)
	f.converge(f.identities)
	ann := iamclient.Identity{Kind: iamclient.User, Name: "ann@ldap"}
	require.NoError(t, f.here.IAM.SetDisabled(t.Context(), ann, true))
	for _, change := range []func(){
		func() { f.export["stsuser_mappings"]["uid=ann,dc=test"] = object{"policy": "not-b"} },
		func() { f.remove("ann", "uid=ann,dc=test") },
	} {
		change()
		f.converge(f.identities)
		e, err := f.here.IAM.Find(t.Context(), ann)
		require.NoError(t, err)
		require.True(t, e.Disabled)
	}
}

// A Deny moves from the policy of one group to another group. The import fails at each request in turn.
func TestAnInterruptedImportNeverAllowsPeopleMore(t *testing.T) {
	f := newPeopleFixture(t)
	stride := 1
	if !longtest.Enabled() {
		stride = 7
	}
	apply := func() error {
		_, err := f.identities(Apply)
		return err
	}
	f.ldapKey("ann", "uid=ann,dc=test", staff, temps)
	for limit, isComplete := 0, false; !isComplete; limit += stride {
		f.export["policies"]["all"] = policyOf(allowAll, denyB)
		f.export["group_mappings"] = object{staff: object{"policy": "all"}, temps: object{"policy": "all"}}
		require.NoError(t, apply())

		f.export["policies"]["all"] = policyOf(allowAll)
		f.export["group_mappings"][temps] = object{"policy": "not-b"}
		calls := 0
		f.onAdmin = func() error {
			if calls++; calls > limit {
				return errors.New("killed")
			}
			return nil
		}
		isComplete = apply() == nil
		require.NotContains(t, f.rightsOf("ann"), "b", "after %d requests", limit)
		f.onAdmin = func() error { return nil }
		require.NoError(t, apply())
		f.requireRights("ann=a")
	}
}

func FuzzParseProviders(f *testing.F) {
	f.Add(withProviders)
	f.Fuzz(func(t *testing.T, text string) {
		require.False(t, identities.ParseProviders("# MINIO_IDENTITY_LDAP_ENABLE=off\n"+text).HasLDAP)
	})
}

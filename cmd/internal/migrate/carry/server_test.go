package carry

import (
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
	"catena/cmd/internal/manage/iamclient"
	"catena/cmd/internal/migrate/carry/identities"
)

const (
	allowAll = "Allow s3:* data/*"
	denyB    = "Deny s3:* data/b"
	// ifStaff is a condition that a Deny cannot have here.
	ifStaff = ` ,"Condition":{"StringEquals":{"aws:groups":["staff"]}}`
)

func newMinIO(t testing.TB) *fixture {
	f := newFixture(t, "MinIO")
	f.export["policies"] = object{"all": policyOf(allowAll), "not-b": policyOf(denyB)}
	return f
}

func (f *fixture) identities(mode Mode) (Result, error) {
	return f.Identities(f.t.Context(), mode, time.Time{})
}

func (f *fixture) user(name, policies string) object {
	u := object{"secretKey": secretOf(name), "status": "enabled"}
	f.export["users"][name], f.export["user_mappings"][name] = u, object{"policy": policies}
	return u
}

func (f *fixture) group(name, policies string, members ...string) object {
	g := object{"status": "enabled", "members": members}
	f.export["groups"][name], f.export["group_mappings"][name] = g, object{"policy": policies}
	return g
}

func (f *fixture) key(id, parent string, options object) {
	k := object{"parent": parent, "secretKey": secretOf(id), "status": "on", "sessionPolicy": nil, "expiration": time.Unix(0, 0)}
	maps.Copy(k, options)
	f.export["svcaccts"][id] = k
}

func (f *fixture) remove(names ...string) {
	for _, file := range f.export {
		for _, name := range names {
			delete(file, name)
		}
	}
}

// rightsOf returns which of the objects a and b a key may use.
func (f *fixture) rightsOf(id string) (objects string) {
	for _, name := range []string{"a", "b"} {
		if f.send(id, secretOf(id), "DELETE /data/"+name).isOK() {
			objects += name
		}
	}
	return objects
}

// requireRights takes words such as "ann=ab".
func (f *fixture) requireRights(words string) {
	f.t.Helper()
	for word := range strings.FieldsSeq(words) {
		id, _, _ := strings.Cut(word, "=")
		require.Equal(f.t, word, id+"="+f.rightsOf(id))
	}
}

func TestIdentitiesFollowTheSource(t *testing.T) {
	f := newMinIO(t)
	ann, bob, team := f.user("ann", "all,deleted"), f.user("bob", "all"), f.group("team", "not-b", "bob")
	expires := time.Now().Add(24 * time.Hour).UTC()
	f.user("off", "all")["status"] = "disabled"
	f.key("narrow", "ann", object{"sessionPolicy": policyOf(allowAll, denyB), "expiration": expires, "name": "build"})
	f.key("of-bob", "bob", nil)
	f.key("of-root", "root", nil)
	f.key("disabled", "root", object{"status": "off"})
	f.key("expired", "ann", object{"expiration": time.Unix(1, 0)})
	require.Regexp(t, "The admin credentials differ.*buckets that did not come from MinIO", fmt.Sprint(f.converge(f.identities).Notes))
	f.requireRights("ann=ab bob=a off= narrow=a of-bob=a of-root=ab disabled= expired=")
	keys, err := f.here.IAM.Keys(t.Context(), "ann")
	require.NoError(t, err)
	require.Equal(t, []any{"build", expires.Unix()}, []any{keys[1].Name, keys[1].Expires.Unix()})

	for _, c := range []struct {
		change func()
		want   string
	}{
		{func() { f.key("narrow", "ann", nil); f.key("disabled", "root", nil); f.user("off", "all") }, "narrow=ab disabled=ab off=ab"},
		{func() { ann["secretKey"] = "rotated-SECRET"; f.key("disabled", "root", object{"status": "off"}) }, "ann= narrow=ab disabled="},
		{func() { f.key("narrow", "ann", object{"expiration": time.Unix(1, 0)}); team["status"] = "disabled" }, "narrow= bob="},
		{func() { f.remove("of-root", "off", "team", "not-b") }, "of-root= off= bob=ab"},
		{func() { f.export["policies"]["all"] = policyOf("Allow s3:* data/b") }, "bob=b of-bob=b"},
		{func() { bob["status"] = "disabled" }, "bob= of-bob="},
	} {
		c.change()
		f.converge(f.identities)
		f.requireRights(c.want)
	}
	policies, err := f.here.IAM.Policies(t.Context())
	require.NoError(t, err)
	require.NotContains(t, fmt.Sprint(policies), "not-b")

	f.onAdmin = func() error { return errors.New("an unchanged export needs no request here") }
	_, err = f.identities(Apply)
	require.NoError(t, err)
	f.onAdmin, bob["status"] = func() error { return nil }, "enabled"
	_, err = f.identities(Apply)
	require.NoError(t, err)
	f.requireRights("bob=b")
}

func TestNoAllowWithoutItsDeny(t *testing.T) {
	f := newMinIO(t)
	f.export["policies"]["odd name"] = policyOf(allowAll)
	f.user("ann", "all,not-b")
	f.user("bob", "all")
	f.user("cat", "all,odd name")
	f.group("team", "not-b", "bob")
	f.key("of-ann", "ann", nil)
	f.key("of-root", "root", nil)
	f.converge(f.identities, "policy odd name")

	f.export["policies"]["not-b"] = policyOf(denyB + ifStaff)
	f.user("new", "all,not-b")
	f.key("of-root", "root", object{"sessionPolicy": policyOf(allowAll, denyB+ifStaff)})
	f.converge(f.identities, "policy odd name", "policy not-b", "group team", "user ann", "user bob", "user new",
		"key ann", "key bob", "key new", "key of-ann", "key of-root")
	f.requireRights("ann= bob= new= of-ann= of-root= cat=ab")

	f.export["policies"]["not-b"] = policyOf(denyB)
	f.converge(f.identities, "policy odd name", "key of-root")
	f.requireRights("ann=a bob=a new=a of-ann=a")
}

func TestARefusalIsNoDifference(t *testing.T) {
	f := newMinIO(t)
	f.key("of-root", "root", nil)
	f.group("team", "not-b")
	f.converge(f.identities)
	f.here.AddUser(t, "local", "")
	require.NoError(t, f.here.IAM.AddMember(t.Context(), "team", "local"))
	f.remove("team", "not-b")
	f.key("of-root", "root", object{"sessionPolicy": policyOf(allowAll, denyB), "description": strings.Repeat("x", 2000)})
	for range 2 {
		_, err := f.identities(Apply)
		require.NoError(t, err)
		f.requireRights("of-root=")
	}
	f.converge(f.identities, "key of-root", "group team", "policy not-b")
}

func TestADryRunForeseesRefusals(t *testing.T) {
	f := newMinIO(t)
	f.user("ann", "readwrite")
	f.group("team", "not-b", "ann")
	f.key("fits", "ann", object{"status": "off"})
	f.key("too-long", "ann", object{"description": strings.Repeat("x", 2000)})
	planned, err := f.identities(Plan)
	require.NoError(t, err)
	require.Len(t, planned.Leftovers, 1)
	f.requireRights("ann=")
	applied, err := f.identities(Apply)
	require.NoError(t, err)
	require.Equal(t, applied.Leftovers, planned.Leftovers)
}

func TestOnlyTheKeysAboveTheLimitStayBehind(t *testing.T) {
	longtest.Skip(t)
	f := newMinIO(t)
	f.user("zoe", "all")
	for i := range 200 {
		f.key(fmt.Sprintf("key%03d", i), "zoe", nil)
	}
	f.converge(f.identities, "key key199")
	f.requireRights("zoe=ab key198=ab key199=")
}

// A Deny moves between a user's policy and its group. The import fails at each request in turn.
func TestAnInterruptedImportNeverAllowsMore(t *testing.T) {
	f := newMinIO(t)
	stride := 1
	if !longtest.Enabled() {
		stride = 5
	}
	for limit, isComplete := 0, false; !isComplete; limit += stride {
		f.remove("team", "new", "off")
		f.export["policies"]["all"] = policyOf(allowAll, denyB)
		f.user("ann", "all")
		_, err := f.identities(Apply)
		require.NoError(t, err)

		f.export["policies"]["all"] = policyOf(allowAll)
		f.user("new", "all")
		f.group("team", "not-b", "ann", "new")
		f.key("off", "root", object{"status": "off"})
		calls := 0
		f.onAdmin = func() error {
			if calls++; calls > limit {
				return errors.New("killed")
			}
			return nil
		}
		_, err = f.identities(Apply)
		isComplete = calls <= limit
		require.Equal(t, isComplete, err == nil, err)
		require.NotContains(t, f.rightsOf("ann")+f.rightsOf("new")+f.rightsOf("off"), "b", "after %d requests", limit)

		f.onAdmin = func() error { return nil }
		_, err = f.identities(Apply)
		require.NoError(t, err)
		f.requireRights("ann=a new=a off=")
	}
}

func TestLocalIdentitiesStayAsTheyAre(t *testing.T) {
	f, ctx := newMinIO(t), t.Context()
	local := f.here.AddUser(t, "ann", "")
	_, err := f.here.IAM.CreateKey(ctx, iamclient.Root, iamclient.KeySpec{ID: "taken", Secret: "local-secret"})
	require.NoError(t, err)
	_, err = f.here.IAM.AddPolicy(ctx, "not-b", string(policyOf(allowAll)))
	require.NoError(t, err)
	f.user("ann", "all")
	f.user("Ann", "all")
	f.user("bob", "not-b")
	f.key("taken", "root", nil)
	f.converge(f.identities, "policy not-b", "user ann", "user Ann", "user bob", "key ann", "key Ann", "key bob", "key taken")
	f.requireRights("ann= Ann= bob= taken=")
	f.remove("ann", "Ann", "bob", "not-b", "taken")
	require.Empty(t, f.converge(f.identities).Changes)
	require.True(t, f.send(local.Access, local.Secret, "GET /data").isDenied())
	require.True(t, f.send("taken", "local-secret", "GET /data").isOK())
}

func TestALaterMigrationOnlyRevokes(t *testing.T) {
	f, ctx := newMinIO(t), t.Context()
	f.user("ann", "all,not-b")
	f.user("bob", "all")
	f.user("cat", "all")
	for _, id := range []string{"leaked", "deleted", "revoked"} {
		f.key(id, "bob", nil)
	}
	f.converge(f.identities)
	_, err := f.here.IAM.CreateKey(ctx, "bob", iamclient.KeySpec{ID: "added", Secret: secretOf("added")})
	require.NoError(t, errors.Join(err, f.here.IAM.DisableKey(ctx, "leaked"), f.here.IAM.RemoveKey(ctx, "deleted")))
	f.user("ann", "all")
	f.remove("cat", "revoked")
	f.converge(func(m Mode) (Result, error) { return f.Identities(ctx, m, time.Now()) }, "user ann", "key ann", "key leaked", "key deleted")
	f.requireRights("ann=a bob=ab added=ab cat= leaked= deleted= revoked=")
}

func TestAnIncompleteExportRemovesNothing(t *testing.T) {
	f := newMinIO(t)
	f.user("ann", "all")
	f.converge(f.identities)
	whole := string(archive(t, f.export))
	answers := []string{"", whole[:len(whole)/2], strings.Replace(whole, "enabled", "damaged", 1)}
	for name := range f.export {
		files := maps.Clone(f.export)
		delete(files, name)
		answers = append(answers, string(archive(t, files)))
	}
	for _, f.answers["export-iam"] = range answers {
		_, err := f.identities(Apply)
		require.Error(t, err)
	}
	f.answers["export-iam"] = `403 {"Code":"AccessDenied"}`
	f.converge(f.identities, "server setting users, groups, policies and service accounts")
	f.requireRights("ann=ab")
}

func TestWhatOnlyMinIOHasIsListed(t *testing.T) {
	f := newMinIO(t)
	f.user("ann", "all")
	f.key("of-ldap", "ann", object{"claims": object{"ldapUser": "uid=ann"}})
	f.key("orphan", "gone", nil)
	f.export["stsuser_mappings"]["uid=ann"], f.export["future"] = object{"policy": "all"}, object{"a": 1}
	f.answers["tier"] = `[{"Name":"COLD","S3":{"SecretKey":"SECRET"}}]`
	f.config = "api root_access=on\n# identity_ldap enable=\nnotify_webhook:1 auth_token=SECRET\n# MINIO_IDENTITY_OPENID_CONFIG_URL_A=x\n" +
		"# MINIO_AUDIT_KAFKA_ENABLE=off\n"
	left := []string{
		"key of-ldap", "key orphan", "policy mapping uid=ann", "part of the IAM export iam-assets/future.json", "tier COLD",
		"event target notify_webhook:1",
	}
	f.converge(f.identities, left...)
	f.requireRights("ann=ab of-ldap= orphan=")
	f.key("of-root", "root", nil)
	f.config, left = f.config+"# MINIO_API_ROOT_ACCESS=off\n", append(left, "server setting root_access", "key of-root")
	f.converge(f.identities, left...)
	f.config += "# MINIO_POLICY_PLUGIN_URL=x\n"
	f.converge(f.identities, append(left, "server setting policy_plugin", "user ann", "key ann")...)
	f.requireRights("ann=")
}

func TestOnlyMinIOSuppliesIdentities(t *testing.T) {
	f := newFixture(t, "nginx")
	f.key("of-root", "root", nil) // at another store, the export is an object in the bucket "minio"
	f.answers["info"] = `{"Code":"AccessDenied"}`
	require.Contains(t, fmt.Sprint(f.converge(f.identities).Notes), "neither MinIO")
	f.requireRights("of-root=")
	f.Carrier, f.answers["info"] = New(f.cfg), `403 {"Code":"AccessDenied"}`
	f.converge(f.identities)
	f.requireRights("of-root=ab")
}

func FuzzParseExport(f *testing.F) {
	f.Add(archive(f, map[string]object{"group_mappings": {"g": object{"policy": "SECRET"}}, "groups": {"g": "SECRET"}}))
	f.Fuzz(func(t *testing.T, data []byte) {
		_, err := identities.ParseExport(data)
		require.NotContains(t, fmt.Sprint(err), "SECRET")
	})
}

// BenchmarkCompareUsers measures what each user adds to the pause of the writers. A finish compares twice.
func BenchmarkCompareUsers(b *testing.B) {
	const count = 100
	f := newMinIO(b)
	for i := range count {
		f.user(fmt.Sprint("user", i), "all")
	}
	_, err := f.identities(Apply)
	for err == nil && b.Loop() {
		_, err = f.identities(Compare)
	}
	require.NoError(b, err)
	b.ReportMetric(b.Elapsed().Seconds()*1000/float64(b.N*count), "ms/user")
}

func TestAConditionOnAddressesGetsANote(t *testing.T) {
	const advice, ifLocal = "--trusted-proxies", ` ,"Condition":{"IpAddress":{"aws:SourceIp":["10.0.0.0/8"]}}`
	f := newMinIO(t)
	require.NotContains(t, fmt.Sprint(f.converge(f.identities).Notes, f.converge(f.bucket).Notes), advice)
	f.key("local", "root", object{"sessionPolicy": policyOf(allowAll + ifLocal)})
	require.Contains(t, fmt.Sprint(f.converge(f.identities).Notes), advice)
	f.remove("local")
	f.export["policies"]["local"] = policyOf(allowAll + ifLocal)
	require.Contains(t, fmt.Sprint(f.converge(f.identities).Notes), advice)
	f.answers["policy"] = `{"Statement":[{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::data/*"` + ifLocal + `}]}`
	require.Contains(t, fmt.Sprint(f.converge(f.bucket).Notes), advice)
}

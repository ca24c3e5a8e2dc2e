package directory

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-ldap/ldap/v3"
	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
	"catena/cmd/internal/manage/iamclient"
)

// directory is what OpenLDAP and Samba have in common.
type directory interface {
	AddPerson(name, password string) string
	AddGroup(name string, members ...string) string
	Set(dn, attribute string, values ...string)
	Delete(dn string)
}

var buckets = []string{"sales", "legal"}

func TestAPersonInOpenLDAP(t *testing.T) {
	t.Parallel()
	d := StartOpenLDAP(t)
	testAPerson(t, startCatena(t, d.Server), d)
}

// testAPerson follows one person from their first sign-in until somebody else has their name.
func testAPerson(t *testing.T, c *catena, d directory) {
	ann, other := d.AddPerson("ann", password), d.AddPerson("other", password)
	sales, legal := d.AddGroup("sales", ann, other), d.AddGroup("legal", ann, other)
	refused := requireCode(t, "InvalidParameterValue", c.try("ann"))
	require.Contains(t, strings.ToLower(refused.Message), "ldap:"+strings.ToLower(sales), "somebody without rights learns their groups")
	require.Equal(t, "find the rights", c.failedStep("ann", password))

	c.share("sales", strings.ToUpper(strings.ReplaceAll(sales, ",", ", ")))
	c.share("legal", legal)
	require.Empty(t, c.failedStep("ann", password))
	session := c.signIn("ANN")
	key, narrow := c.addKey(session), c.addKey(session, "KeyPolicy", allow("s3:*", "arn:aws:s3:::legal/*"))
	require.Equal(t, buckets, c.writable(session, buckets...))
	require.Equal(t, buckets, c.writable(key, buckets...))
	require.Equal(t, []string{"legal"}, c.writable(narrow, buckets...))

	limited := c.signIn("ann", credentials.LDAPIdentityPolicyOpt(allow("*", "arn:aws:s3:::sales/*")))
	require.Equal(t, []string{"sales"}, c.writable(limited, buckets...))
	for _, by := range []keys{limited, key} {
		_, err := c.tryAddKey(by)
		requireCode(t, "AccessDenied", err)
	}
	c.signIn("other")
	_, err := c.tryAddKey(session, "UserName", "other@ldap")
	requireCode(t, "AccessDenied", err)
	c.eventually("the last use", func() error {
		if p := c.user("ann@ldap").Person; p.LastUsed.IsZero() || p.Keys != 2 || len(p.Groups) != 2 {
			return fmt.Errorf("%+v", p)
		}
		return nil
	})
	require.Contains(t, c.audit(), `"access_key":"`+key.ID+`","person":"ann"`)

	d.Set(legal, "member", other)
	c.await(key, buckets, "sales")
	require.Equal(t, []string{"sales"}, c.writable(session, buckets...))
	require.Empty(t, c.writable(narrow, buckets...))

	user := iamclient.Identity{Kind: iamclient.User, Name: "ann@ldap"}
	require.NoError(t, c.iam.SetDisabled(t.Context(), user, true))
	require.Empty(t, c.writable(key, buckets...))
	requireCode(t, "AccessDenied", c.try("ann"))
	require.NoError(t, c.iam.SetDisabled(t.Context(), user, false))
	require.Equal(t, []string{"sales"}, c.writable(key, buckets...))
	require.Empty(t, c.writable(session, buckets...), "a sign-in does not come back")

	session = c.signIn("ann")
	d.Delete(ann)
	d.Set(sales, "member", other, d.AddPerson("ann", password))
	require.Equal(t, []string{"sales"}, c.writable(c.signIn("ann"), buckets...))
	c.await(key, buckets)
	require.Empty(t, c.writable(session, buckets...))
	require.Equal(t, "left", c.user("ann@ldap").State(time.Now()))
	require.Zero(t, c.user("ann-2@ldap").Person.Keys)
	c.awaitStatus("")
}

func TestActiveDirectory(t *testing.T) {
	longtest.Skip(t)
	t.Parallel()
	d := StartSamba(t)
	c := startCatena(t, d.Server)
	testAPerson(t, c, d)

	juergen := d.AddPerson("Jürgen", password)
	team := d.AddGroup("team", juergen)
	c.share("nested", d.AddGroup("Büro", d.AddGroup("floor", team)))
	nested := []string{"nested"}
	key := c.addKey(c.signIn("jürgen"))
	require.Equal(t, nested, c.writable(key, "nested"))

	for _, change := range []struct{ attribute, off, on string }{{"userAccountControl", "514", "512"}, {"accountExpires", "130000000000000000", "0"}} {
		d.Set(juergen, change.attribute, change.off)
		c.await(key, nested)
		d.Set(juergen, change.attribute, change.on)
		c.await(key, nested, "nested")
	}

	// The directory locks the account after three guesses, which must not stop its keys.
	for range 4 {
		requireCode(t, "InvalidParameterValue", c.tryFrom("127.0.0.2", "jürgen", "wrong"))
	}
	require.Equal(t, "check the password", c.failedStep("jürgen", password))
	d.Edit(func(conn *ldap.Conn) error {
		return conn.ModifyDN(ldap.NewModifyDNRequest(juergen, "cn=Meier\\, J", true, ""))
	})
	c.eventually("the new DN", func() error {
		if dn := c.user("jurgen@ldap").Person.DN; !strings.HasPrefix(dn, `cn=Meier\, J,`) {
			return fmt.Errorf("the DN is %s", dn)
		}
		return nil
	})
	require.Equal(t, nested, c.writable(key, "nested"))

	c.restart(append(d.Env(), "CATENA_LDAP_URL="+d.PlainURL)...)
	c.signIn("other")
	d.Set(team, "member")
	c.await(key, nested)
}

// The model is the truth: a key writes where its person is a member now, and never where only a later owner of the name is.
func TestKeysFollowARandomDirectory(t *testing.T) {
	t.Parallel()
	d := StartOpenLDAP(t)
	c := startCatena(t, d.Server)
	random := rand.New(rand.NewPCG(91, 1))
	keeper := d.AddPerson("keeper", password)
	groups := map[string]string{}
	for _, bucket := range buckets {
		groups[bucket] = d.AddGroup(bucket, keeper)
		c.share(bucket, groups[bucket])
	}
	c.signIn("keeper")

	type person struct {
		name, dn string
		key      keys
		buckets  []string
	}
	var all []*person
	setMembers := func() {
		for bucket, dn := range groups {
			members := []string{keeper}
			for _, p := range all {
				if slices.Contains(p.buckets, bucket) {
					members = append(members, p.dn)
				}
			}
			d.Set(dn, "member", members...)
		}
	}
	names := []string{"ann", "Bo (b)", "çé*", `d\e,f`, "%d", "日本"}
	for range 20 {
		name := names[random.IntN(len(names))]
		i := slices.IndexFunc(all, func(p *person) bool { return p.name == name })
		unused := slices.DeleteFunc(slices.Clone(names), func(n string) bool { return slices.ContainsFunc(all, func(p *person) bool { return p.name == n }) })
		switch action := random.IntN(3); {
		case i < 0:
			p := &person{name: name, dn: d.AddPerson(name, password), buckets: buckets}
			all = append(all, p)
			setMembers()
			p.key = c.addKey(c.signIn(name))
		case action == 0:
			d.Delete(all[i].dn)
			all[i].name, all[i].buckets = "", nil
		case action == 1 && len(unused) > 0:
			rdn := "uid=" + ldap.EscapeDN(unused[0])
			d.Edit(func(conn *ldap.Conn) error { return conn.ModifyDN(ldap.NewModifyDNRequest(all[i].dn, rdn, true, "")) })
			all[i].name, all[i].dn = unused[0], rdn+","+People
		default:
			all[i].buckets = slices.DeleteFunc(slices.Clone(buckets), func(string) bool { return random.IntN(2) == 0 })
		}
		setMembers()
		for _, p := range all {
			c.await(p.key, buckets, p.buckets...)
		}
	}
	c.awaitStatus("")
}

func TestAFolderForEachPerson(t *testing.T) {
	t.Parallel()
	d := StartOpenLDAP(t)
	c := startCatena(t, d.Server)
	staff := d.AddGroup("staff", d.AddPerson("ann", password), d.AddPerson("*", password), d.AddPerson("Zoë", password), d.AddPerson("ann/x", password))
	c.share("staff", staff)
	require.NoError(t, c.s3(c.root).MakeBucket(t.Context(), "home", minio.MakeBucketOptions{}))
	_, err := c.iam.Send(t.Context(), "PutGroupPolicy", map[string]string{
		"GroupName": "staff", "PolicyName": "home", "PolicyDocument": allow("s3:PutObject", "arn:aws:s3:::home/${ldap:username}/*"),
	})
	require.NoError(t, err)
	require.Error(t, c.put(c.signIn("ann/x"), "home/ann/x/file"))
	names := []string{"ann", "*", "Zoë"}
	for _, name := range names {
		key := c.addKey(c.signIn(name))
		c.signIn(strings.ToUpper(name)) // another spelling does not move the folder
		for _, folder := range names {
			require.Equal(t, folder == name, c.put(key, "home/"+folder+"/file") == nil, "%s writes to %s", name, folder)
		}
	}
}

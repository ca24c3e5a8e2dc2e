package directory

import (
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"
)

func TestGuessesLearnNothingAndLockNobodyOut(t *testing.T) {
	t.Parallel()
	d := StartOpenLDAP(t)
	c := startCatena(t, d.Server)
	ann := d.AddPerson("ann", password)
	c.share("sales", d.AddGroup("sales", ann))
	d.Add("cn=twin,"+People, "objectClass", "inetOrgPerson", "uid", "twin", "sn", "twin", "userPassword", password)
	d.AddPerson("twin", password)
	key := c.addKey(c.signIn("ann"))

	var jobs errgroup.Group
	for range 20 {
		jobs.Go(func() error { return c.try("ann") })
	}
	require.NoError(t, jobs.Wait(), "right passwords at once are no guesses")

	requireCode(t, "MissingParameter", c.tryFrom("127.0.0.1", "ann", ""))
	want := requireCode(t, "InvalidParameterValue", c.tryFrom("127.0.0.1", "ann", "wrong"))
	var attempts errgroup.Group
	for _, name := range []string{"nobody", "twin", "a*", "*", "ann)(uid=*", "*)(|(uid=ann", `\61nn`, "%s", "%d", "änn", ann, password} {
		attempts.Go(func() error {
			if err := c.try(name); err == nil || err.Error() != want.Error() {
				return fmt.Errorf("the name %q gets %v", name, err)
			}
			return nil
		})
	}
	require.NoError(t, attempts.Wait())

	// Guesses count for all spellings of a name, whether it exists or not. The window of the limit may begin anew once.
	for i, name := range []string{"ann", "nobody"} {
		from := fmt.Sprint("127.0.1.", i+1)
		errs := make([]error, 20)
		for n := range errs {
			attempts.Go(func() error {
				errs[n] = c.tryFrom(from, []string{name, strings.ToUpper(name)}[n%2]+strings.Repeat(" ", n), "wrong")
				return nil
			})
		}
		require.NoError(t, attempts.Wait())
		answered := slices.DeleteFunc(errs, func(err error) bool { return strings.Contains(err.Error(), "Throttling") })
		require.LessOrEqual(t, len(answered), 10)
	}
	require.NoError(t, c.tryFrom("127.0.2.1", "ann", password))
	require.NoError(t, c.put(key, "sales/file"))

	// MinIO's clients may send the password in the query.
	query := url.Values{"Action": {"AssumeRoleWithLDAPIdentity"}, "Version": {"2011-06-15"}, "LDAPUsername": {"ann"}, "LDAPPassword": {password}}
	res, err := http.Post(c.Endpoint()+"/?"+query.Encode(), "", nil)
	require.NoError(t, err)
	require.NoError(t, res.Body.Close())
	require.Equal(t, http.StatusOK, res.StatusCode)
}

func TestABrokenDirectoryRemovesNothing(t *testing.T) {
	t.Parallel()
	d := StartOpenLDAP(t)
	c := startCatena(t, d.Server)
	var members []string
	for _, name := range []string{"ann", "bo", "cy"} {
		members = append(members, d.AddPerson(name, password))
	}
	sales := d.AddGroup("sales", members...)
	c.share("sales", sales)
	guests := d.Add("ou=guests,"+Base, "objectClass", "organizationalUnit")
	guest := d.Add("uid=guest,"+guests, "objectClass", "inetOrgPerson", "cn", "guest", "sn", "guest")
	session := c.signIn("ann")
	key := c.addKey(session)
	requireUnchanged := func() {
		t.Helper()
		require.NoError(t, c.put(key, "sales/file"))
		require.NoError(t, c.put(session, "sales/file"), "a sign-in ends for good if its person was taken for gone")
	}

	d.Stop()
	c.awaitStatus("connection refused")
	requireCode(t, "IDPCommunicationError", c.try("ann"))
	requireUnchanged()
	d.Start()
	c.awaitStatus("")

	for _, mistake := range []struct{ env, status, step string }{
		{"CA=", "certificate", "connect"},
		{"URL=" + d.PlainURL + " CA=", "certificate", "connect"},
		{"BIND_PASSWORD=wrong", "Invalid Credentials", "bind for searches"},
		{"BIND_DN= BIND_PASSWORD=", "No Such Object", "search for people"},
		{"BASE=ou=gone," + Base, "No Such Object", "search for people"},
		{"BASE=" + Groups, "finds nobody", "search for people"},
		{"BASE=" + guests, "is not below the base", "find the person"},
		{"USER_FILTER=(mail=%s)", "finds nobody", "search for people"},
		{"GROUP_BASE=ou=gone," + Base, "No Such Object", "search for groups"},
		{"GROUP_BASE=" + guests, "still a member", "search for groups"},
		{"GROUP_FILTER=(uniqueMember=%d)", "still a member", "search for groups"},
	} {
		env := d.Env()
		for setting := range strings.FieldsSeq(mistake.env) {
			env = append(env, "CATENA_LDAP_"+setting)
		}
		t.Log(mistake.env)
		c.restart(env...)
		c.awaitStatus(mistake.status)
		require.Equal(t, mistake.step, c.failedStep("ann", password))
		require.Error(t, c.try("ann"))
		requireUnchanged()
	}
	c.restart()
	c.awaitStatus("is not set up here")

	c.restart(d.Env()...)
	c.signIn("bo")
	c.signIn("cy")
	c.restart(append(d.Env(), "CATENA_LDAP_USER_FILTER=(&(uid=%s)(sn=guest))")...)
	c.awaitStatus("3 of 3 people are missing")
	requireUnchanged()

	// A rebuilt directory has new ids. That one person has signed in since does not prove that the others have left.
	c.Kill()
	for i, name := range []string{"ann", "bo", "cy"} {
		d.Delete(members[i])
		d.AddPerson(name, password)
	}
	c.restart(d.Env()...)
	c.signIn("bo")
	c.awaitStatus("3 of 4 people are missing")
	requireUnchanged()

	c.Kill()
	for _, dn := range append(members, guest, sales) {
		d.Delete(dn)
	}
	c.restart(d.Env()...)
	c.awaitStatus("finds nobody")
	requireUnchanged()
}

func TestAHungReplicaIsPassedOver(t *testing.T) {
	t.Parallel()
	d := StartOpenLDAP(t)
	c := startCatena(t, d.Server)
	ann := d.AddPerson("ann", password)
	c.share("sales", d.AddGroup("sales", ann, d.AddPerson("bo", password)))
	hung, err := net.Listen("tcp", "127.0.0.1:0") // the kernel accepts connections, and nothing answers
	require.NoError(t, err)
	defer hung.Close()
	c.restart(append(d.Env(), "CATENA_LDAP_INSECURE=true", "CATENA_LDAP_URL=ldap://"+hung.Addr().String()+","+d.URL)...)
	key := c.addKey(c.signIn("ann"))
	require.NoError(t, c.put(key, "sales/file"))

	d.Set(ann, "objectClass", "inetOrgPerson", "shadowAccount")
	d.Set(ann, "shadowExpire", "1")
	c.await(key, []string{"sales"})
}

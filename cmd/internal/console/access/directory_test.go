package access_test

import (
	"html"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"

	"catena/cmd/internal/console/consoletest"
	"catena/cmd/internal/node/config"
	"catena/cmd/internal/rig/process/directory"
)

var annsLogin = consoletest.Key{Access: "ann", Secret: "the password of ann"}

// company is a server with an OpenLDAP, in which ann and bob are staff.
type company struct {
	*consoletest.Server
	ldap         directory.OpenLDAP
	annDN, staff string
	root         *consoletest.Browser
}

func startCompany(t *testing.T) company {
	c := company{ldap: directory.StartOpenLDAP(t)}
	c.annDN = c.ldap.AddPerson(annsLogin.Access, annsLogin.Secret)
	c.staff = "ldap:" + c.ldap.AddGroup("staff", c.annDN, c.ldap.AddPerson("bob", "the password of bob"))
	c.Server = consoletest.Start(t, func(cfg *config.Config) {
		cfg.AuditLog = filepath.Join(t.TempDir(), "audit")
		cfg.LDAP = config.LDAP{
			URLs: []string{c.ldap.URL}, CA: c.ldap.CA, Base: directory.Base, BindDN: c.ldap.BindDN, BindPassword: c.ldap.BindPassword, CheckInterval: time.Second,
		}
	})
	c.root = c.SignIn(t, consoletest.Root)
	require.NoError(t, c.S3.MakeBucket(t.Context(), "home", minio.MakeBucketOptions{}))
	return c
}

func (c company) grantHomes(t *testing.T) {
	page := c.root.Post("group-add", "name", "staff", "provider-group", c.staff, "preset", "readwrite", "buckets", "home", "own-folder", "ldap:username")
	require.Contains(t, page.Body, "Created group staff")
}

func upload(b *consoletest.Browser, key string) int {
	return b.Do("PUT", "upload?bucket=home&key="+url.QueryEscape(key), "", strings.NewReader("content")).Status
}

func TestTheFormAsksTheDirectory(t *testing.T) {
	c := startCompany(t)
	b := c.Browser(t)
	page := b.SignIn(annsLogin)
	require.Equal(t, http.StatusForbidden, page.Status)
	require.Regexp(t, "(?s)no rights here yet.*\n"+c.staff, page.Body)
	c.grantHomes(t)
	require.Contains(t, c.SignIn(t, annsLogin).Get("keys").Body, "<strong>ann</strong>")

	// A key with a person's name keeps neither of them out.
	local := consoletest.Key{Access: "bob", Secret: "a local secret of bob"}
	c.root.Post("user-add", "name", local.Access, "password", local.Secret)
	require.NotContains(t, c.SignIn(t, local).Get("buckets").Body, "bob@ldap")
	for range 7 { // beyond the limit of failures
		require.Contains(t, c.SignIn(t, consoletest.Key{Access: "bob", Secret: "the password of bob"}).Get("buckets").Body, "bob@ldap")
	}

	requireSameRefusal := func(status int, secret string) {
		t.Helper()
		unknown := b.SignIn(consoletest.Key{Access: "nobody", Secret: secret})
		for _, name := range []string{"ann", consoletest.Root.Access} {
			wrong := b.SignIn(consoletest.Key{Access: name, Secret: secret})
			require.Equal(t, status, wrong.Status)
			require.Equal(t, unknown.Body, strings.ReplaceAll(wrong.Body, `"`+name+`"`, `"nobody"`))
		}
	}
	requireSameRefusal(http.StatusForbidden, "a guess")
	requireSameRefusal(http.StatusForbidden, "")
	c.ldap.Stop()
	requireSameRefusal(http.StatusServiceUnavailable, "a guess")
	require.Contains(t, b.SignIn(annsLogin).Body, "The directory cannot be asked")
	c.SignIn(t, local)

	c.root.Post("group-add", "name", "last-entry")
	var log []byte
	require.Eventually(t, func() bool {
		log, _ = os.ReadFile(c.Config.AuditLog)
		return strings.Contains(string(log), "group/last-entry")
	}, time.Minute, 10*time.Millisecond)
	require.NotContains(t, string(log), "InvalidClientTokenId")
	require.NotContains(t, string(log), "InvalidAccessKeyId")
	require.Equal(t, 3, strings.Count(string(log), "SignatureDoesNotMatch"), "only the guesses at the root's key are failed attempts with a key")
	require.NotContains(t, string(log), "the password of")

	require.Eventually(t, func() bool {
		return b.SignIn(consoletest.Key{Access: local.Access, Secret: "a guess"}).Status == http.StatusTooManyRequests
	}, time.Minute, time.Millisecond, "guesses count while the directory is down")
}

func TestAPersonHasAFolderKeysAndLinks(t *testing.T) {
	c := startCompany(t)
	c.grantHomes(t)
	ann := c.SignIn(t, annsLogin)
	require.Contains(t, ann.Get("buckets").Body, "home/ann/")
	require.Contains(t, ann.Get("objects?bucket=home").Body, "Open ann/")
	require.Equal(t, http.StatusOK, upload(ann, "ann/k"))
	require.Equal(t, http.StatusForbidden, upload(ann, "bob/k"))
	require.Contains(t, ann.Get("objects?bucket=home&prefix=ann/").Body, "key=ann/k")

	key := newKey(t, ann.Post("key-add", "label", "laptop"))
	require.NotContains(t, ann.Get("keys").Body, "lapse")
	withKey := c.SignIn(t, key)
	require.Contains(t, withKey.Get("keys").Body, "sign in through your provider")
	require.Eventually(t, func() bool { return strings.Contains(ann.Get("keys").Body, "Last used") }, time.Minute, 100*time.Millisecond)

	share := func() string {
		page := ann.Post("share?bucket=home&key=ann/k", "lifetime", "168h")
		require.NotContains(t, page.Body, "credentials expire")
		return html.UnescapeString(find(t, page, `value="(http[^"]+)"`))
	}
	fetch := func(link string) int { return consoletest.NewBrowser(t, link).Get("").Status }
	link := share()
	require.Contains(t, link, "X-Amz-Expires=604800")
	require.Equal(t, http.StatusOK, fetch(link))
	unmap := "group-unmap?name=staff&provider-group=" + url.QueryEscape(c.staff)
	c.root.Post(unmap, "confirmed", "")
	require.Equal(t, http.StatusForbidden, fetch(link), "a link has the person's present rights")
	require.Contains(t, c.root.Post("group-map?name=staff", "provider-group", c.staff).Body, "Known so far: ann@ldap")
	require.Equal(t, http.StatusOK, fetch(link))

	c.root.Post("user-status?name=ann@ldap", "confirmed", "")
	require.NotEqual(t, http.StatusOK, fetch(link))
	for _, b := range []*consoletest.Browser{ann, withKey} {
		require.Contains(t, b.Get("keys").Body, "your user was disabled")
	}
	require.Contains(t, ann.SignIn(annsLogin).Body, "ann@ldap to this store is disabled")

	c.root.Post("user-status?name=ann@ldap", "status", "Active")
	ann, withKey = c.SignIn(t, annsLogin), c.SignIn(t, key)
	link = share()
	c.ldap.Delete(c.annDN)
	require.Eventually(t, func() bool { return fetch(link) != http.StatusOK }, time.Minute, 100*time.Millisecond)
	for _, b := range []*consoletest.Browser{ann, withKey} {
		require.Contains(t, b.Get("keys").Body, "the directory no longer has you")
	}
	require.Contains(t, c.root.Get("users").Body, ">Left<")
}

func TestOperatorsManagePeopleAndTheirGroups(t *testing.T) {
	c := startCompany(t)
	page := c.root.Post("group-add", "name", "staff", "provider-group", "ldap:staff")
	require.Contains(t, page.Body, "needs its whole DN")
	require.Contains(t, page.Body, "No groups yet")
	c.grantHomes(t)
	other := "ldap:" + c.ldap.AddGroup("other", c.annDN)
	ann := c.SignIn(t, annsLogin)
	require.Contains(t, c.root.Get("groups").Body, `<option value="`+other)
	creator := c.SignIn(t, c.AddUser(t, "creator", allow("iam:*Group*")))
	require.NotContains(t, creator.Get("group?name=staff").Body, other, "suggestions need iam:ListUsers")
	require.Equal(t, http.StatusForbidden, ann.Post("group-map?name=staff", "provider-group", other).Status)

	require.Contains(t, c.root.Post("group-attach?name=staff", "preset", "readonly", "buckets", "*", "own-folder", "aws:username").Body, "instead of *")
	require.Contains(t, c.root.Post("group-attach?name=staff", "preset", "readonly", "buckets", "hoem/x/").Body, "is called hoem.")
	c.root.Post("group-attach?name=staff", "preset", "readwrite", "buckets", "home/Shared files/, home/b/")
	require.Equal(t, http.StatusOK, upload(ann, "Shared files/k"))

	page = c.root.Get("user?name=ann@ldap")
	require.Contains(t, page.Body, c.annDN)
	require.NotContains(t, page.Body, "Set password")
	require.Contains(t, c.root.Post("user-password?name=ann@ldap", "password", "a rather long one").Body, "so the password is set there")
	require.Contains(t, c.root.Post("user-delete?name=ann@ldap").Body, "does not keep ann out")
	require.Contains(t, c.root.Post("user-delete?name=ann@ldap", "confirmed", "").Body, "Deleted user")
	require.Contains(t, ann.Get("keys").Body, "was deleted")

	c.root.Post("group-attach?name=staff", "administrator", "on")
	ann = c.SignIn(t, annsLogin)
	require.Contains(t, ann.Post("group-status?name=staff").Body, "This locks you out")
	ann.Post("scrub", "action", "start")
	require.Eventually(t, func() bool {
		log, _ := os.ReadFile(c.Config.AuditLog)
		for line := range strings.Lines(string(log)) {
			if strings.Contains(line, `"Console"`) {
				return strings.Contains(line, `"person":"ann"`)
			}
		}
		return false
	}, time.Minute, 10*time.Millisecond)
	require.Contains(t, c.root.Post("group-delete?name=staff", "confirmed", "").Body, "Deleted group")
}

package web_test

import (
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"

	"catena/cmd/internal/console/consoletest"
	"catena/cmd/internal/manage/iamclient"
	"catena/cmd/internal/node/config"
)

const (
	allowAll  = `{"Effect":"Allow","Action":"*","Resource":"*"}`
	folder    = "objects?bucket=first"
	addFolder = "folder-add?bucket=first"
)

func start(t *testing.T, changes ...func(*config.Config)) *consoletest.Server {
	s := consoletest.Start(t, changes...)
	require.NoError(t, s.S3.MakeBucket(t.Context(), "first", minio.MakeBucketOptions{}))
	return s
}

func TestListeners(t *testing.T) {
	s := start(t)
	b := s.SignIn(t, consoletest.Root)
	for _, path := range []string{"metrics", "healthz", "readyz", "debug/pprof/", "v1/status"} {
		require.Equal(t, http.StatusNotFound, b.Get(path).Status, path)
	}
	b.Base = "http://" + s.Config.Admin + "/"
	require.Contains(t, b.Get(folder).Body, "This bucket is empty")
	require.Equal(t, http.StatusOK, b.Do("PUT", "upload?bucket=first&key=k", "", strings.NewReader(strings.Repeat("x", 3<<20))).Status)
	require.Equal(t, http.StatusUnauthorized, b.Get("v1/status").Status, "the cookie is valid only at the console")
	b.Base = "http://" + s.Config.S3[0] + "/"
	require.Equal(t, http.StatusForbidden, b.Get("first/k").Status)

	off := start(t, func(c *config.Config) { c.Console, c.ConsoleAddress = false, "" })
	b.Base = "http://" + off.Config.Admin + "/"
	require.Equal(t, http.StatusNotFound, b.Get("").Status)
}

func TestSignInLeadsOnlyToPagesOfTheConsole(t *testing.T) {
	b := start(t).Browser(t)
	require.Equal(t, "sign-in?next="+url.QueryEscape(folder), b.Get(folder).URL)
	b.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	for next, want := range map[string]string{folder: folder, "//other.invalid": "buckets", "https://other.invalid": "buckets", "../x": "buckets", "sign-in": "buckets"} {
		p := b.Post("sign-in", "access-key", consoletest.Root.Access, "secret-key", consoletest.Root.Secret, "next", next)
		require.Equal(t, want, p.Header.Get("Location"))
		require.Contains(t, p.Header.Get("Set-Cookie"), "HttpOnly; SameSite=Lax")
	}
	b.Header.Set("X-Forwarded-Proto", "https")
	require.Contains(t, b.SignIn(consoletest.Root).Header.Get("Set-Cookie"), "Secure")
}

func TestFailedSignInsAreLimited(t *testing.T) {
	s := start(t)
	b := s.Browser(t)
	for _, access := range []string{"", "unknown", "<b>\x00\n", consoletest.Root.Access} {
		p := b.SignIn(consoletest.Key{Access: access, Secret: "a-wrong-secret"})
		require.Equal(t, http.StatusForbidden, p.Status)
		require.NotRegexp(t, "a-wrong-secret|<b>", p.Body)
	}
	s.AddUser(t, "ann", "")
	short := consoletest.Key{Access: "ann", Secret: "short-one"}
	_, err := s.IAM.CreateKey(t.Context(), "ann", iamclient.KeySpec{ID: short.Access, Secret: short.Secret})
	require.NoError(t, err)
	for range 5 {
		b.SignIn(consoletest.Key{Access: consoletest.Root.Access})
		b.SignIn(consoletest.Key{Access: short.Access})
	}
	require.Equal(t, http.StatusTooManyRequests, b.SignIn(short).Status)
	require.Equal(t, http.StatusTooManyRequests, b.SignIn(consoletest.Key{Access: consoletest.Root.Access, Secret: strings.Repeat("wrong", 8)}).Status)
	s.SignIn(t, consoletest.Root) // nobody guesses a long secret, so its owner is never locked out
	s.SignIn(t, s.AddUser(t, "neighbour", ""))
}

func TestAnUnknownNameLooksLikeAWrongPassword(t *testing.T) {
	s := start(t)
	b, known := s.Browser(t), s.AddUser(t, "ann", "").Access
	for range 7 { // beyond the limit of failures
		wrong, unknown := b.SignIn(consoletest.Key{Access: known, Secret: "a guess"}), b.SignIn(consoletest.Key{Access: "nobody", Secret: "a guess"})
		require.Equal(t, wrong.Status, unknown.Status)
		require.Equal(t, strings.ReplaceAll(wrong.Body, known, "nobody"), unknown.Body)
	}
}

func TestARevokedKeyIsSignedOut(t *testing.T) {
	s, ctx := start(t), t.Context()
	reasons := map[string]string{
		"removed": "key was deleted", "disabled": "your key was disabled", "enabled-again": "was disabled for a while",
		"new-secret": "your key was changed", "new-owner": "your key was changed", "user-disabled": "your user was disabled",
	}
	require.NotContains(t, s.Browser(t).Get(folder).Body, "signed out")
	for name, revoke := range map[string]func(user string, k consoletest.Key) error{
		"removed":  func(_ string, k consoletest.Key) error { return s.IAM.RemoveKey(ctx, k.Access) },
		"disabled": func(_ string, k consoletest.Key) error { return s.IAM.DisableKey(ctx, k.Access) },
		"enabled-again": func(_ string, k consoletest.Key) error {
			require.NoError(t, s.IAM.DisableKey(ctx, k.Access))
			return s.IAM.EnableKey(ctx, k.Access)
		},
		"new-secret": func(user string, k consoletest.Key) error {
			_, err := s.IAM.UpdateKey(ctx, user, iamclient.KeySpec{ID: k.Access, Secret: "another-secret"}, false)
			return err
		},
		"new-owner": func(_ string, k consoletest.Key) error {
			require.NoError(t, s.IAM.RemoveKey(ctx, k.Access))
			_, err := s.IAM.CreateKey(ctx, "", iamclient.KeySpec{ID: k.Access, Secret: k.Secret})
			return err
		},
		"user-disabled": func(user string, _ consoletest.Key) error {
			return s.IAM.SetDisabled(ctx, iamclient.Identity{Kind: iamclient.User, Name: user}, true)
		},
	} {
		key := s.AddUser(t, name, allowAll)
		b := s.SignIn(t, key)
		require.NoError(t, revoke(name, key), name)
		require.Contains(t, b.Get(folder).URL, "sign-in", name)
		require.Contains(t, b.Get(folder).Body, reasons[name], name)
		require.Contains(t, b.Post(addFolder, "name", "x").Body, "You were signed out", name)
	}
}

func TestRequestsFromOtherSitesChangeNothing(t *testing.T) {
	s := start(t)
	b := s.SignIn(t, consoletest.Root)
	for _, b.Header = range []http.Header{
		{"Sec-Fetch-Site": {"cross-site"}}, {"Sec-Fetch-Site": {"same-site"}}, {"Origin": {"http://" + s.Config.S3[0]}}, {"Origin": {"null"}},
		{"Origin": {"http://other.invalid"}, "X-Forwarded-Host": {"other.invalid"}},
	} {
		for _, p := range []consoletest.Page{b.Post(addFolder, "name", "x"), b.Do("PUT", "upload?bucket=first&key=k", "", nil), b.Post("sign-out"), b.SignIn(consoletest.Root)} {
			require.Contains(t, p.Body, "came from another site", b.Header)
		}
		require.Contains(t, b.Get(addFolder+"&name=x").Body, "This bucket is empty")
	}
	require.Contains(t, b.Get(folder).Body, "This bucket is empty")
}

func TestAProxyMayKeepThePathAndChangeTheHost(t *testing.T) {
	b := start(t, func(c *config.Config) { c.ConsoleURL = "http://proxy.invalid/tools/console" }).Browser(t)
	require.Equal(t, "tools/console/", b.Get("tools/console").URL)
	b.Base += "tools/console/"
	b.Header.Set("Origin", "http://proxy.invalid")
	require.Equal(t, "buckets", b.SignIn(consoletest.Root).URL)
	require.Equal(t, folder+"&prefix=x/", b.Post(addFolder, "name", "x").URL)
}

func TestPoliciesAndAuditSeeTheBrowser(t *testing.T) {
	const fromOffice = `{"Effect":"Allow","Action":"s3:*","Resource":"*",
		"Condition":{"IpAddress":{"aws:SourceIp":"192.0.2.7"},"Bool":{"aws:SecureTransport":"true"}}}`
	upload := func(b *consoletest.Browser, addr, proto string) int {
		b.Header = http.Header{"X-Forwarded-For": {addr}, "X-Forwarded-Proto": {proto}}
		return b.Do("PUT", "upload?bucket=first&key=k", "", strings.NewReader("x")).Status
	}
	s := start(t)
	require.Equal(t, http.StatusForbidden, upload(s.SignIn(t, s.AddUser(t, "ann", fromOffice)), "192.0.2.7", "https"), "no proxy is trusted")

	s = start(t, func(c *config.Config) {
		c.TrustedProxies, c.AuditLog = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}, filepath.Join(t.TempDir(), "audit")
	})
	b := s.SignIn(t, s.AddUser(t, "ann", fromOffice))
	require.Equal(t, http.StatusForbidden, upload(b, "192.0.2.8", "https"))
	require.Equal(t, http.StatusForbidden, upload(b, "192.0.2.7", "http"))
	require.Equal(t, http.StatusOK, upload(b, "192.0.2.7", "https"))
	var log []byte
	require.Eventually(t, func() bool {
		log, _ = os.ReadFile(s.Config.AuditLog)
		return strings.Contains(string(log), "192.0.2.8")
	}, time.Minute, 10*time.Millisecond)
	for _, line := range []string{`.*192\.0\.2\.8.*`, ".*GetCallerIdentity.*"} {
		require.Contains(t, string(regexp.MustCompile(line).Find(log)), "user/ann", line)
	}
}

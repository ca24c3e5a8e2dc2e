package buckets_test

import (
	"fmt"
	"html"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"

	"catena/cmd/internal/console/buckets"
	"catena/cmd/internal/console/consoletest"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/node/config"
	"catena/s3api/bucketsetting"
)

func start(t *testing.T, names ...string) (*consoletest.Server, *consoletest.Browser) {
	s := consoletest.Start(t)
	for _, name := range names {
		require.NoError(t, s.S3.MakeBucket(t.Context(), name, minio.MakeBucketOptions{}))
	}
	return s, s.SignIn(t, consoletest.Root)
}

// link returns the first address on a page that begins with prefix.
func link(t *testing.T, page consoletest.Page, prefix string) string {
	t.Helper()
	m := regexp.MustCompile(`"(` + regexp.QuoteMeta(prefix) + `[^"]*)"`).FindStringSubmatch(html.UnescapeString(page.Body))
	require.NotNil(t, m, "%s has no link to %s", page.URL, prefix)
	return m[1]
}

// counted returns a page once it has all sizes.
func counted(b *consoletest.Browser, page string) string {
	for end := time.Now().Add(time.Minute); ; {
		if body := b.Get(page).Body; !strings.Contains(body, "data-refresh") || time.Now().After(end) {
			return body
		}
	}
}

// anyForm is valid for every action.
var anyForm = []string{
	"confirmed", "", "name", "other", "level", "read", "block", "acls", "status", "Enabled", "limit", "1GiB", "class", "replicated",
	"days", "1", "origins", "*", "method", "GET", "at", "0s", "target", "arn:minio:sqs::jobs:queue", "event", "s3:ObjectCreated:*",
	"index", "index.html", "folder", "www",
}

func TestEveryStoredSettingHasACard(t *testing.T) {
	_, root := start(t, "data")
	page := root.Get("bucket?bucket=data")
	for _, s := range bucketsetting.All {
		if s.Stored != "" && s != bucketsetting.Tags { // the console shows no tags of buckets
			require.Equal(t, http.StatusOK, root.Get(link(t, page, s.Query+"?")).Status, s.Name)
		}
	}
}

func TestEachActionNeedsItsPermission(t *testing.T) {
	s, root := start(t, "data")
	targets := map[string]string{}
	addTarget(t, s, adminapi.TargetSpec{Name: "jobs", Kind: "queue"})
	for _, kind := range []string{"lifecycle", "cors", "notification"} {
		targets[kind+"-delete"] = link(t, root.Post(kind+"?bucket=data", anyForm...), kind+"-delete")
	}
	before := counted(root, "bucket?bucket=data")
	reader := s.SignIn(t, s.AddUser(t, "reader", `{"Effect":"Allow","Action":["s3:Get*","s3:ListBucket*","s3:ListAllMyBuckets","catena:ViewCluster"],"Resource":"*"}`))
	for _, route := range buckets.Area(buckets.Config{}).Routes {
		if page, ok := strings.CutPrefix(route.Pattern, "POST /"); ok && page != "bucket-open" {
			if targets[page] == "" {
				targets[page] = page + "?bucket=data"
			}
			require.Equal(t, http.StatusForbidden, reader.Post(targets[page], anyForm...).Status, page)
		}
	}
	wildcard := s.SignIn(t, s.AddUser(t, "wildcard", `{"Effect":"Allow","Action":"*","Resource":"*"}`))
	for _, page := range []string{"bucket-quota", "bucket-class", "restore"} {
		require.Equal(t, http.StatusForbidden, wildcard.Post(targets[page], anyForm...).Status, page)
	}
	require.Equal(t, before, counted(root, "bucket?bucket=data"))

	manager := s.SignIn(t, s.AddUser(t, "manager", `{"Effect":"Allow","Action":"catena:*","Resource":"*"}`))
	require.Contains(t, manager.Post(targets["bucket-quota"], anyForm...).Body, "Saved the quota")
	require.Equal(t, http.StatusForbidden, manager.Post(targets["restore"], anyForm...).Status)
}

func TestChangesThroughTheAdminAPIAreAudited(t *testing.T) {
	s := consoletest.Start(t, func(c *config.Config) { c.AuditLog = filepath.Join(t.TempDir(), "audit") })
	root := s.SignIn(t, consoletest.Root)
	root.Post("bucket-create", "name", "data", "history", "versioned")
	for _, b := range []*consoletest.Browser{root, s.SignIn(t, s.AddUser(t, "nobody", ""))} {
		for _, page := range []string{"bucket-quota", "bucket-class", "restore"} {
			status := b.Post(page+"?bucket=data", anyForm...).Status
			require.Equal(t, b != root, status == http.StatusForbidden, page)
			line := regexp.MustCompile(fmt.Sprintf(`"operation":"Console".*"resource":"/%s".*"status":%d`, page, status))
			require.Eventually(t, func() bool {
				text, _ := os.ReadFile(s.Config.AuditLog)
				return line.Match(text)
			}, time.Minute, 10*time.Millisecond, line)
		}
	}
}

func TestUsersSeeOnlyWhatTheyMayList(t *testing.T) {
	s, root := start(t, "homes", "logs-secret")
	_, err := s.S3.PutObject(t.Context(), "homes", "bob/x", strings.NewReader(strings.Repeat("x", 777)), 777, minio.PutObjectOptions{})
	require.NoError(t, err)
	ann := s.SignIn(t, s.AddUser(t, "ann", `
		{"Effect":"Allow","Action":"s3:*","Resource":["arn:aws:s3:::homes/${aws:username}/*","arn:aws:s3:::logs-*","arn:aws:s3:::unborn"]},
		{"Effect":"Allow","Action":"s3:ListBucket","Resource":"arn:aws:s3:::homes","Condition":{"StringLike":{"s3:prefix":"ann/*"}}}`))
	require.Equal(t, "objects?bucket=homes&prefix=ann/", link(t, ann.Get("buckets"), "objects?"))
	for _, page := range []string{"buckets", "bucket?bucket=homes"} {
		require.Contains(t, counted(root, page), "777 B")
		require.NotRegexp(t, "777 B|logs-secret|unborn", counted(ann, page))
	}
	masked := func(name string) string {
		return strings.ReplaceAll(s.SignIn(t, s.AddUser(t, name, "")).Get("bucket?bucket="+name).Body, name, "")
	}
	require.Equal(t, masked("homes"), masked("hovels"), "a stranger cannot tell whether a bucket exists")
}

func TestStaleAndWrongFormsChangeNothing(t *testing.T) {
	_, root := start(t, "data")
	for _, kind := range []string{"lifecycle", "cors"} {
		page := root.Post(kind+"?bucket=data", anyForm...)
		edit, remove := link(t, page, kind+"?bucket=data&rule="), link(t, page, kind+"-delete")
		require.Equal(t, http.StatusOK, root.Post(edit, append(anyForm, "id", "theirs")...).Status)
		stale := root.Post(edit, append(anyForm, "id", "mine")...)
		require.Equal(t, http.StatusConflict, stale.Status)
		require.Contains(t, stale.Body, `value="mine"`)
		require.Equal(t, http.StatusConflict, root.Post(remove, anyForm...).Status)
	}
	before := counted(root, "bucket?bucket=data")
	for target, want := range map[string]string{
		"bucket-create?name=data&history=versioned":       "exists already",
		"bucket-delete?bucket=data/key":                   "is not a bucket name",
		"bucket-lock?bucket=data&mode=COMPLIANCE":         "needs a period",
		"bucket-quota?bucket=data&limit=1,5GB":            "not a size",
		"lifecycle?bucket=data":                           "would do nothing",
		"lifecycle?bucket=data&days=0":                    "not a whole number from 1",
		"lifecycle?bucket=data&noncurrent-days=1&keep=-3": "not a whole number from 1",
		"lifecycle?bucket=data&days=1&markers=on":         "already removes",
		"lifecycle?bucket=data&transition-days=1":         "catena coding enable",
		"cors?bucket=data&origins=*":                      "needs an origin and a method",
		"restore?bucket=data&at=1h":                       "ersioning",
	} {
		page := root.Post(target, "confirmed", "")
		require.Regexp(t, `(data-refusal|<p class="name">).*`+want, page.Body, target)
		require.GreaterOrEqual(t, page.Status, http.StatusBadRequest, target)
	}
	require.Equal(t, before, counted(root, "bucket?bucket=data"))
	require.Equal(t, http.StatusNotFound, root.Get("bucket?bucket=missing").Status)
}

func TestAnUnfinishedRestoreCanBeAbandoned(t *testing.T) {
	_, root := start(t)
	root.Post("bucket-create", "name", "data", "history", "versioned")
	const target = "restore?bucket=data&at=0s"
	require.Contains(t, root.Post(target+"&prefix=a").Body, "In progress")
	require.Contains(t, root.Get(target).Body, "Abandon the unfinished restore")
	require.Equal(t, http.StatusConflict, root.Post(target).Status)
	require.Contains(t, root.Post(target, "restart", "on").Body, "In progress")

	require.Contains(t, root.Get(target+"&into=copy").Body, "Create the copy")
	root.Post(target + "&into=copy")
	require.Equal(t, http.StatusOK, root.Get("bucket?bucket=copy").Status)
}

func TestListHasPages(t *testing.T) {
	var names []string
	for i := range 51 {
		names = append(names, fmt.Sprintf("bucket-%02d", i))
	}
	_, root := start(t, names...)
	first := root.Get("buckets")
	require.Contains(t, first.Body, "bucket-49")
	require.NotContains(t, first.Body, "bucket-50")
	require.NotContains(t, first.Body, "Previous page")
	second := root.Get(link(t, first, "buckets?after="))
	require.Equal(t, "objects?bucket=bucket-50", link(t, second, "objects?"))
	require.Contains(t, second.Body, `href="buckets">Previous page`)
	require.Equal(t, "objects?bucket=bucket-50", link(t, root.Get("buckets?search=T-5"), "objects?"))
	require.Contains(t, root.Get("buckets?search=a+%3C%2F").Body, "No bucket found")
}

func TestTheListKeepsItsSearchAndPage(t *testing.T) {
	s, root := start(t, "data", "logs-a", "logs-b", "logs-c")
	s.Call(t, "PUT", "logs-b/key", "x")
	const place = "buckets?after=logs-a&search=logs"
	root.Get(place)
	for _, page := range []string{"objects", "object", "space", "bucket", "lifecycle", "bucket-policy"} {
		require.Equal(t, place, link(t, root.Get(page+"?bucket=logs-b&key=key"), "buckets?"), page)
	}

	root.Header.Set("X-Refresh", "1")
	root.Get("buckets?search=data")
	root.Header.Del("X-Refresh")
	require.Equal(t, place, root.Post("bucket-delete?bucket=logs-c", "confirmed", "").URL)

	root.Get("buckets")
	require.NotContains(t, root.Get("objects?bucket=data").Body, "buckets?")
}

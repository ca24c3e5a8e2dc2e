package objects_test

import (
	"archive/zip"
	"flag"
	"fmt"
	"html"
	"io/fs"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"catena/chain/longtest"
	"catena/cmd/internal/console/consoletest"
	"catena/cmd/internal/console/objects"
	"catena/cmd/internal/console/web"
	"catena/cmd/internal/node/config"
)

const bucket = "things"

var oddKeys = []string{
	"<script>alert(1)</script>", `"'><img src=x>`, "line\nbreak", "line\r\nbreak", "bell\x07", "a/../up", "/root", "a//b",
	"50% + 1?&#=;", " spaces ", "\u202egnp.exe", "{{.}}", "日本語", ".",
}

type fixture struct {
	*consoletest.Server
	t    testing.TB
	root *consoletest.Browser
}

// start returns a server with a bucket. The content of each object is its key.
func start(t testing.TB, hasVersions bool, keys ...string) fixture {
	if t, isTest := t.(*testing.T); isTest {
		objects.WaitForResults(t)
	}
	s := consoletest.Start(t, func(c *config.Config) { c.RequireSignedPayload = true })
	require.NoError(t, s.S3.MakeBucket(t.Context(), bucket, minio.MakeBucketOptions{ObjectLocking: hasVersions}))
	var g errgroup.Group
	g.SetLimit(16)
	for _, key := range keys {
		g.Go(func() error {
			_, err := s.S3.PutObject(t.Context(), bucket, key, strings.NewReader(key), int64(len(key)), minio.PutObjectOptions{})
			return err
		})
	}
	require.NoError(t, g.Wait())
	return fixture{s, t, s.SignIn(t, consoletest.Root)}
}

func (f fixture) keys(withVersions bool) (keys []string) {
	for o := range f.S3.ListObjects(f.t.Context(), bucket, minio.ListObjectsOptions{Recursive: true, WithVersions: withVersions}) {
		require.NoError(f.t, o.Err)
		keys = append(keys, o.Key)
	}
	return keys
}

func at(page string, params ...any) string { return web.URL(page, append(params, "bucket", bucket)...) }

// find returns the text of all groups of all matches.
func find(p consoletest.Page, pattern string) (found []string) {
	for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(p.Body, -1) {
		for _, group := range m[1:] {
			found = append(found, html.UnescapeString(group))
		}
	}
	return found
}

func hiddenFields(p consoletest.Page) []string {
	return find(p, `type="hidden" name="(.*?)" value="(.*?)"`)
}

// crawl follows the links of a folder, and returns the addresses of the pages of its objects.
func (f fixture) crawl(folder string) (pages []string) {
	p := f.root.Get(folder)
	requireInert(f.t, p)
	for _, link := range find(p, `(?:class="entry"|rel="next") href="(.*?)"`) {
		if strings.HasPrefix(link, "objects?") {
			pages = append(pages, f.crawl(link)...)
		} else {
			pages = append(pages, link)
		}
	}
	return pages
}

func requireInert(t testing.TB, p consoletest.Page) {
	require.Equal(t, http.StatusOK, p.Status, p.Body)
	require.NotRegexp(t, "<script>|<img src=x|ZgotmplZ", p.Body)
}

func TestOddKeysStayTextAndCanBeUsed(t *testing.T) {
	f := start(t, true, oddKeys...)
	var contents []string
	for _, link := range f.crawl(at("objects")) {
		p := f.root.Get(link)
		requireInert(t, p)
		require.NotRegexp(t, "[\x07\r\u202e]", find(p, `<h1.*?>(.*)</h1>`)[0])
		key := f.root.Get(find(p, `href="(content.*?)"`)[0]).Body
		contents = append(contents, key)

		shared := f.root.Post(at("share", "key", key), "lifetime", "168h")
		require.Equal(t, key, f.Browser(t).Get(find(shared, `data-relative="(.*?)"`)[0]).Body)
		saved := f.root.Post(at("object-metadata", "key", key), append(hiddenFields(p), "name", "note", "value", oddKeys[1])...)
		requireInert(t, saved)
		require.Equal(t, oddKeys[1:2], find(saved, `<dt>note</dt><dd>(.*?)</dd>`))

		asked := f.root.Post(at("objects-delete"), "object", find(p, `name="object" value="(.*?)"`)[0])
		requireInert(t, asked)
		require.Contains(t, f.keys(false), key)
		require.Contains(t, f.root.Post(at("objects-delete"), hiddenFields(asked)...).Body, "Deleted 1 object.")
		require.NotContains(t, f.keys(false), key)
		require.Contains(t, f.root.Post(at("objects-undelete"), "object", url.QueryEscape(key)).Body, "Undeleted 1 object.")
	}
	require.ElementsMatch(t, oddKeys, contents)
}

func unzip(t *testing.T, p consoletest.Page) (contents []string) {
	r, err := zip.NewReader(strings.NewReader(p.Body), int64(len(p.Body)))
	require.NoError(t, err)
	for _, file := range r.File {
		content, err := fs.ReadFile(r, file.Name) // fails for a name that escapes, or occurs twice
		require.NoError(t, err)
		contents = append(contents, string(content))
	}
	return contents
}

func TestNoKeyEscapesFromAZip(t *testing.T) {
	var keys []string
	for _, name := range append([]string{"../up", "a/../../up", "__/up", `..\up`}, oddKeys...) {
		keys = append(keys, "d/e/"+name) // the gateway refuses keys that lead out of the bucket
	}
	require.ElementsMatch(t, keys, unzip(t, start(t, false, keys...).root.Get(at("zip", "prefix", "d/e/"))))
}

func TestBulkActionsReportWhatWasDenied(t *testing.T) {
	f := start(t, false, "d/a", "d/secret", "d/z", "dd")
	b := f.SignIn(t, f.AddUser(t, "ann", `{"Effect":"Allow","Action":"s3:*","Resource":"*"},{"Effect":"Deny","Action":"s3:*","Resource":"arn:aws:s3:::*/secret"}`))
	require.Equal(t, []string{"d/a", "d/z", "d/secret: AccessDenied\n"}, unzip(t, b.Post(at("zip"), "folder", "d/")))
	require.Contains(t, b.Post(at("objects-delete"), "folder", "d/").Body, "d/ with 3 objects (14 B)")
	require.Contains(t, b.Post(at("objects-delete"), "folder", "d/", "confirmed", "").Body, "Deleted 2 objects. The rest was refused, starting with d/secret")
	require.Equal(t, []string{"d/secret", "dd"}, f.keys(false))
}

func TestADeniedDeleteOfAnOddKeyIsReported(t *testing.T) {
	f := start(t, true, oddKeys...)
	b := f.SignIn(t, f.AddUser(t, "ann", `{"Effect":"Allow","Action":"s3:List*","Resource":"*"}`))
	for i, key := range oddKeys {
		form := []string{"object", url.QueryEscape(key), "confirmed", ""}
		for _, page := range []string{"objects-delete", "objects-purge"} {
			require.Equal(t, []string{"0"}, find(b.Post(at(page), form...), `Deleted (\d+) \w+\. The rest was refused`), "%s %q", page, key)
		}
		f.root.Post(at("objects-purge"), form...)
		require.ElementsMatch(t, oddKeys[i+1:], f.keys(true))
	}
}

func TestBulkActionsAnnounceWholeFolders(t *testing.T) {
	f := start(t, true, "d/old")
	form := []string{"object", "k"}
	for i := range 12 {
		form = append(form, "folder", fmt.Sprint(i, "/"))
	}
	for _, page := range []string{"objects-delete", "objects-purge"} {
		require.Equal(t, []string{"everything in 2 more folders", "1 more object"}, find(f.root.Post(at(page), form...), `<li>and (.*?)</li>`))
	}
	f.root.Post(at("objects-delete"), "object", "d/old", "confirmed", "")
	asked := f.root.Post(at("objects-undelete"), "folder", "d/")
	require.Empty(t, f.keys(false))
	f.root.Post(at("objects-undelete"), hiddenFields(asked)...)
	require.Equal(t, []string{"d/old"}, f.keys(false))
}

func TestCopiesAskBeforeTheyReplaceAnOldVersion(t *testing.T) {
	pages := []string{"object-metadata", "objects-undelete", "version-restore"}
	f := start(t, false, pages...)
	ann := f.AddUser(t, "ann", `{"Effect":"Allow","NotAction":"s3:DeleteObjectVersion","Resource":"*"}`)
	for _, key := range pages {
		t.Run(key, func(t *testing.T) {
			require.NoError(t, f.S3.EnableVersioning(t.Context(), bucket))
			newer, err := f.S3.PutObject(t.Context(), bucket, key, strings.NewReader("newer"), 5, minio.PutObjectOptions{})
			require.NoError(t, err)
			if key != "object-metadata" {
				require.NoError(t, f.S3.RemoveObject(t.Context(), bucket, key, minio.RemoveObjectOptions{}))
			}
			require.NoError(t, f.S3.SuspendVersioning(t.Context(), bucket))
			action, oldest := at(key, "key", key, "version", newer.VersionID), at("content", "key", key, "version", "null")
			b := f.SignIn(t, ann)
			asked := b.Post(action, "object", key, "etag", newer.ETag)
			require.Equal(t, key, b.Get(oldest).Body)
			require.Contains(t, asked.Body, "written without versioning")
			b.Post(action, hiddenFields(asked)...)
			require.Equal(t, "newer", b.Get(oldest).Body)
		})
	}
}

func TestNoRouteWorksWithoutRights(t *testing.T) {
	f := start(t, true, "d/hidden", "k")
	stat, err := f.S3.StatObject(t.Context(), bucket, "k", minio.StatObjectOptions{})
	require.NoError(t, err)
	b, stranger := f.SignIn(t, f.AddUser(t, "nobody", "")), f.Browser(t)
	for _, route := range objects.Area().Routes {
		if route.Audience == web.Anybody {
			continue
		}
		method, page, _ := strings.Cut(route.Pattern, " /")
		send := func(b *consoletest.Browser) consoletest.Page {
			return b.Do(method, at(page, "key", "k", "prefix", "d/", "version", stat.VersionID, "upload", "u", "part", 1), "application/x-www-form-urlencoded",
				strings.NewReader("confirmed=&object=k&folder=d/&name=n&value=v&hold=ON&lifetime=1h&etag=e&start=&to=x&phrase=things"))
		}
		require.Contains(t, send(stranger).URL, "sign-in", page)
		p := send(b)
		require.NotRegexp(t, "d/hidden|"+stat.ETag, p.Body, page)
		if strings.HasSuffix(page, "-scan") { // a stream has its error in its body
			require.Regexp(t, "(?i)denied", p.Body, page)
		} else if page != "objects" && page != "object" { // these explain the denial
			require.Equal(t, http.StatusForbidden, p.Status, page)
		}
	}
	require.Equal(t, []string{"d/hidden", "k"}, f.keys(true))
}

func TestContentIsSandboxedAndNeverAScript(t *testing.T) {
	f := start(t, false)
	const download = "application/octet-stream"
	for stored, want := range map[string]string{
		"text/html": download, "text/javascript": download, "text/css": download, "application/xhtml+xml": download, "image/png, text/html": download,
		"image/png;,text/html": "image/png", "image/svg+xml": "image/svg+xml", "application/x-www-form-urlencoded": download,
	} {
		require.Equal(t, http.StatusOK, f.root.Do("PUT", at("upload", "key", "k", "type", stored, "replace", 1), stored, strings.NewReader("0123")).Status)
		f.root.Header.Set("Range", "bytes=1-2")
		p := f.root.Get(at("content", "key", "k", "inline", 1))
		require.Equal(t, []string{"12", want, "nosniff"}, []string{p.Body, p.Header.Get("Content-Type"), p.Header.Get("X-Content-Type-Options")})
		require.Regexp(t, "^sandbox;", p.Header.Get("Content-Security-Policy"))
	}
}

func TestALinkEndsWithItsKey(t *testing.T) {
	f := start(t, false, "k")
	key := f.AddUser(t, "ann", `{"Effect":"Allow","Action":"s3:GetObject","Resource":"*"}`)
	link := find(f.SignIn(t, key).Post(at("share", "key", "k"), "lifetime", "1h"), `data-relative="(.*?)"`)[0]
	require.Equal(t, "k", f.Browser(t).Get(link).Body)
	require.Equal(t, http.StatusNotFound, f.root.Get(link[:len(link)-4]).Status)
	require.NoError(t, f.IAM.DisableKey(t.Context(), key.Access))
	require.Equal(t, http.StatusForbidden, f.root.Get(link).Status)
}

func TestBadInputNamesItsCause(t *testing.T) {
	f := start(t, true, "k")
	for want, p := range map[string]consoletest.Page{
		"no valid bucket":       f.root.Get("objects?bucket=things/k"),
		"bucket does not exist": f.root.Get("objects?bucket=missing"),
		"no object gone":        f.root.Get(at("object", "key", "gone")),
		"names no object":       f.root.Post(at("version-delete"), "confirmed", ""),
		"names no version":      f.root.Post(at("version-delete", "key", "k"), "confirmed", ""),
		"Nothing is selected":   f.root.Post(at("objects-delete"), "confirmed", ""),
		"invalid name":          f.root.Post(at("objects-delete"), "folder", "", "confirmed", ""),
		"does not match":        f.root.Post(at("objects-purge"), "object", "k", "confirmed", "delete", "confirmed-phrase", "no"),
		"at most 7 days":        f.root.Post(at("share", "key", "k"), "lifetime", "169h"),
		"cannot be a name":      f.root.Post(at("object-metadata", "key", "k"), "name", "a b", "value", ""),
		"control character":     f.root.Post(at("object-metadata", "key", "k"), "name", "a", "value", "1\r\nb: 2"),
		"was replaced":          f.root.Post(at("object-metadata", "key", "k"), "etag", strings.Repeat("0", 32)),
		"in the past":           f.root.Post(at("object-retention", "key", "k"), "mode", "GOVERNANCE", "until", "2001-01-01"),
	} {
		require.Contains(t, p.Body, want)
		require.Equal(t, 4, p.Status/100, want)
	}
	require.Equal(t, []string{"k"}, f.keys(true))
}

func TestComplianceAsksFirstAndLocksTheVersionShown(t *testing.T) {
	f := start(t, true, "k")
	form := append(hiddenFields(f.root.Get(at("object", "key", "k"))), "mode", "COMPLIANCE", "until", "2099-01-01")
	asked := f.root.Post(at("object-retention", "key", "k"), form...)
	require.Contains(t, asked.Body, "not even root")
	require.Contains(t, asked.Body, `ends on <time datetime="2099-01-01T23:59:59Z" data-local>`)
	f.root.Do("PUT", at("upload", "key", "k", "replace", 1), "", strings.NewReader("newer"))
	current := f.root.Post(at("object-retention", "key", "k"), hiddenFields(asked)...)
	require.NotContains(t, current.Body, "Compliance until")
	require.Contains(t, f.root.Get(find(current, `href="(object\?[^"]*version=.*?)"`)[0]).Body, "Compliance until")
}

func numbered(n int, name func(int) string) (keys []string) {
	for i := range n {
		keys = append(keys, name(i))
	}
	return keys
}

func TestALargeFolderHasPagesAndRounds(t *testing.T) {
	longtest.Skip(t)
	objects.ShortenRounds(t)
	f := start(t, true, append(numbered(1100, func(i int) string { return fmt.Sprint("d/", i) }), "k", "kk")...)
	run := func(action string) string {
		p := f.root.Post(at(action), "folder", "d/", "object", "k", "confirmed", "")
		require.Contains(t, p.Body, "so far")
		for strings.Contains(p.Body, "so far") {
			p = f.root.Post(at(action), hiddenFields(p)...)
		}
		return p.Body
	}
	require.Len(t, f.crawl(at("objects")), 1102)
	require.Contains(t, run("objects-delete"), "Deleted 1,101 objects.")
	require.Len(t, f.crawl(at("objects", "deleted", 1)), 1102)
	require.Contains(t, run("objects-undelete"), "Undeleted 1,101 objects.")
	require.Contains(t, run("objects-purge"), "Deleted 1,101 versions.")
	require.Equal(t, []string{"kk"}, f.keys(true))
}

var benchmarkKeys = flag.Int("keys", 1_000_000, "keys in the bucket of BenchmarkSearch, and in the larger one of BenchmarkFolder")

// BenchmarkFolder opens the top of a bucket with ten folders, and one of those.
func BenchmarkFolder(b *testing.B) {
	for _, n := range []int{1000, *benchmarkKeys} {
		f := start(b, false, numbered(n, func(i int) string { return fmt.Sprintf("%d/%07d", i%10, i) })...)
		for _, prefix := range []string{"", "5/"} {
			b.Run(fmt.Sprintf("keys=%d/prefix=%s", n, prefix), func(b *testing.B) {
				for b.Loop() {
					require.Equal(b, http.StatusOK, f.root.Get(at("objects", "prefix", prefix)).Status)
				}
			})
		}
	}
}

package objects_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"

	"catena/cmd/internal/console/consoletest"
	"catena/cmd/internal/console/objects"
	"catena/cmd/internal/node/config"
)

// startWith returns a server with an empty bucket, and with the default settings except for the changes.
func startWith(t *testing.T, changes ...func(*config.Config)) fixture {
	objects.WaitForResults(t)
	s := consoletest.Start(t, changes...)
	require.NoError(t, s.S3.MakeBucket(t.Context(), bucket, minio.MakeBucketOptions{}))
	return fixture{Server: s, t: t, root: s.SignIn(t, consoletest.Root)}
}

func (f fixture) put(key, content string, options minio.PutObjectOptions) {
	_, err := f.S3.PutObject(f.t.Context(), bucket, key, strings.NewReader(content), int64(len(content)), options)
	require.NoError(f.t, err)
}

func (f fixture) write(key, content string) { f.put(key, content, minio.PutObjectOptions{}) }

func (f fixture) remove(key string) {
	require.NoError(f.t, f.S3.RemoveObject(f.t.Context(), bucket, key, minio.RemoveObjectOptions{}))
}

// leaveUpload begins an upload, whose only part is its key.
func (f fixture) leaveUpload(key string) {
	core := minio.Core{Client: f.S3}
	id, err := core.NewMultipartUpload(f.t.Context(), bucket, key, minio.PutObjectOptions{})
	require.NoError(f.t, err)
	_, err = core.PutObjectPart(f.t.Context(), bucket, key, id, 1, strings.NewReader(key), int64(len(key)), minio.PutObjectPartOptions{})
	require.NoError(f.t, err)
}

func (f fixture) uploads() (keys []string) {
	page, err := minio.Core{Client: f.S3}.ListMultipartUploads(f.t.Context(), bucket, "", "", "", "", 100)
	require.NoError(f.t, err)
	for _, u := range page.Uploads {
		keys = append(keys, u.Key)
	}
	return keys
}

func names(p consoletest.Page) []string { return find(p, `class="entry".*?</svg>(.*?)</a>`) }

// readStream calls visit for each state of a streamed part, as it arrives.
func (f fixture) readStream(page string, visit func(consoletest.Page)) {
	res, err := f.root.Client.Get(f.URL + page)
	require.NoError(f.t, err)
	defer res.Body.Close()
	for lines := json.NewDecoder(res.Body); ; {
		var part consoletest.Page
		err := lines.Decode(&part.Body)
		if err == io.EOF {
			return
		}
		require.NoError(f.t, err)
		visit(part)
	}
}

func TestSortAndSearch(t *testing.T) {
	f := start(t, false, "z/Invoices/a", "z/Invoices/my-invoice", "z/Mu\u0308ller")
	for _, key := range []string{"Bb", "app-INVOICE.log", "c"} {
		time.Sleep(2 * time.Millisecond)
		f.write(key, key)
	}
	for query, want := range map[string]string{
		"":                           "z app-INVOICE.log Bb c",
		"sort=-name":                 "z c Bb app-INVOICE.log",
		"sort=size":                  "z c Bb app-INVOICE.log",
		"sort=-size":                 "z app-INVOICE.log Bb c",
		"sort=date":                  "z Bb app-INVOICE.log c",
		"sort=-date":                 "z c app-INVOICE.log Bb",
		"search=*.LOG":               "app-INVOICE.log",
		"search=?b":                  "Bb",
		"search=inVoice":             "app-INVOICE.log",
		"search=inVoice&below=1":     "z/Invoices app-INVOICE.log z/Invoices/my-invoice",
		"search=z/M%C3%9CL":          "Mu\u0308ller",
		"prefix=z/&below=1&search=z": "",
	} {
		require.Equal(t, want, strings.Join(names(f.root.Get(at("objects")+"&"+query)), " "), query)
	}
	for _, field := range []string{"sort", "after", "until"} {
		require.Contains(t, f.root.Get(at("objects", field, "x")).Body, "no valid order or page")
	}
	ann := f.SignIn(t, f.AddUser(t, "ann", `{"Effect":"Allow","Action":"s3:ListBucket","Resource":"*","Condition":{"StringLike":{"s3:prefix":"app-*"}}}`))
	require.Equal(t, []string{"app-INVOICE.log"}, names(ann.Get(at("objects", "search", "app-"))))
	require.Equal(t, []string{"app-INVOICE.log"}, names(ann.Get(at("objects", "search", "app-*.log"))))
}

func TestStepsFollowTheViewOfTheFolder(t *testing.T) {
	f := start(t, false, "dir/file1")
	for _, key := range []string{"file10.txt", "file2.jpg", "file9.txt"} {
		time.Sleep(2 * time.Millisecond)
		f.write(key, key)
	}
	for query, order := range map[string]string{
		"":             "file2.jpg file9.txt file10.txt",
		"sort=-date":   "file9.txt file2.jpg file10.txt",
		"search=*.txt": "file9.txt file10.txt",
		"below=1":      "dir/file1 file2.jpg file9.txt file10.txt",
	} {
		keys := strings.Fields(order)
		for i, key := range keys {
			require.Equal(t, at("object", "key", keys[min(i+1, len(keys)-1)]), f.root.Get(at("object-next", "key", key)+"&"+query).URL, query)
			require.Equal(t, at("object", "key", keys[max(i-1, 0)]), f.root.Get(at("object-previous", "key", key)+"&"+query).URL, query)
		}
	}
	require.Contains(t, f.root.Get(at("object-next", "key", "file10.txt")).Body, "This is the last file")
}

func TestRenamingWarnsOnlyOfWhatApplies(t *testing.T) {
	f := start(t, false, "a", "dir/b")
	require.NotRegexp(t, "ACL|KMS|interrupted", f.root.Post(at("objects-rename"), "object", "a").Body)
	f.Call(t, http.MethodDelete, bucket+"?ownershipControls", "")
	require.Regexp(t, "(?s)has ACLs.*interrupted", f.root.Post(at("objects-rename"), "folder", "dir/").Body)
}

func TestSelectionsAndStepsSpanListings(t *testing.T) {
	f := start(t, false, append(numbered(1150, func(i int) string { return fmt.Sprintf("k%04d", i) }), "z/last")...)
	var all []string
	require.NoError(t, json.Unmarshal([]byte(f.root.Get(at("objects-all", "after", "false.0.0.k1100")).Body), &all))
	require.Len(t, all, 1151)
	require.Equal(t, []string{"folder=z%2F", "object=k0000"}, all[:2])
	require.JSONEq(t, `["object=k0149","object=k1149"]`, f.root.Get(at("objects-all", "search", "k?149")).Body)
	objects.LimitSelections(t, 1150)
	require.Contains(t, f.root.Get(at("objects-all")).Body, "too many to select")
	require.Equal(t, at("object", "key", "k1000"), f.root.Get(at("object-next", "key", "k0999")).URL)
	require.Equal(t, at("object", "key", "k0999"), f.root.Get(at("object-previous", "key", "k1000")).URL)
}

func TestScansOfSeveralListings(t *testing.T) {
	f := start(t, false, append(numbered(1150, func(i int) string { return fmt.Sprintf("k%04d", i) }), "z/last")...)
	follow := func(p consoletest.Page, rel string) consoletest.Page {
		return f.root.Get(find(p, `rel="`+rel+`" href="(.*?)"`)[0])
	}
	for sort, first := range map[string]string{"": "k0000", "name": "z"} {
		p := f.root.Get(at("objects", "sort", sort))
		require.Equal(t, first, names(p)[0])
		for range 11 {
			next := follow(p, "next")
			require.Equal(t, names(p), names(follow(next, "prev")))
			p = next
		}
		require.Len(t, names(p), 51)
		require.NotContains(t, p.Body, "Next page")
	}

	objects.ReportAlways(t)
	require.NotContains(t, f.root.Get(at("objects")).Body, "data-running", "a plain page needs one listing")
	partial := f.root.Get(at("objects", "search", "k1149"))
	require.Contains(t, partial.Body, "only the first 1,000 keys")
	require.Equal(t, []string{"k1149"}, names(partial), "a name that begins with the search does not wait for the scan")
	var states [][]string
	f.readStream(at("objects-scan", "search", "149"), func(p consoletest.Page) { states = append(states, names(p)) })
	require.Equal(t, [][]string{{"k0149"}, {"k0149", "k1149"}}, states)
	var space consoletest.Page
	f.readStream(at("space-scan"), func(p consoletest.Page) { space = p })
	require.Contains(t, space.Body, "50 of 1,151")
	require.Equal(t, "z", names(space)[0])
}

func TestVersionsHideNoRows(t *testing.T) {
	f := start(t, true, append(numbered(1050, func(int) string { return "a.tfstate" }), "b.txt", "c.txt")...)
	f.remove("b.txt")
	require.Equal(t, []string{"a.tfstate", "b.txt", "c.txt"}, names(f.root.Get(at("objects", "deleted", 1))))
	f.remove("a.tfstate")
	f.remove("c.txt")
	require.Contains(t, f.root.Get(at("objects")).Body, "This bucket has only deleted objects")

	objects.ShortenRounds(t)
	emptied := finish(f.root, at("empty"), "phrase", bucket).Body
	require.Contains(t, emptied, "Deleted 1,055 versions.")
	require.Contains(t, emptied, "This bucket is empty")
}

func TestVersionsHavePagesInBothDirections(t *testing.T) {
	f := start(t, true, append(numbered(250, func(int) string { return "k" }), "k2")...)
	follow := func(p consoletest.Page, rel string) consoletest.Page {
		return f.root.Get(find(p, `rel="`+rel+`" href="(.*?)#`)[0])
	}
	versions := func(p consoletest.Page) []string { return find(p, `"version-delete\?.*?version=(.*?)"`) }
	first := f.root.Get(at("object", "key", "k"))
	second := follow(first, "next")
	third := follow(second, "next")
	require.Len(t, versions(third), 50)

	back := follow(third, "prev")
	require.Equal(t, versions(second), versions(back))
	back = follow(back, "prev")
	require.Equal(t, versions(first), versions(back))
	require.NotContains(t, back.Body, "Newer versions")

	opened := f.root.Get(find(third, `href="(object\?[^"]*version=.*?)"`)[0])
	require.Equal(t, versions(third), versions(opened), "opening a version keeps the page")
	require.Equal(t, versions(first), versions(f.root.Get(at("object", "key", "k", "until", "deleted"))))
}

func TestABucketIsCalledEmptyOnlyIfTheUserCanTell(t *testing.T) {
	f := start(t, true, "a")
	f.remove("a")
	f.Call(t, "PUT", "plain", "")
	lister := f.SignIn(t, f.AddUser(t, "ann", `{"Effect":"Allow","Action":"s3:ListBucket","Resource":"*"}`))
	reader := f.SignIn(t, f.AddUser(t, "bob", `{"Effect":"Allow","Action":["s3:ListBucket","s3:GetBucketVersioning"],"Resource":"*"}`))
	for _, user := range []*consoletest.Browser{lister, reader} {
		require.Regexp(t, `(?s)This bucket has no current objects.*may still have versions`, user.Get(at("objects")).Body)
	}
	require.Contains(t, reader.Get("objects?bucket=plain").Body, "This bucket is empty")
}

func TestSpaceCountsVersionsAndUploads(t *testing.T) {
	f := start(t, true, "a", "a.b", "a/1", "a/2/3", "gone/old-one")
	f.remove("gone/old-one")
	f.leaveUpload("a/50% +\n")
	f.leaveUpload("b")
	const figures = `<strong>(.*?)</strong><small>(.*?)</small>`
	p := f.root.Get(at("space"))
	require.Equal(t, []string{"12 B", "4 objects", "12 B", "1 version, 1 delete marker", "9 B", "2 uploads"}, find(p, figures))
	require.Equal(t, []string{"gone", "a", "a.b", "a"}, names(p))
	require.Contains(t, f.root.Get(at("size-scan", "prefix", "a/")).Body, "8 B in 2 objects")

	limited := f.SignIn(t, f.AddUser(t, "ann", `{"Effect":"Allow","Action":["s3:ListBucket","s3:ListBucketMultipartUploads"],"Resource":"*"}`)).Get(at("space"))
	require.Equal(t, []string{"12 B", "4 objects", "At least 0 B", "2 uploads"}, find(limited, figures))
	require.NotContains(t, limited.Body, "Abort")

	f.root.Post(at("unfinished-abort-all", "prefix", "a/"))
	require.Len(t, f.uploads(), 2)
	f.root.Post(at("unfinished-abort-all", "prefix", "a/"), "confirmed", "")
	require.Equal(t, []string{"b"}, f.uploads())
}

func TestSpaceReturnsToThePlaceInTheFolder(t *testing.T) {
	f := start(t, false, "a/x")
	f.leaveUpload("a/b/left")
	place := at("objects", "prefix", "a/", "search", "x", "sort", "-size", "after", "false.9.0.a")
	const browse = `href="(objects\?.*?)">.*Browse objects`
	space := f.root.Get(find(f.root.Get(place), `href="(space\?.*?)"`)[0])
	require.Equal(t, []string{place}, find(space, browse))

	aborted := f.root.Post(find(space, `formaction="(unfinished-abort\?.*?)"`)[0], "confirmed", "")
	require.Empty(t, f.uploads())
	require.Equal(t, []string{place}, find(aborted, browse))
}

func TestThePublicMarkAgreesWithTheGateway(t *testing.T) {
	keys := []string{"open/50% a+b", "open/secret", "office/a", "private"}
	f := startWith(t)
	for _, key := range keys {
		f.write(key, key)
	}
	const statement = `{"Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::things/`
	require.NoError(t, f.S3.SetBucketPolicy(t.Context(), bucket, `{"Version":"2012-10-17","Statement":[`+
		statement+`open/*","Effect":"Allow"},`+statement+`open/secret","Effect":"Deny"},`+
		statement+`partly/a","Effect":"Allow"},`+
		statement+`office/*","Effect":"Allow","Condition":{"IpAddress":{"aws:SourceIp":"127.0.0.1/32"}}}]}`))
	const marked, link = `</svg>([^<]*)</a><span class="badge warn">Public`, `value="(.*?)" aria-label="Permanent link"`
	require.Equal(t, keys[:1], find(f.root.Get(at("objects", "below", 1)), marked))
	require.Equal(t, []string{"open"}, find(f.root.Get(at("objects")), marked))
	for _, key := range keys[1:] {
		require.Empty(t, find(f.root.Get(at("object", "key", key)), link), key)
	}
	stranger := f.Browser(t)
	stranger.Base = find(f.root.Get(at("object", "key", keys[0])), link)[0]
	require.Equal(t, keys[0], stranger.Get("").Body)

	require.Contains(t, f.root.Post(at("objects-copy"), "object", "private", "to", "open", "start", "").Body, "Anybody will be able to read")
	require.Contains(t, f.root.Post(at("objects-rename"), "folder", "office/", "name", "partly", "start", "").Body, "Anybody will be able to read")
	asked := f.root.Post(at("objects-rename"), "folder", "open/", "name", "closed", "start", "")
	require.Equal(t, http.StatusOK, asked.Status)
	require.Contains(t, asked.Body, "Public links will stop working")
	require.Contains(t, asked.Body, "The old folder stays public")
	require.ElementsMatch(t, keys, f.keys(false))
}

// BenchmarkSearch alternates a search of a whole bucket with a listing by minio-go. The 50 matches are spread evenly, so the search
// cannot end early.
func BenchmarkSearch(b *testing.B) {
	const matches = 50
	gap := *benchmarkKeys / matches
	f := start(b, false, numbered(gap*matches, func(i int) string {
		if i%gap == gap/2 {
			return fmt.Sprintf("logs/%03d/app-%07d-Invoice.log", i/10_000, i)
		}
		return fmt.Sprintf("logs/%03d/app-%07d.log", i/10_000, i)
	})...)
	var slowestFirst, searching, listing time.Duration
	for b.Loop() {
		var found []string
		began := time.Now()
		f.readStream(at("objects-scan", "search", "INVOICE", "below", 1), func(p consoletest.Page) {
			if len(found) == 0 {
				slowestFirst = max(slowestFirst, time.Since(began))
			}
			found = names(p)
		})
		searching += time.Since(began)
		require.Len(b, found, matches)

		listed := 0
		began = time.Now()
		for range f.S3.ListObjectsIter(b.Context(), bucket, minio.ListObjectsOptions{Recursive: true}) {
			listed++
		}
		listing += time.Since(began)
		require.Equal(b, gap*matches, listed)
	}
	b.ReportMetric(slowestFirst.Seconds(), "s/first-result")
	b.ReportMetric(searching.Seconds()/float64(b.N), "s/search")
	b.ReportMetric(listing.Seconds()/float64(b.N), "s/listing")
	b.ReportMetric(searching.Seconds()/listing.Seconds(), "search/listing")
}

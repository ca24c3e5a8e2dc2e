package e2e

import (
	"bufio"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7/pkg/lifecycle"
	"github.com/minio/minio-go/v7/pkg/notification"
	"github.com/minio/minio-go/v7/pkg/s3utils"
	"github.com/minio/minio-go/v7/pkg/signer"
	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
	"catena/cmd/internal/rig/process/harness"
)

const writeEvents = "events=s3:ObjectCreated:*&events=s3:ObjectRemoved:*"

// liveStream is the response to a listen call.
type liveStream struct {
	t *testing.T
	// lines has those with a record. It is closed at the end, after err is set.
	lines chan string
	err   error
}

func (s s3Side) with(p printedPair) s3Side {
	s.access, s.secret = p.access, p.secret
	return s
}

func (s s3Side) beginListening(t *testing.T, bucket, query string) *http.Response {
	values, err := url.ParseQuery(query)
	require.NoError(t, err)
	req, err := http.NewRequestWithContext(t.Context(), "GET", "http://"+s.addr+"/"+bucket+"?"+s3utils.QueryEncode(values), nil)
	require.NoError(t, err)
	req.Header.Set("X-Amz-Content-Sha256", "UNSIGNED-PAYLOAD")
	res, err := verbatimTransport.RoundTrip(signer.SignV4(*req, s.access, s.secret, "", s.region))
	require.NoError(t, err)
	t.Cleanup(func() { res.Body.Close() })
	return res
}

// listen returns once the server has sent the headers.
func (s s3Side) listen(t *testing.T, bucket, query string) *liveStream {
	t.Helper()
	res := s.beginListening(t, bucket, query+"&ping=1")
	require.Equal(t, 200, res.StatusCode)
	l := &liveStream{t: t, lines: make(chan string, 1000)}
	go func() {
		defer close(l.lines)
		lines := bufio.NewScanner(res.Body)
		for lines.Scan() {
			if lines.Text() != `{"Records":null}` {
				l.lines <- lines.Text()
			}
		}
		l.err = lines.Err()
	}()
	return l
}

// next returns the next line, or "" after a clean end.
func (l *liveStream) next() string {
	l.t.Helper()
	select {
	case line, ok := <-l.lines:
		if !ok {
			require.NoError(l.t, l.err)
		}
		return line
	case <-time.After(time.Minute):
		require.FailNow(l.t, "the stream has neither an event nor an end")
		return ""
	}
}

func summaryOf(r notification.Event) string {
	return fmt.Sprintf("%s %s/%s", strings.TrimPrefix(r.EventName, "s3:"), r.S3.Bucket.Name, r.S3.Object.Key)
}

// summaries returns the next n events, each as in "ObjectCreated:Put bucket/key".
func (l *liveStream) summaries(n int) (all []string) {
	l.t.Helper()
	for range n {
		var info notification.Info
		require.NoError(l.t, json.Unmarshal([]byte(l.next()), &info), "after %q", all)
		all = append(all, summaryOf(info.Records[0]))
	}
	return all
}

func (l *liveStream) want(events ...string) {
	l.t.Helper()
	require.Equal(l.t, events, l.summaries(len(events)))
}

func TestListen(t *testing.T) {
	srv := serveDirs(t, harness.Dirs(t.TempDir(), 1), false)
	root, c := sideOf(srv), console{t, srv}
	root.put(t, "data", "")
	root.put(t, "private", "")

	t.Run("minio-go", func(t *testing.T) {
		infos := root.sdk(t).ListenBucketNotification(t.Context(), "data", "in/", ".txt", []string{"s3:ObjectCreated:*"})
		var got notification.Info
		require.Eventually(t, func() bool { // the SDK does not tell when it listens
			_, _, _ = root.try("PUT", "data/in/a.jpg", "", "other")
			_, _, _ = root.try("PUT", "data/in/a b+ü.txt", "", "hello", "X-Amz-Meta-Color", "red")
			select {
			case got = <-infos:
				return true
			default:
				return false
			}
		}, time.Minute, 20*time.Millisecond)
		require.NoError(t, got.Err)
		o := got.Records[0].S3.Object
		require.Equal(t, "ObjectCreated:Put data/in/a b+ü.txt", summaryOf(got.Records[0]))
		require.Equal(t, []any{int64(5), "5d41402abc4b2a76b9719d911017c592", "red"}, []any{o.Size, o.ETag, o.UserMetadata["X-Amz-Meta-Color"]})
	})

	rights := c.policyFile(`{"Effect":"Allow","Action":"s3:Listen*","Resource":"arn:aws:s3:::*"},` +
		`{"Effect":"Deny","Action":"s3:ListBucket","Resource":"arn:aws:s3:::private"}`)
	c.run("policy add listen " + rights)
	ann, tenant := root.with(c.pair("user add ann --policy listen")), root.with(c.pair("account add tenant"))
	root.do(t, "PUT", "data", "policy", `{"Statement":[{"Effect":"Allow","Principal":"*","Action":"s3:*","Resource":"arn:aws:s3:::data"}]}`)
	for _, refused := range []struct {
		caller        s3Side
		bucket, query string
		status        int
	}{
		{caller: ann, bucket: "private", query: writeEvents, status: 403},
		{caller: tenant, bucket: "data", query: writeEvents, status: 403},
		{caller: root.with(printedPair{}), bucket: "data", query: writeEvents, status: 403},
		{caller: root, bucket: "absent", query: writeEvents, status: 404},
		{caller: root, bucket: "data", query: "events=s3:Typo", status: 400},
	} {
		require.Equal(t, refused.status, refused.caller.beginListening(t, refused.bucket, refused.query).StatusCode, "%v", refused)
	}

	t.Run("older policies reveal no more than before", func(t *testing.T) {
		for name, want := range map[string]struct {
			actions                    string
			seesMetadata, seesRequests bool
		}{
			"lister":  {`"s3:List*"`, false, false},
			"reader":  {`["s3:List*","s3:Get*"]`, true, false},
			"watcher": {`"s3:ListenBucketNotification"`, false, true},
			"manager": {`"s3:*"`, true, true},
		} {
			c.run("policy add " + name + " " + c.policyFile(`{"Effect":"Allow","Action":`+want.actions+`,"Resource":"arn:aws:s3:::private*"}`))
			stream := root.with(c.pair("user add "+name+" --policy "+name)).listen(t, "private", writeEvents+"&events=s3:ObjectAccessed:*")
			root.do(t, "PUT", "private/k", "", "x", "X-Amz-Meta-Color", "crimson", "X-Amz-Tagging", "t=v")
			root.do(t, "GET", "private/k", "", "")
			line := stream.next()
			require.Equal(t, want.seesMetadata, strings.Contains(line, "crimson"), "%s: %s", name, line)
			require.Equal(t, want.seesRequests, strings.Contains(line, root.access), "%s: %s", name, line)
			require.Equal(t, want.seesRequests, strings.Contains(line, `"sourceIPAddress":"127.`), "%s: %s", name, line)
			root.do(t, "DELETE", "private/k", "", "")
			require.Equal(t, want.seesRequests, strings.Contains(stream.next(), "ObjectAccessed"), name)
		}
	})

	const all = writeEvents + "&events=s3:ObjectAccessed:*&events=s3:BucketCreated:*&events=s3:BucketRemoved:*"
	ofAnn, ofTenant, ofPrivate := ann.listen(t, "", all), tenant.listen(t, "", all), root.listen(t, "private", writeEvents)
	root.put(t, "private/k", "x")
	root.put(t, "data/k", "x")
	tenant.put(t, "theirs", "")
	root.do(t, "GET", "data/k", "", "")
	root.do(t, "DELETE", "data/k", "", "")
	root.do(t, "DELETE", "private/k", "", "")
	root.do(t, "DELETE", "private", "", "")
	ofTenant.want("BucketCreated:* theirs/")
	ofAnn.want("ObjectCreated:Put data/k", "ObjectAccessed:Get data/k", "ObjectRemoved:Delete data/k")
	ofPrivate.want("ObjectCreated:Put private/k", "ObjectRemoved:Delete private/k")

	c.run("key disable ann " + ann.access)
	root.put(t, "data/after", "x")
	for line := ofAnn.next(); line != ""; line = ofAnn.next() {
		require.NotContains(t, line, "after", "an event has reached a revoked key")
	}
	require.Empty(t, ofPrivate.next(), "the stream outlasts its bucket")

	require.NoError(t, srv.Stop(40*time.Second))
	require.Empty(t, ofTenant.next())
}

func TestListenCoversAllGatewaysAndExpiry(t *testing.T) {
	longtest.Skip(t)
	dir := t.TempDir()
	a := newNode(t, dir, "server", "a").start("--buckets", "data", "--debug-lifecycle-day", "2s")
	g := newNode(t, dir, "s3api", "g").start("--join", a.invite())
	atA, atG := sideOf(a.Server), sideOf(g.Server)
	streams := []*liveStream{atA.listen(t, "data", writeEvents), atG.listen(t, "data", writeEvents), atG.listen(t, "", writeEvents)}
	var want []string
	for i := range 100 {
		key := fmt.Sprint("data/k", i)
		[]s3Side{atA, atG}[i%2].put(t, key, "x")
		want = append(want, "ObjectCreated:Put "+key)
	}
	for _, s := range streams {
		require.ElementsMatch(t, want, s.summaries(len(want)))
	}
	rule := lifecycle.Rule{Status: "Enabled", RuleFilter: lifecycle.Filter{Prefix: "k99"}, Expiration: lifecycle.Expiration{Days: 1}}
	require.NoError(t, atG.sdk(t).SetBucketLifecycle(t.Context(), "data", &lifecycle.Configuration{Rules: []lifecycle.Rule{rule}}))
	for _, s := range streams {
		s.want("ObjectRemoved:Delete data/k99")
	}

	g.Kill()
	later := atA.listen(t, "data", writeEvents)
	atA.put(t, "data/alone", "x")
	later.want("ObjectCreated:Put data/alone")
	streams[0].want("ObjectCreated:Put data/alone")
}

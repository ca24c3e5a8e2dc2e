package access_test

import (
	"bytes"
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/s3api"
	"catena/s3api/audit"
	"catena/s3api/cluster/clustertest"
	"catena/s3api/edge"
	"catena/s3api/edge/head"
	"catena/s3api/iam"
	"catena/s3api/objects"
	"catena/s3api/s3test"
	"catena/s3api/sigv4"
)

// world is a gateway on real tablets in memory. Its clock stands still unless the test advances it.
type world struct {
	t       testing.TB
	backend objects.Backend
	target  s3test.Target
	elapsed atomic.Int64
	audit   *audit.Log
	audited bytes.Buffer

	root, anonymous caller
}

var firstAccount = iam.AccountID(s3test.OwnerID)

func newWorld(t testing.TB) *world {
	backend, _ := clustertest.NewBackend(clustertest.Config{})
	return newGateway(t, backend)
}

func newGateway(t testing.TB, backend objects.Backend) *world {
	w, start := &world{t: t, backend: backend}, time.Now()
	w.audit = audit.NewLog(&w.audited, slog.Default())
	w.target = s3test.Serve(t, s3test.Options{
		Backend: backend,
		API: func(c *s3api.Config) {
			c.Clock = func() time.Time { return start.Add(time.Duration(w.elapsed.Load())) }
		},
		Edge: func(c *edge.Config) { c.Audit = w.audit },
	})
	w.root, w.anonymous = caller{w: w, key: s3test.AccessKey, secret: s3test.SecretKey}, caller{w: w}
	return w
}

func (w *world) advance(d time.Duration) { w.elapsed.Add(int64(d)) }

// account creates an account and returns its root.
func (w *world) account(name string) (caller, iam.Account) {
	account, key, err := w.target.Directory.CreateAccount(w.t.Context(), name)
	require.NoError(w.t, err)
	return caller{w: w, key: key.ID, secret: key.Secret}, account
}

// caller sends requests. It is anonymous without a key.
type caller struct {
	w                  *world
	key, secret, token string
	presigns           bool
}

func (c caller) at(w *world) caller {
	c.w = w
	return c
}

// user creates a user in the account of c.
func (c caller) user(name string, statements ...string) caller {
	c.iam("CreateUser", "UserName", name)
	if len(statements) > 0 {
		c.setRights(name, statements...)
	}
	return c.w.credentials(c.iam("CreateAccessKey", "UserName", name))
}

func (c caller) setRights(user string, statements ...string) {
	c.iam("PutUserPolicy", "UserName", user, "PolicyName", "rights", "PolicyDocument", document(statements...))
}

func (w *world) credentials(a answer) caller {
	return caller{w: w, key: a.element("AccessKeyId"), secret: a.element("SecretAccessKey"), token: a.element("SessionToken")}
}

func document(statements ...string) string {
	return `{"Version":"2012-10-17","Statement":[` + strings.Join(statements, ",") + `]}`
}

// allow returns a statement. more has further members as JSON.
func allow(action, resource string, more ...string) string {
	return "{" + strings.Join(append(more, fmt.Sprintf(`"Effect":"Allow","Action":"s3:%s","Resource":"arn:aws:s3:::%s"`, action, resource)), ",") + "}"
}

func deny(action, resource string, more ...string) string {
	return strings.Replace(allow(action, resource, more...), `"Allow"`, `"Deny"`, 1)
}

const everybody = `"Principal":"*"`

func when(operator, key, value string) string {
	return fmt.Sprintf(`"Condition":{%q:{%q:%q}}`, operator, key, value)
}

// iam makes a call of the IAM or STS API, which must succeed.
func (c caller) iam(action string, pairs ...string) answer {
	c.w.t.Helper()
	params := url.Values{"Action": {action}}
	for i := 0; i < len(pairs); i += 2 {
		params.Set(pairs[i], pairs[i+1])
	}
	return c.want("200", "POST /", params.Encode(), "content-type", "application/x-www-form-urlencoded")
}

// request returns a signed request for a line such as "GET /bucket/key". header has names and values.
func (c caller) request(line, body string, header ...string) *http.Request {
	method, target, _ := strings.Cut(line, " ")
	r := sigv4.Unsigned{Method: method, Target: target, Host: strings.TrimPrefix(c.w.target.Endpoint, "http://")}
	if sum := md5.Sum([]byte(body)); body != "" {
		header = append(header, "content-md5", base64.StdEncoding.EncodeToString(sum[:]))
	}
	if c.token != "" {
		header = append(header, "x-amz-security-token", c.token)
	}
	for i := 0; i < len(header); i += 2 {
		if header[i] == "host" {
			r.Host = header[i+1]
		} else {
			r.Fields = append(r.Fields, head.Field{Name: header[i], Value: header[i+1]})
		}
	}
	c.sign(&r, body)
	req, err := http.NewRequest(method, c.w.target.Endpoint+r.Target, strings.NewReader(body))
	require.NoError(c.w.t, err)
	req.Host = r.Host
	for _, f := range r.Fields {
		req.Header.Add(f.Name, f.Value)
	}
	return req
}

func (c caller) sign(r *sigv4.Unsigned, body string) {
	s := sigv4.Signer{AccessKey: c.key, SecretKey: c.secret, Time: time.Now()}
	if strings.Contains(body, "Action=") {
		if s.Service = "iam"; strings.Contains(body, "GetSessionToken") || strings.Contains(body, "=AssumeRole") {
			s.Service = "sts"
		}
	}
	switch {
	case c.key == "":
	case c.presigns && s.Service == "":
		r.Target = s.Presign(*r, time.Hour)
	default:
		r.Fields, _ = s.Header(*r, fmt.Sprintf("%x", sha256.Sum256([]byte(body))))
	}
}

type answer struct {
	*http.Response
	body string
}

// String returns the status, and the error code if there is one.
func (a answer) String() string {
	return strings.TrimSpace(fmt.Sprint(a.StatusCode, " ", a.element("Code")))
}

func (a answer) element(name string) string {
	_, rest, _ := strings.Cut(a.body, "<"+name+">")
	text, _, _ := strings.Cut(rest, "<")
	return text
}

// content returns everything of an answer that does not differ for each request.
func (a answer) content() string {
	id := a.Header.Get("x-amz-request-id")
	a.Header.Del("Date")
	// Every request has the stage auth, but the header shows it only if it was slow.
	a.Header.Set("Server-Timing", regexp.MustCompile(`auth;dur=[0-9.]+, |;dur=[0-9.]+`).ReplaceAllString(a.Header.Get("Server-Timing"), ""))
	return strings.ReplaceAll(fmt.Sprint(a.StatusCode, a.Header, a.body), id, "")
}

var client = &http.Client{Timeout: time.Minute, Transport: &http.Transport{ExpectContinueTimeout: time.Minute}}

func (w *world) send(req *http.Request) answer {
	res, err := client.Do(req)
	require.NoError(w.t, err)
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	require.NoError(w.t, err)
	return answer{res, string(body)}
}

// sendAfterContinue sends a request, and calls f when the server asks for its body.
func (c caller) sendAfterContinue(line, body string, f func()) answer {
	req := c.request(line, body)
	req.Header.Set("Expect", "100-continue")
	return c.w.send(req.WithContext(httptrace.WithClientTrace(c.w.t.Context(), &httptrace.ClientTrace{Got100Continue: f})))
}

const denied = "403 AccessDenied"

// want sends a request and checks its answer.
func (c caller) want(want, line, body string, header ...string) answer {
	c.w.t.Helper()
	a := c.w.send(c.request(line, body, header...))
	require.Equal(c.w.t, want, a.String(), "%s %v: %s", line, header, a.body)
	return a
}

func tagging(key, value string) string {
	return "<Tagging><TagSet><Tag><Key>" + key + "</Key><Value>" + value + "</Value></Tag></TagSet></Tagging>"
}

func deletion(keys ...string) string {
	return "<Delete><Object><Key>" + strings.Join(keys, "</Key></Object><Object><Key>") + "</Key></Object></Delete>"
}

func ownership(name string) string {
	return "<OwnershipControls><Rule><ObjectOwnership>" + name + "</ObjectOwnership></Rule></OwnershipControls>"
}

func block(setting string) string {
	return "<PublicAccessBlockConfiguration><" + setting + ">true</" + setting + "></PublicAccessBlockConfiguration>"
}

func retention(mode string) string {
	return "<Retention><Mode>" + mode + "</Mode><RetainUntilDate>2999-01-01T00:00:00Z</RetainUntilDate></Retention>"
}

// completion lists one part with the content "x".
const completion = "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>9dd4e461268c8034f5c8564e155c67a6</ETag></Part></CompleteMultipartUpload>"

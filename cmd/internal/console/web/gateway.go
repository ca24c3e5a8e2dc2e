package web

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/xml"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"catena/cmd/internal/manage/iamclient"
	"catena/s3api/edge"
	"catena/s3api/edge/head"
	"catena/s3api/iam"
	"catena/s3api/sigv4"
)

const (
	// gatewayHost is only signed, never dialed. An address cannot be taken for the host name of a bucket.
	gatewayHost = "127.0.0.1"
	userAgent   = "catena-console"
)

// Credentials are an access key, or those of a session.
type Credentials struct{ AccessKey, SecretKey, Token string }

func (r *Request) credentials() Credentials {
	if r.User == nil {
		return Credentials{}
	}
	return r.User.credentials
}

// S3 returns a client that acts as the user.
func (r *Request) S3() *minio.Client {
	c := r.credentials()
	return must(minio.New(gatewayHost, &minio.Options{
		Creds: credentials.NewStaticV4(c.AccessKey, c.SecretKey, c.Token), Region: r.Region(),
		Transport: r.transport(), BucketLookup: minio.BucketLookupPath, MaxRetries: 1,
	}))
}

// IAM returns a client that acts as the user. It has no DisableKeys, which is not a call to IAM.
func (r *Request) IAM() iamclient.Client {
	return iamclient.Client{
		Send: func(ctx context.Context, action string, params map[string]string) (string, error) {
			return r.Query(ctx, "iam", action, params)
		},
		CanonicalID: func(context.Context) (string, error) { return r.User.Principal.ID, nil },
	}
}

// Query calls the service "iam" or "sts" like Send, and returns the XML of the response.
func (r *Request) Query(ctx context.Context, service, action string, params map[string]string) (string, error) {
	form := url.Values{"Action": {action}}
	for name, value := range params {
		form.Set(name, value)
	}
	res, err := r.Send(ctx, service, http.MethodPost, "/", http.Header{"Content-Type": {"application/x-www-form-urlencoded"}}, []byte(form.Encode()))
	if err != nil {
		return "", err
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	return string(body), err
}

// Send signs a request as the user, if there is one, and passes it to Forward. target is an encoded path and query.
func (r *Request) Send(ctx context.Context, service, method, target string, header http.Header, body []byte) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, method, "http://"+gatewayHost+target, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	maps.Copy(req.Header, header)
	if r.User != nil {
		r.sign(req, service, body)
	}
	return r.Forward(req)
}

func (r *Request) signer(c Credentials, service string) sigv4.Signer {
	return sigv4.Signer{AccessKey: c.AccessKey, SecretKey: c.SecretKey, Region: r.Region(), Service: service, Time: time.Now()}
}

func (r *Request) sign(req *http.Request, service string, body []byte) {
	if token := r.credentials().Token; token != "" {
		req.Header.Set("X-Amz-Security-Token", token)
	}
	unsigned := sigv4.Unsigned{Method: req.Method, Target: req.URL.RequestURI(), Host: req.Host}
	for name, values := range req.Header {
		unsigned.Fields = append(unsigned.Fields, head.Field{Name: strings.ToLower(name), Value: strings.Join(values, ",")})
	}
	sum := sha256.Sum256(body)
	fields, _ := r.signer(r.credentials(), service).Header(unsigned, hex.EncodeToString(sum[:]))
	clear(req.Header)
	for _, f := range fields {
		req.Header.Set(f.Name, f.Value)
	}
}

// Presign returns the address of a GET at S3URL, and when it expires. That is earlier than wanted if the user's credentials expire first.
func (r *Request) Presign(target string, wanted time.Time) (address string, expires time.Time, err error) {
	c, expires, err := r.linkCredentials(wanted)
	if err != nil {
		return "", expires, err
	}
	if c.Token != "" {
		separator := "?"
		if strings.Contains(target, "?") {
			separator = "&"
		}
		target += separator + "X-Amz-Security-Token=" + url.QueryEscape(c.Token)
	}
	scheme, host, _ := strings.Cut(strings.ToLower(r.S3URL()), "://")
	host = strings.TrimSuffix(host, map[string]string{"http": ":80", "https": ":443"}[scheme]) // as a browser sends it
	unsigned := sigv4.Unsigned{Method: http.MethodGet, Target: target, Host: host}
	return scheme + "://" + host + r.signer(c, "s3").Presign(unsigned, time.Until(expires).Round(time.Second)), expires, nil
}

// linkCredentials returns what signs a link, and until when it can. A person's link must outlast their sign-in, so it gets a session
// of its own, which ends with the person's access. The secret of that session must stay in the server: it would be a long sign-in.
func (r *Request) linkCredentials(wanted time.Time) (Credentials, time.Time, error) {
	id := r.User.Identity
	expires := id.LimitSession(wanted)
	if id.IsSignIn() && !id.IsRestricted() {
		key, token, err := r.console.cfg.Directory.Issue(id, iam.Session{Subject: id.Entity.ID, Issued: time.Now().UTC(), Expires: expires})
		return Credentials{key.ID, key.Secret, token}, expires, err
	}
	if id.Session != nil && id.Session.Expires.Before(expires) {
		expires = id.Session.Expires
	}
	return r.credentials(), expires, nil
}

// Forward sends a request to the gateway, whatever host it names. A status of 400 or more is an error.
func (r *Request) Forward(req *http.Request) (*http.Response, error) {
	res, err := r.transport().RoundTrip(req)
	if err != nil || res.StatusCode < http.StatusBadRequest {
		return res, err
	}
	defer res.Body.Close()
	var doc struct {
		Code, Message string
		Error         struct{ Code, Message string } // IAM and STS
	}
	_ = xml.NewDecoder(res.Body).Decode(&doc) // the response to a HEAD has only a status
	return nil, &problem{res.StatusCode, doc.Code + doc.Error.Code, cmp.Or(doc.Message, doc.Error.Message, http.StatusText(res.StatusCode))}
}

func (r *Request) transport() transport { return transport{r.console.cfg.Gateway, r.Client} }

// transport makes a connection for each request, which costs little within the process. An http.Transport would pool them across
// clients, and can lose a refusal that arrives while it sends the body.
type transport struct {
	gateway *edge.Server
	from    edge.Client
}

// RoundTrip implements http.RoundTripper.
func (t transport) RoundTrip(req *http.Request) (*http.Response, error) {
	ctx := req.Context()
	req = req.Clone(ctx)
	req.Header.Set("User-Agent", userAgent)
	conn, written := t.gateway.Dial(t.from), make(chan struct{})
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	go func() {
		defer close(written)
		if req.Write(conn) != nil {
			conn.Close() // a pipe has no buffer, so a response that was sent has been read
		}
	}()
	end := func() {
		stop()
		conn.Close()
		<-written
	}
	res, err := http.ReadResponse(bufio.NewReader(conn), req)
	if err != nil {
		end()
		return nil, cmp.Or(ctx.Err(), Errorf(http.StatusServiceUnavailable, "The gateway did not answer: %v.", err))
	}
	res.Body = responseBody{res.Body, end}
	return res, nil
}

type responseBody struct {
	io.Reader
	end func()
}

func (b responseBody) Close() error {
	b.end()
	return nil
}

package mcclient

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"encoding/hex"
	"encoding/json"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"
	"github.com/minio/minio-go/v7/pkg/signer"

	"catena/cmd/internal/minio/sealed"
)

// host is the server of an alias.
type host struct {
	*minio.Client
	alias
	name      string
	ctx       context.Context
	transport http.RoundTripper
}

func (c *client) connect(name string, a alias) (*host, error) {
	u, err := parseURL(a.URL)
	if err != nil {
		return nil, fmt.Errorf("alias %s: %w", name, err)
	}
	a.URL = u.String()
	secure := u.Scheme == "https"
	transport, err := minio.DefaultTransport(secure)
	if err != nil {
		return nil, err
	}
	if secure {
		roots, err := c.config.trustedCAs()
		if err != nil {
			return nil, err
		}
		transport.TLSClientConfig = &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: roots, InsecureSkipVerify: c.insecure}
	}
	s3, err := minio.New(u.Host, &minio.Options{
		Creds: credentials.NewStaticV4(a.AccessKey, a.SecretKey, a.SessionToken), Secure: secure, Transport: transport,
		BucketLookup: map[string]minio.BucketLookupType{"on": minio.BucketLookupPath, "off": minio.BucketLookupDNS}[a.Path],
	})
	return &host{Client: s3, alias: a, name: name, ctx: c.ctx, transport: transport}, err
}

// findHost returns the server of an alias, or nil if there is no such alias.
func (c *client) findHost(name string) (*host, error) {
	if h := c.hosts[name]; h != nil {
		return h, nil
	}
	a, found, err := c.config.findAlias(name)
	if !found {
		return nil, err
	}
	h, err := c.connect(name, a)
	if err != nil {
		return nil, err
	}
	c.hosts[name] = h
	return h, nil
}

// hasCode reports whether err is a server's refusal with one of the codes.
func hasCode(err error, codes ...string) bool {
	refusal, ok := errors.AsType[minio.ErrorResponse](err)
	return ok && slices.Contains(codes, refusal.Code)
}

// plainText is a body that is not JSON. A request always seals it.
type plainText string

// request is a request to MinIO's admin API.
type request struct {
	route string // the method and the name, such as "GET info"
	query url.Values
	// in is sent as JSON, and out receives the JSON of the response. Both are optional, and may be a plainText instead.
	in, out         any
	sealIn, sealOut bool
}

// query returns the parameters with the names and values that alternate in pairs.
func query(pairs ...string) url.Values {
	values := url.Values{}
	for pair := range slices.Chunk(pairs, 2) {
		values.Add(pair[0], pair[1])
	}
	return values
}

// admin sends an admin request.
func (h *host) admin(r request) error {
	body, err := r.encode(h.SecretKey)
	if err != nil {
		return err
	}
	method, name, _ := strings.Cut(r.route, " ")
	req, err := http.NewRequestWithContext(h.ctx, method, h.URL+"/minio/admin/v3/"+name, bytes.NewReader(body))
	if err != nil {
		return err
	}
	if h.AccessKey == "" || h.SecretKey == "" {
		return fmt.Errorf("the alias %s has no keys", h.name)
	}
	req.URL.RawQuery = s3utils.QueryEncode(r.query)
	sum := sha256.Sum256(body)
	req.Header.Set("X-Amz-Content-Sha256", hex.EncodeToString(sum[:]))
	body, err = h.send(signer.SignV4(*req, h.AccessKey, h.SecretKey, h.SessionToken, "")) // the empty region marks an admin request
	if err == nil && r.sealOut {
		body, err = sealed.Open(h.SecretKey, body)
	}
	if err != nil || r.out == nil {
		return err
	}
	if out, ok := r.out.(*plainText); ok {
		*out = plainText(body)
		return nil
	}
	return json.Unmarshal(body, r.out)
}

func (r request) encode(secret string) ([]byte, error) {
	switch in := r.in.(type) {
	case nil:
		return nil, nil
	case plainText:
		return sealed.Seal(secret, []byte(in))
	}
	var body bytes.Buffer
	e := json.NewEncoder(&body)
	e.SetEscapeHTML(false)
	err := e.Encode(r.in)
	if err != nil || !r.sealIn {
		return body.Bytes(), err
	}
	return sealed.Seal(secret, body.Bytes())
}

// send returns the body of a successful response. It follows no redirect.
func (h *host) send(req *http.Request) ([]byte, error) {
	res, err := h.transport.RoundTrip(req)
	if err != nil {
		return nil, fmt.Errorf("reach %s: %w", h.URL, err)
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	if err != nil || res.StatusCode/100 == 2 {
		return body, err
	}
	var refusal minio.ErrorResponse
	if xml.Unmarshal(body, &refusal) != nil {
		_ = json.Unmarshal(body, &refusal) // without a message, the status explains the failure
	}
	refusal.Message = cmp.Or(refusal.Message, h.URL+" answered "+res.Status)
	return nil, refusal
}

// adminBoth is like admin. It decodes the response into out, and also returns it whole, for --json.
func (h *host) adminBoth(r request, out any) (json.RawMessage, error) {
	var raw json.RawMessage
	r.out = &raw
	err := h.admin(r)
	if err != nil {
		return nil, err
	}
	return raw, json.Unmarshal(raw, out)
}

package adminapi

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"catena/s3api/edge/head"
	"catena/s3api/sigv4"
)

// Client sends signed requests to a server's API.
type Client struct {
	// Addr is the server's listen address. It may be a wildcard address.
	Addr string
	// TLS makes the client use https, if set.
	TLS            *tls.Config
	Access, Secret string
	Now            func() time.Time
	// direct replaces the network in a client from API.Direct.
	direct func(ctx context.Context, method, path string, body []byte) ([]byte, error)
}

// PollEvery is how often a client that waits asks for the status.
const PollEvery = 500 * time.Millisecond

// maxResponse bounds how much of a response is read.
const maxResponse = 64 << 20

// Status returns the status of the cluster.
func (c Client) Status(ctx context.Context) (out Status, err error) {
	err = c.call(ctx, http.MethodGet, PathStatus, nil, &out)
	return out, err
}

// StatusJSON returns the status as the server sent it, including fields that this release does
// not know.
func (c Client) StatusJSON(ctx context.Context) (out json.RawMessage, err error) {
	err = c.call(ctx, http.MethodGet, PathStatus, nil, &out)
	return out, err
}

// Factor previews or changes the factor.
func (c Client) Factor(ctx context.Context, in FactorRequest) (out FactorChange, err error) {
	err = c.call(ctx, http.MethodPost, PathFactor, in, &out)
	return out, err
}

// Force starts a chain from a replica that may lack acknowledged writes.
func (c Client) Force(ctx context.Context, in ForceRequest) (out ForceResponse, err error) {
	err = c.call(ctx, http.MethodPost, PathForce, in, &out)
	return out, err
}

// call sends a request. It returns a *Refusal if the server refuses it.
func (c Client) call(ctx context.Context, method, path string, in, out any) error {
	var body []byte
	if in != nil {
		var err error
		if body, err = json.Marshal(in); err != nil {
			return err
		}
	}
	if c.direct != nil {
		response, err := c.direct(ctx, method, path, body)
		if err != nil {
			return err
		}
		return json.Unmarshal(response, out)
	}
	scheme := "http"
	if c.TLS != nil {
		scheme = "https"
	}
	req, err := http.NewRequestWithContext(ctx, method, scheme+"://"+dialable(c.Addr)+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	res, err := c.sendSigned(req, body)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	response, err := io.ReadAll(io.LimitReader(res.Body, maxResponse))
	if err != nil {
		return err
	}
	if res.StatusCode == http.StatusOK {
		return json.Unmarshal(response, out)
	}
	return responseError(path, res.StatusCode, response)
}

// sendSigned signs and sends a request. If the server asks for it, the request is signed again for that process. This happens
// only once, so that no two processes get a valid request. Behind a load balancer, reaching the process takes several attempts.
func (c Client) sendSigned(req *http.Request, body []byte) (*http.Response, error) {
	conf := ignoreNameIfLocal(c.TLS, req.URL.Hostname())
	c.sign(req, unknownProcess, body)
	for attempt := 0; ; attempt++ {
		res, err := send(req.Clone(req.Context()), conf)
		if err != nil || res.StatusCode != http.StatusPreconditionFailed || attempt == maxAttempts {
			return res, err
		}
		_ = res.Body.Close() // only the header is needed
		if attempt == 0 {
			c.sign(req, res.Header.Get(processHeader), body)
		}
	}
}

func responseError(path string, status int, response []byte) error {
	switch {
	case bytes.Contains(response, []byte("<Error>")): // S3 errors are XML
		return errors.New("this is the S3 listener: give the address of the admin listener (--admin)")
	case bytes.Contains(response, []byte("HTTP request to an HTTPS server")): // the text of net/http
		return errors.New("the server uses TLS: name its CA with --tls-ca, or give --tls-self-signed and --dir")
	}
	var p Problem
	if json.Unmarshal(response, &p) != nil || p.Code == "" {
		return fmt.Errorf("%d %s: %.200s", status, http.StatusText(status), strings.TrimSpace(string(response)))
	}
	switch p.Code {
	case "refused":
		return &Refusal{p.Message}
	case "not_found":
		return unknownPathError(p.Message)
	case "removed":
		return ErrRemoved
	case "unavailable":
		needChains := []string{PathUsage, PathBucketCoding, PathConvert, PathRewind, PathAbortUploads, PathAccounts, PathQuotas, PathIAM, PathRehearse, PathSimulate}
		if slices.Contains(needChains, path) { // the others need the masters
			return Temporary(errors.New(p.Message))
		}
		if p.Message == ErrUnavailable.Error() {
			return ErrUnavailable
		}
		return fmt.Errorf("%w (%s)", ErrUnavailable, p.Message)
	case "unauthorized":
		return errors.New("the server does not accept the keys: " + p.Message + "\nIt accepts only the admin credentials, which `catena keys` prints")
	}
	return errors.New(p.Message)
}

func (c Client) sign(req *http.Request, process string, body []byte) {
	sum := sha256.Sum256(body)
	unsigned := sigv4.Unsigned{
		Method: req.Method, Target: req.URL.Path, Host: req.URL.Host,
		Fields: head.Fields{{Name: nonceHeader, Value: rand.Text()}, {Name: processHeader, Value: process}},
	}
	if len(body) > 0 {
		unsigned.Fields = append(unsigned.Fields, head.Field{Name: "content-type", Value: "application/json"})
	}
	s := sigv4.Signer{AccessKey: c.Access, SecretKey: c.Secret, Service: Service, Time: c.Now()}
	fields, _ := s.Header(unsigned, hex.EncodeToString(sum[:]))
	for _, f := range fields {
		req.Header.Set(f.Name, f.Value)
	}
}

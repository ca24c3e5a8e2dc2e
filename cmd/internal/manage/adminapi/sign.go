package adminapi

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"net/http"

	"catena/s3api/edge/head"
	"catena/s3api/sigv4"
)

// Service is the service name in the scope of a signature. It differs from that of S3, so that
// neither accepts requests signed for the other.
const Service = "catena"

// ProcessHeader has the random id of a server process. Every response has it. A change that has it is valid only for that
// process, and so cannot be replayed at another node or after a restart. It is optional, for curl and older clients.
const ProcessHeader = "x-amz-catena-process"

// UnknownProcess is what a client sends to learn the id. Older servers ignore the header, and execute the request.
const UnknownProcess = "unknown"

// NonceHeader distinguishes equal requests that a client sends within one second. Every
// x-amz-* header must be signed, so an attacker cannot change it.
const NonceHeader = "x-amz-nonce"

// sendSigned signs and sends a request. If the server asks for it, the request is signed again for that process. This happens
// only once, so that no two processes get a valid request. Behind a load balancer, reaching the process takes several attempts.
func (c Client) sendSigned(req *http.Request, body []byte) (*http.Response, error) {
	conf := ignoreNameIfLocal(c.TLS, req.URL.Hostname())
	c.sign(req, UnknownProcess, body)
	for attempt := 0; ; attempt++ {
		res, err := send(req.Clone(req.Context()), conf)
		if err != nil || res.StatusCode != http.StatusPreconditionFailed || attempt == maxAttempts {
			return res, err
		}
		_ = res.Body.Close() // only the header is needed
		if attempt == 0 {
			c.sign(req, res.Header.Get(ProcessHeader), body)
		}
	}
}

func (c Client) sign(req *http.Request, process string, body []byte) {
	sum := sha256.Sum256(body)
	unsigned := sigv4.Unsigned{
		Method: req.Method, Target: req.URL.Path, Host: req.URL.Host,
		Fields: head.Fields{{Name: NonceHeader, Value: rand.Text()}, {Name: ProcessHeader, Value: process}},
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

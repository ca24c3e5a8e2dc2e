package pki

import (
	"cmp"
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"catena/chain"
	"catena/chain/transport"
)

// Credentials are a node's key and certificate, the CA's certificate and, on a voter, the CA key.
// They implement transport.Security: new connections use the newest certificate. All methods are
// safe for concurrent use.
type Credentials struct {
	mu      sync.Mutex // serializes changes of current and view
	current atomic.Pointer[state]
	view    atomic.Pointer[view]
	copies  atomic.Pointer[copies] // nil before Keep
}

// state is one version of the credentials. It is immutable. The identity is the same in all versions.
type state struct {
	identity
	counter uint64 // rises with each change
	key     ed25519.PrivateKey
	cert    *x509.Certificate
	ca      authority
}

func (s *state) subject() subject { return subject{s.identity, publicKey(s.key), numberOf(s.cert)} }

// newState checks that the parts belong together.
func newState(counter uint64, key ed25519.PrivateKey, cert *x509.Certificate, ca authority) (*state, error) {
	id, err := ca.identify(cert)
	switch {
	case err != nil:
		return nil, err
	case !hasKey(cert, publicKey(key)):
		return nil, errors.New("certificate is for another key")
	case ca.key != nil && !hasKey(ca.cert, publicKey(ca.key)):
		return nil, errors.New("CA key does not match the CA's certificate")
	}
	return &state{identity: id, counter: counter, key: key, cert: cert, ca: ca}, nil
}

func newCredentials(s *state) *Credentials {
	c := new(Credentials)
	c.current.Store(s)
	c.view.Store(&view{Map: &chain.Map{}})
	return c
}

// Found creates the CA of a cluster and the credentials of its first node. The caller must store
// them with Keep before it uses them.
func Found(cluster chain.ClusterID, self transport.Peer) (*Credentials, error) {
	if cluster.IsZero() || self.Node.IsZero() || !self.Roles.HasAny(chain.RoleMaster) {
		return nil, errors.New("create CA: the first node needs a cluster id, a node id and the master role")
	}
	now := time.Now()
	ca, err := newAuthority(cluster, 0, now)
	if err != nil {
		return nil, err
	}
	return ca.newNode(identity{cluster, self}, now)
}

// Cluster returns the id of the node's cluster.
func (c *Credentials) Cluster() chain.ClusterID { return c.current.Load().cluster }

// Self returns the node's id and roles.
func (c *Credentials) Self() transport.Peer { return c.current.Load().Peer }

// Expiry returns the time at which the node's certificate expires.
func (c *Credentials) Expiry() time.Time { return c.current.Load().cert.NotAfter }

// HasCAKey reports whether the node has the key of its own CA, which may be revoked.
func (c *Credentials) HasCAKey() bool { return c.current.Load().ca.key != nil }

// NeedsToken reports whether the certificate has expired and the node cannot renew it. Such a node
// must call Join with JoinConfig.Previous.
func (c *Credentials) NeedsToken() bool { return !c.HasCAKey() && time.Now().After(c.Expiry()) }

// setCertificate replaces the node's certificate, in memory. The new one must be valid now. If the certificate of another CA
// follows it, the node moves to that CA, and drops the key of the old one.
func (c *Credentials) setCertificate(der []byte) error { return c.setPair(nil, der) }

// setPair is like setCertificate, but also replaces the node's key, unless key is nil.
func (c *Credentials) setPair(key ed25519.PrivateKey, der []byte) error {
	certs, err := x509.ParseCertificates(der)
	if err != nil || len(certs) == 0 {
		return cmp.Or(err, errNotANode)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	old := c.current.Load()
	cert, ca := certs[0], old.ca
	if len(certs) > 1 && !certs[1].Equal(ca.cert) {
		if ca = (authority{cert: certs[1]}); numberOf(ca.cert) < numberOf(old.ca.cert) || c.view.Load().trustedCA(ca) != fingerprintOf(ca.cert) {
			return errUnknownCA
		}
	}
	if id, err := ca.verify(cert, time.Now()); err != nil {
		return err
	} else if id != old.identity {
		return fmt.Errorf("certificate is for node %s with roles %s", id.Node, id.Roles)
	}
	if key == nil {
		key = old.key
	}
	return c.replace(key, cert, ca)
}

// setCAKey adds the CA key or, if key is nil, deletes it, in memory.
func (c *Credentials) setCAKey(key ed25519.PrivateKey) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	old := c.current.Load()
	return c.replace(old.key, old.cert, authority{old.ca.cert, key})
}

// replace installs the next version. The caller holds mu.
func (c *Credentials) replace(key ed25519.PrivateKey, cert *x509.Certificate, ca authority) error {
	s, err := newState(c.current.Load().counter+1, key, cert, ca)
	if err == nil {
		c.current.Store(s)
	}
	return err
}

// ServerTLS implements transport.Security. It admits a client without a certificate, which may be a
// joiner. Identify fails for such a client.
func (c *Credentials) ServerTLS() *tls.Config {
	return &tls.Config{
		MinVersion:             tls.VersionTLS13,
		ClientAuth:             tls.RequestClientCert,
		SessionTicketsDisabled: true, // a resumed session would present an old certificate
		GetCertificate:         func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return c.tlsCertificate(), nil },
		VerifyConnection: func(conn tls.ConnectionState) error {
			if len(conn.PeerCertificates) == 0 {
				return nil
			}
			return c.verifyConnection(conn)
		},
	}
}

// ClientTLS implements transport.Security.
func (c *Credentials) ClientTLS() *tls.Config {
	return &tls.Config{
		MinVersion:           tls.VersionTLS13,
		InsecureSkipVerify:   true, // the default check needs a host name; VerifyConnection replaces it
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return c.tlsCertificate(), nil },
		VerifyConnection:     c.verifyConnection,
	}
}

// tlsCertificate returns the node's certificate. It includes the CA's, because a joiner has only its fingerprint.
func (c *Credentials) tlsCertificate() *tls.Certificate {
	s := c.current.Load()
	return &tls.Certificate{Certificate: [][]byte{s.cert.Raw, s.ca.cert.Raw}, PrivateKey: s.key, Leaf: s.cert}
}

func (c *Credentials) verifyConnection(conn tls.ConnectionState) error {
	_, err := c.Identify(conn)
	return err
}

// Identify implements transport.Security.
func (c *Credentials) Identify(conn tls.ConnectionState) (transport.Peer, error) {
	s, err := c.accept(conn.PeerCertificates)
	if err == nil {
		err = checkPeriod(conn.PeerCertificates[0], s.Node, time.Now())
	}
	if err != nil {
		return transport.Peer{}, err
	}
	return s.Peer, nil
}

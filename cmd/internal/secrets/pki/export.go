package pki

import (
	"crypto/x509"
	"errors"
	"fmt"
	"time"

	"catena/chain"
	"catena/chain/transport"
)

// CA is the cluster's CA in a backup. It is secret.
type CA struct {
	// Certificate is DER, and Key an Ed25519 seed.
	Certificate []byte `json:"certificate"`
	Key         []byte `json:"key"`
}

// CA returns the cluster's CA, or ErrNoCAKey.
func (c *Credentials) CA() (*CA, error) {
	ca, err := c.issuer()
	if err != nil {
		return nil, err
	}
	return &CA{Certificate: ca.cert.Raw, Key: ca.key.Seed()}, nil
}

func (ca CA) parse() (authority, error) {
	cert, errCert := x509.ParseCertificate(ca.Certificate)
	key, errKey := parseKey(ca.Key)
	if err := errors.Join(errCert, errKey); err != nil {
		return authority{}, fmt.Errorf("parse CA: %w", err)
	}
	return authority{cert, key}, nil
}

// SetCA adds the CA key, in memory. It fails for the CA of another cluster. It ignores a CA that was replaced, because the other
// nodes accept this one by its own key.
func (c *Credentials) SetCA(ca CA) error {
	a, err := ca.parse()
	if err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	switch s := c.current.Load(); {
	case a.cert.Subject.CommonName != s.ca.cert.Subject.CommonName || numberOf(a.cert)+numberOf(s.ca.cert) == 0:
		return c.replace(s.key, s.cert, authority{s.ca.cert, a.key})
	case numberOf(a.cert) < numberOf(s.ca.cert):
		return nil
	}
	return c.adopt(a)
}

// adopt moves the node to a CA whose key it has. The caller holds mu.
func (c *Credentials) adopt(ca authority) error {
	s := c.current.Load()
	cert, err := ca.issue(s.subject(), time.Now())
	if err != nil {
		return err
	}
	return c.replace(s.key, cert, ca)
}

// Issue creates the credentials of a new node, with the CA key. The caller must store them with Keep if it needs them again.
func (ca CA) Issue(cluster chain.ClusterID, self transport.Peer) (*Credentials, error) {
	a, err := ca.parse()
	if err != nil {
		return nil, err
	}
	return a.newNode(identity{cluster, self}, time.Now())
}

// newNode returns the first credentials of a node that has the CA key.
func (a authority) newNode(id identity, now time.Time) (*Credentials, error) {
	key := newKey()
	cert, err := a.issue(subject{id, publicKey(key), 0}, now)
	if err != nil {
		return nil, err
	}
	return newCredentials(&state{identity: id, counter: 1, key: key, cert: cert, ca: a}), nil
}

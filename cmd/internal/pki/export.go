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
	ca := c.current.Load().ca
	if ca.key == nil {
		return nil, ErrNoCAKey
	}
	return &CA{Certificate: ca.cert.Raw, Key: ca.key.Seed()}, nil
}

// SetCA adds the CA key, in memory. It fails for the CA of another cluster.
func (c *Credentials) SetCA(ca CA) error {
	key, err := parseKey(ca.Key)
	if err != nil {
		return err
	}
	return c.setCAKey(key)
}

// Issue creates the credentials of a new node, with the CA key. The caller must store them with Keep if it needs them again.
func (ca CA) Issue(cluster chain.ClusterID, self transport.Peer) (*Credentials, error) {
	cert, errCert := x509.ParseCertificate(ca.Certificate)
	caKey, errKey := parseKey(ca.Key)
	if err := errors.Join(errCert, errKey); err != nil {
		return nil, fmt.Errorf("parse CA: %w", err)
	}
	return authority{cert, caKey}.newNode(identity{cluster, self}, time.Now())
}

// newNode returns the first credentials of a node that has the CA key.
func (a authority) newNode(id identity, now time.Time) (*Credentials, error) {
	key := newKey()
	cert, err := a.issue(id, publicKey(key), now)
	if err != nil {
		return nil, err
	}
	return newCredentials(&state{identity: id, counter: 1, key: key, cert: cert, ca: a}), nil
}

package pki

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"catena/chain"
	"catena/chain/transport"
)

const (
	day = 24 * time.Hour
	// lifetime is how long a node's certificate lasts.
	lifetime = 90 * day
	// renewAfter is the age at which a certificate is renewed.
	renewAfter = lifetime / 3
	// backdate is how far the clock of a peer may lag behind the issuer's.
	backdate = day
	// caLifetime outlasts the cluster, because only an operator replaces the CA.
	caLifetime = 100 * 365 * day
)

// uriScheme is the scheme of the URI that names a node in its certificate.
const uriScheme = "catena"

// authority is the cluster's CA.
type authority struct {
	cert *x509.Certificate
	// key is nil on a node that cannot issue certificates.
	key ed25519.PrivateKey
}

func newKey() ed25519.PrivateKey {
	_, key, _ := ed25519.GenerateKey(nil) // never fails
	return key
}

func publicKey(key ed25519.PrivateKey) ed25519.PublicKey { return key.Public().(ed25519.PublicKey) }

// hasKey reports whether a certificate is for the given key.
func hasKey(cert *x509.Certificate, key ed25519.PublicKey) bool { return key.Equal(cert.PublicKey) }

// numberedName returns a subject with the number of a CA, or the generation of a node's key. Zero is omitted.
func numberedName(name string, number uint64) pkix.Name {
	if number == 0 {
		return pkix.Name{CommonName: name}
	}
	return pkix.Name{CommonName: name, SerialNumber: strconv.FormatUint(number, 10)}
}

// numberOf returns the number of numberedName.
func numberOf(cert *x509.Certificate) uint64 {
	n, _ := strconv.ParseUint(cert.Subject.SerialNumber, 10, 64) // 0 if there is none
	return n
}

func newAuthority(cluster chain.ClusterID, number uint64, now time.Time) (authority, error) {
	key := newKey()
	template := &x509.Certificate{
		Subject:   numberedName("catena cluster "+cluster.String(), number),
		NotBefore: time.Unix(0, 0), // a wrong clock at the first start must not outlive the first certificate
		NotAfter:  now.Add(caLifetime),
		KeyUsage:  x509.KeyUsageCertSign,

		BasicConstraintsValid: true, IsCA: true, MaxPathLenZero: true,
	}
	cert, err := authority{template, key}.sign(template, publicKey(key))
	return authority{cert, key}, err
}

// issue returns a certificate for a node. Its URI is catena://CLUSTER/NODE/ROLES, with the roles as
// a decimal number.
func (a authority) issue(id subject, now time.Time) (*x509.Certificate, error) {
	return a.sign(&x509.Certificate{
		Subject:     numberedName("catena node "+id.Node.String(), id.generation),
		URIs:        []*url.URL{{Scheme: uriScheme, Host: id.cluster.String(), Path: fmt.Sprintf("/%s/%d", id.Node, id.Roles)}},
		NotBefore:   now.Add(-backdate),
		NotAfter:    now.Add(lifetime),
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},

		BasicConstraintsValid: true,
	}, id.key)
}

func (a authority) sign(template *x509.Certificate, key ed25519.PublicKey) (*x509.Certificate, error) {
	der, err := x509.CreateCertificate(rand.Reader, template, a.cert, key, a.key)
	if err != nil {
		return nil, fmt.Errorf("create certificate: %w", err)
	}
	return x509.ParseCertificate(der)
}

// identity is what a node's certificate states.
type identity struct {
	cluster chain.ClusterID
	transport.Peer
}

// subject is an identity with one of its keys. generation counts the earlier keys.
type subject struct {
	identity
	key        ed25519.PublicKey
	generation uint64
}

var (
	errNotANode           = errors.New("certificate does not name a node")
	errForeignCertificate = errors.New("certificate was not issued by this cluster")
)

// parseSubject returns what a certificate claims. It verifies nothing.
func parseSubject(cert *x509.Certificate) (subject, error) {
	key, ok := cert.PublicKey.(ed25519.PublicKey)
	if !ok || len(cert.URIs) != 1 || cert.URIs[0].Scheme != uriScheme {
		return subject{}, errNotANode
	}
	nodeText, rolesText, _ := strings.Cut(strings.TrimPrefix(cert.URIs[0].Path, "/"), "/")
	cluster, errCluster := chain.ParseID128(cert.URIs[0].Host)
	node, errNode := chain.ParseID128(nodeText)
	roles, errRoles := strconv.ParseUint(rolesText, 10, 8)
	if errCluster != nil || errNode != nil || errRoles != nil {
		return subject{}, errNotANode
	}
	return subject{identity{cluster, transport.Peer{Node: node, Roles: chain.Roles(roles)}}, key, numberOf(cert)}, nil
}

// identify returns the identity in a certificate that the CA has signed. It ignores the validity
// period.
func (a authority) identify(cert *x509.Certificate) (identity, error) {
	if cert.CheckSignatureFrom(a.cert) != nil {
		return identity{}, errForeignCertificate
	}
	s, err := parseSubject(cert)
	return s.identity, err
}

// verify is identify for a certificate that must be valid now.
func (a authority) verify(cert *x509.Certificate, now time.Time) (identity, error) {
	id, err := a.identify(cert)
	if err != nil {
		return identity{}, err
	}
	return id, checkPeriod(cert, id.Node, now)
}

func checkPeriod(cert *x509.Certificate, node chain.NodeID, now time.Time) error {
	if isCurrent(cert, now) {
		return nil
	}
	return fmt.Errorf("certificate of node %s is valid from %s to %s, but this host's clock shows %s",
		node, formatTime(cert.NotBefore), formatTime(cert.NotAfter), formatTime(now))
}

// issueReply returns the DER of a new certificate. That of the CA follows, unless it is the first one, which every node has.
func (a authority) issueReply(id subject) ([]byte, error) {
	cert, err := a.issue(id, time.Now())
	switch {
	case err != nil:
		return nil, err
	case numberOf(a.cert) == 0:
		return cert.Raw, nil
	}
	return slices.Concat(cert.Raw, a.cert.Raw), nil
}

func isCurrent(cert *x509.Certificate, now time.Time) bool {
	return !now.Before(cert.NotBefore) && !now.After(cert.NotAfter)
}

// needsRenewal reports whether a certificate is old, or was issued under a clock that was far ahead.
func needsRenewal(cert *x509.Certificate, now time.Time) bool {
	return !isCurrent(cert, now) || cert.NotAfter.Sub(now) <= lifetime-renewAfter
}

func formatTime(t time.Time) string { return t.UTC().Format(time.RFC3339) }

func validateRoles(roles chain.Roles) error {
	if roles == 0 || roles&^chain.AllRoles != 0 {
		return fmt.Errorf("invalid set of roles %#x", uint8(roles))
	}
	return nil
}

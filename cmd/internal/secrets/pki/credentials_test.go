package pki

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
)

// handshake returns the server's view of a connection, and the errors of both sides.
func handshake(client, server *tls.Config) (tls.ConnectionState, error) {
	a, b := net.Pipe()
	done := make(chan error)
	go func() {
		defer a.Close()
		_ = a.SetDeadline(time.Now().Add(time.Second)) // both sides may write at once
		_, err := io.Copy(io.Discard, tls.Client(a, client))
		done <- err
	}()
	conn := tls.Server(b, server)
	err := conn.Handshake()
	b.Close()
	return conn.ConnectionState(), errors.Join(err, <-done)
}

func TestHandshake(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		founder, now := found(t), time.Now()
		for name, c := range map[string]struct {
			peer *Credentials
			want string
		}{
			"same clock":        {issued(t, founder, 2, chain.RoleStore, now), ""},
			"issuer is ahead":   {issued(t, founder, 2, chain.RoleGateway, now.Add(2*time.Hour)), ""},
			"issuer far ahead":  {issued(t, founder, 2, chain.RoleStore, now.Add(2*day)), "this host's clock"},
			"expired":           {issued(t, founder, 2, chain.RoleStore, now.Add(-91*day)), "this host's clock"},
			"same id, other CA": {found(t), "not issued by this cluster"},
		} {
			// The peer trusts everything, so that only the founder's checks count.
			client, server := c.peer.ClientTLS(), c.peer.ServerTLS()
			client.VerifyConnection, server.VerifyConnection = nil, nil
			conn, errIn := handshake(client, founder.ServerTLS())
			_, errOut := handshake(founder.ClientTLS(), server)
			if c.want != "" {
				require.ErrorContains(t, errIn, c.want, name)
				require.ErrorContains(t, errOut, c.want, name)
				continue
			}
			require.NoError(t, errors.Join(errIn, errOut), name)
			peer, err := founder.Identify(conn)
			require.NoError(t, err)
			require.Equal(t, c.peer.Self(), peer)
		}
	})
}

func TestClientWithoutCertificateHasNoIdentity(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		founder := found(t)
		conn, err := handshake(&tls.Config{InsecureSkipVerify: true}, founder.ServerTLS())
		require.NoError(t, err)
		_, err = founder.Identify(conn)
		require.ErrorContains(t, err, "no certificate")

		_, err = founder.Identify(tls.ConnectionState{PeerCertificates: []*x509.Certificate{founder.current.Load().ca.cert}})
		require.ErrorIs(t, err, errNotANode)
		_, err = handshake(&tls.Config{InsecureSkipVerify: true, MaxVersion: tls.VersionTLS12}, founder.ServerTLS())
		require.ErrorContains(t, err, "version")
	})
}

func TestExistingConfigsUseARenewedCertificate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		founder := found(t)
		client, server := founder.ClientTLS(), founder.ServerTLS()
		time.Sleep(100 * day)
		_, err := handshake(client, server)
		require.Error(t, err)
		require.False(t, founder.NeedsToken())

		newCluster(t).start(founder)
		_, err = handshake(client, server)
		require.NoError(t, err)
	})
}

func TestSetCertificateRefusesAWrongOne(t *testing.T) {
	founder, now := found(t), time.Now()
	s := founder.current.Load()
	other := s.identity
	other.Roles = chain.RoleStore
	must := func(cert *x509.Certificate, err error) []byte {
		require.NoError(t, err)
		return cert.Raw
	}
	require.ErrorContains(t, founder.setCertificate(must(s.ca.issue(subject{other, publicKey(s.key), 0}, now))), "with roles objectd")
	require.ErrorContains(t, founder.setCertificate(must(s.ca.issue(subject{s.identity, publicKey(newKey()), 0}, now))), "another key")
	require.ErrorContains(t, founder.setCertificate(must(s.ca.issue(s.subject(), now.Add(9*day)))), "clock")
	require.ErrorContains(t, founder.setCAKey(newKey()), "does not match")
	require.Same(t, s, founder.current.Load())
}

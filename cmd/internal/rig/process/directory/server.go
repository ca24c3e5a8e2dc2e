package directory

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/go-ldap/ldap/v3"
	"github.com/stretchr/testify/require"

	"catena/cmd/internal/rig/process/harness"
)

// Base is the DN of each directory.
const Base = "dc=example,dc=test"

// Server is a directory that runs until its test ends.
type Server struct {
	// URL has TLS from the start, and PlainURL offers StartTLS. CA is the path of the certificate.
	URL, PlainURL, CA string
	// BindDN may search, but change nothing.
	BindDN, BindPassword string

	t                      testing.TB
	dir                    string
	args                   []string
	adminDN, adminPassword string
	cmd                    *exec.Cmd
	log                    harness.Log
}

// newServer returns a server that has a certificate for an IP address.
func newServer(t testing.TB, ip string, programs ...string) *Server {
	for _, program := range append(programs, "openssl") {
		if _, err := exec.LookPath(program); err != nil {
			require.Empty(t, os.Getenv("CATENA_E2E_REQUIRED"), err)
			t.Skip(err)
		}
	}
	s := &Server{t: t, dir: t.TempDir(), BindPassword: "password of the search account", adminPassword: "Password of the administrator 1"}
	s.CA = s.path("cert.pem")
	s.run("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=directory", "-addext", "subjectAltName=IP:"+ip,
		"-keyout", s.path("key.pem"), "-out", s.CA)
	t.Cleanup(func() {
		s.Stop()
		if t.Failed() {
			t.Logf("output of the directory:\n%s", &s.log)
		}
	})
	return s
}

func (s *Server) path(name string) string { return filepath.Join(s.dir, name) }

func (s *Server) run(program string, args ...string) {
	_, err := harness.RunIn(s.t.Context(), s.dir, program, args...)
	require.NoError(s.t, err)
}

// Start starts a stopped server with its earlier entries and addresses.
func (s *Server) Start() {
	s.cmd = exec.Command(s.args[0], s.args[1:]...)
	s.cmd.Stdout, s.cmd.Stderr, s.cmd.WaitDelay = &s.log, &s.log, time.Second
	require.NoError(s.t, s.cmd.Start())
	require.NoError(s.t, harness.Poll(s.t.Context(), "the directory", 2*time.Minute, func(context.Context) error {
		return s.asAdmin(func(*ldap.Conn) error { return nil })
	}))
}

// Stop ends the server's process.
func (s *Server) Stop() {
	if s.cmd != nil {
		_ = s.cmd.Process.Signal(syscall.SIGTERM) // it may have ended
		_ = s.cmd.Wait()                          // the signal is its error
		s.cmd = nil
	}
}

func (s *Server) asAdmin(f func(*ldap.Conn) error) error {
	pem, err := os.ReadFile(s.CA)
	if err != nil {
		return err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(pem)
	conn, err := ldap.DialURL(s.URL, ldap.DialWithTLSConfig(&tls.Config{RootCAs: roots}))
	if err != nil {
		return err
	}
	defer conn.Close()
	if err := conn.Bind(s.adminDN, s.adminPassword); err != nil {
		return err
	}
	return f(conn)
}

// Edit calls f with a connection that may change everything, and requires it to succeed.
func (s *Server) Edit(f func(*ldap.Conn) error) {
	s.t.Helper()
	require.NoError(s.t, s.asAdmin(f))
}

// Add adds an entry with pairs of attribute and value, and returns its DN.
func (s *Server) Add(dn string, pairs ...string) string {
	s.t.Helper()
	values := map[string][]string{}
	for i := 0; i < len(pairs); i += 2 {
		values[pairs[i]] = append(values[pairs[i]], pairs[i+1])
	}
	request := ldap.NewAddRequest(dn, nil)
	for attribute, all := range values {
		request.Attribute(attribute, all)
	}
	s.Edit(func(c *ldap.Conn) error { return c.Add(request) })
	return dn
}

// Delete deletes an entry.
func (s *Server) Delete(dn string) {
	s.t.Helper()
	s.Edit(func(c *ldap.Conn) error { return c.Del(ldap.NewDelRequest(dn, nil)) })
}

// Set replaces the values of an attribute.
func (s *Server) Set(dn, attribute string, values ...string) {
	s.t.Helper()
	request := ldap.NewModifyRequest(dn, nil)
	request.Replace(attribute, values)
	s.Edit(func(c *ldap.Conn) error { return c.Modify(request) })
}

// Env returns the variables with which a catena process uses the directory.
func (s *Server) Env() []string {
	return []string{
		"CATENA_LDAP_URL=" + s.URL, "CATENA_LDAP_CA=" + s.CA, "CATENA_LDAP_BASE=" + Base,
		"CATENA_LDAP_BIND_DN=" + s.BindDN, "CATENA_LDAP_BIND_PASSWORD=" + s.BindPassword,
	}
}

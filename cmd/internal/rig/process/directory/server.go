package directory

import (
	"os"
	"os/exec"
	"testing"

	"github.com/go-ldap/ldap/v3"
	"github.com/stretchr/testify/require"

	"catena/cmd/internal/rig/process/harness"
)

// Server is a directory that runs until its test ends.
type Server struct {
	*Process
	t testing.TB
}

// newServer returns a server that has a certificate for an IP address.
func newServer(t testing.TB, ip string, programs ...string) *Server {
	for _, program := range append(programs, "openssl") {
		if _, err := exec.LookPath(program); err != nil {
			require.Empty(t, os.Getenv("CATENA_E2E_REQUIRED"), err)
			t.Skip(err)
		}
	}
	p, err := newProcess(t.Context(), t.TempDir(), ip)
	require.NoError(t, err)
	t.Cleanup(func() {
		p.Stop()
		if t.Failed() {
			t.Logf("output of the directory:\n%s", &p.log)
		}
	})
	return &Server{Process: p, t: t}
}

func (s *Server) run(program string, args ...string) {
	_, err := harness.RunIn(s.t.Context(), s.dir, program, args...)
	require.NoError(s.t, err)
}

// Start starts a stopped server with its earlier entries and addresses.
func (s *Server) Start() { require.NoError(s.t, s.start(s.t.Context())) }

// Edit calls f with a connection that may change everything, and requires it to succeed.
func (s *Server) Edit(f func(*ldap.Conn) error) {
	s.t.Helper()
	require.NoError(s.t, s.asAdmin(f))
}

// Add adds an entry with pairs of attribute and value, and returns its DN.
func (s *Server) Add(dn string, pairs ...string) string {
	s.t.Helper()
	require.NoError(s.t, s.Create(Entry{dn, pairs}))
	return dn
}

// Delete deletes an entry.
func (s *Server) Delete(dn string) {
	s.t.Helper()
	require.NoError(s.t, s.Remove(dn))
}

// Set replaces the values of an attribute.
func (s *Server) Set(dn, attribute string, values ...string) {
	s.t.Helper()
	request := ldap.NewModifyRequest(dn, nil)
	request.Replace(attribute, values)
	s.Edit(func(c *ldap.Conn) error { return c.Modify(request) })
}

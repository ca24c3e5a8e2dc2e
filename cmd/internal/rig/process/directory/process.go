package directory

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"github.com/go-ldap/ldap/v3"

	"catena/cmd/internal/rig/process/harness"
)

// Base is the DN of each directory.
const Base = "dc=example,dc=test"

// Process is a directory for a program that is no test.
type Process struct {
	// URL has TLS from the start, and PlainURL offers StartTLS. CA is the path of the certificate.
	URL, PlainURL, CA string
	// BindDN may search, but change nothing.
	BindDN, BindPassword string

	dir                    string
	args                   []string
	adminDN, adminPassword string
	cmd                    *exec.Cmd
	log                    harness.Log
}

// newProcess returns a directory that has its files in dir, and a certificate for an IP address.
func newProcess(ctx context.Context, dir, ip string) (*Process, error) {
	p := &Process{dir: dir, BindPassword: "password of the search account", adminPassword: "Password of the administrator 1"}
	p.CA = p.path("cert.pem")
	_, err := harness.RunIn(ctx, dir, "openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=directory",
		"-addext", "subjectAltName=IP:"+ip, "-keyout", p.path("key.pem"), "-out", p.CA)
	return p, err
}

func (p *Process) path(name string) string { return filepath.Join(p.dir, name) }

func (p *Process) start(ctx context.Context) error {
	cmd := exec.Command(p.args[0], p.args[1:]...)
	cmd.Stdout, cmd.Stderr, cmd.WaitDelay = &p.log, &p.log, time.Second
	if err := cmd.Start(); err != nil {
		return err
	}
	p.cmd = cmd
	return harness.Poll(ctx, "the directory", 2*time.Minute, func(context.Context) error {
		return p.asAdmin(func(*ldap.Conn) error { return nil })
	})
}

// Stop ends the process.
func (p *Process) Stop() {
	if p.cmd != nil {
		_ = p.cmd.Process.Signal(syscall.SIGTERM) // it may have ended
		_ = p.cmd.Wait()                          // the signal is its error
		p.cmd = nil
	}
}

func (p *Process) asAdmin(f func(*ldap.Conn) error) error {
	pem, err := os.ReadFile(p.CA)
	if err != nil {
		return err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(pem)
	conn, err := ldap.DialURL(p.URL, ldap.DialWithTLSConfig(&tls.Config{RootCAs: roots}))
	if err != nil {
		return err
	}
	defer conn.Close()
	if err := conn.Bind(p.adminDN, p.adminPassword); err != nil {
		return err
	}
	return f(conn)
}

// Entry is a DN with pairs of attribute and value.
type Entry struct {
	DN    string
	Pairs []string
}

// Create adds entries.
func (p *Process) Create(entries ...Entry) error {
	for _, e := range entries {
		values := map[string][]string{}
		for i := 0; i < len(e.Pairs); i += 2 {
			values[e.Pairs[i]] = append(values[e.Pairs[i]], e.Pairs[i+1])
		}
		request := ldap.NewAddRequest(e.DN, nil)
		for attribute, all := range values {
			request.Attribute(attribute, all)
		}
		if err := p.asAdmin(func(c *ldap.Conn) error { return c.Add(request) }); err != nil {
			return err
		}
	}
	return nil
}

// Remove deletes an entry.
func (p *Process) Remove(dn string) error {
	return p.asAdmin(func(c *ldap.Conn) error { return c.Del(ldap.NewDelRequest(dn, nil)) })
}

// Env returns the variables with which a catena process uses the directory.
func (p *Process) Env() []string {
	return []string{
		"CATENA_LDAP_URL=" + p.URL, "CATENA_LDAP_CA=" + p.CA, "CATENA_LDAP_BASE=" + Base,
		"CATENA_LDAP_BIND_DN=" + p.BindDN, "CATENA_LDAP_BIND_PASSWORD=" + p.BindPassword,
	}
}

package brokers

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
	"catena/cmd/internal/rig/process/harness"
)

// patience only ends a hang. A JVM needs minutes to start on a busy machine.
const patience = 5 * time.Minute

func needPrograms(t *testing.T, names ...string) {
	longtest.Skip(t)
	for _, name := range names {
		if _, err := exec.LookPath(name); err != nil {
			skip(t, err.Error())
		}
	}
}

func skip(t *testing.T, reason string) {
	require.Empty(t, os.Getenv("CATENA_E2E_REQUIRED"), reason)
	t.Skip(reason)
}

// process is a server that a test can kill and start again.
type process struct {
	args, env []string
	// address accepts connections once the server runs.
	address string
	dir     string
	log     harness.Log
	cmd     *exec.Cmd
	ended   chan struct{}
}

func startProcess(t *testing.T, address string, env []string, args ...string) *process {
	p := &process{args: args, env: env, address: address, dir: t.TempDir()}
	t.Cleanup(func() {
		p.kill()
		if t.Failed() {
			t.Logf("output of %s:\n%s", args[0], &p.log)
		}
	})
	p.start(t)
	return p
}

func (p *process) command(args ...string) *exec.Cmd {
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Dir = p.dir
	cmd.Env = append([]string{"PATH=" + os.Getenv("PATH"), "HOME=" + p.dir, "LANG=C.UTF-8"}, p.env...)
	return cmd
}

func (p *process) start(t *testing.T) {
	cmd, ended := p.command(p.args...), make(chan struct{})
	cmd.Stdout, cmd.Stderr, cmd.WaitDelay = &p.log, &p.log, time.Second
	require.NoError(t, cmd.Start())
	p.cmd, p.ended = cmd, ended
	go func() {
		_ = cmd.Wait() // the log has the cause
		close(ended)
	}()
	eventually(t, "the start of "+p.args[0], func(context.Context) error {
		select {
		case <-ended:
			return harness.ErrEnded
		default:
		}
		conn, err := net.Dial("tcp", p.address)
		if err != nil {
			return err
		}
		return conn.Close()
	})
}

func (p *process) kill() {
	if p.cmd != nil {
		_ = p.cmd.Process.Kill() // it may have ended
		<-p.ended
	}
}

// freeze returns when all threads of the process have stopped.
func (p *process) freeze(t *testing.T) {
	require.NoError(t, p.cmd.Process.Signal(syscall.SIGSTOP))
	eventually(t, "the stop", func(context.Context) error {
		states, err := p.command("ps", "-L", "-o", "state=", "-p", fmt.Sprint(p.cmd.Process.Pid)).Output()
		if err == nil && strings.Trim(string(states), "T\n") != "" {
			return errors.New("a thread still runs")
		}
		return err
	})
}

func (p *process) thaw(t *testing.T) { require.NoError(t, p.cmd.Process.Signal(syscall.SIGCONT)) }

func eventually(t *testing.T, what string, check func(context.Context) error) {
	t.Helper()
	require.NoError(t, harness.Poll(context.Background(), what, patience, check))
}

func freeAddress(t *testing.T) string {
	address, err := harness.FreeAddr()
	require.NoError(t, err)
	return address
}

func port(address string) string {
	_, port, _ := net.SplitHostPort(address)
	return port
}

func writeFile(t *testing.T, name, format string, args ...any) string {
	path := filepath.Join(t.TempDir(), name)
	require.NoError(t, os.WriteFile(path, fmt.Appendf(nil, format, args...), 0o600))
	return path
}

// certificates has the paths of a CA, and of a pair that it has signed for 127.0.0.1. The broker and its clients use that pair.
type certificates struct {
	ca, cert, key, both string
}

func newCertificates(t *testing.T) certificates {
	caKey, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	from, until := time.Now().Add(-time.Hour), time.Now().Add(24*time.Hour)
	ca := &x509.Certificate{
		Subject: pkix.Name{CommonName: "CA"}, NotBefore: from, NotAfter: until,
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}
	leaf := &x509.Certificate{
		Subject: pkix.Name{CommonName: "peer"}, NotBefore: from, NotAfter: until, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	sign := func(template *x509.Certificate, key *ecdsa.PrivateKey) []byte {
		der, err := x509.CreateCertificate(rand.Reader, template, ca, &key.PublicKey, caKey)
		require.NoError(t, err)
		return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	require.NoError(t, err)
	certText, keyText := sign(leaf, key), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})
	return certificates{
		ca:   writeFile(t, "ca.pem", "%s", sign(ca, caKey)),
		cert: writeFile(t, "cert.pem", "%s", certText),
		key:  writeFile(t, "key.pem", "%s", keyText),
		both: writeFile(t, "both.pem", "%s%s", keyText, certText),
	}
}

package tlsconf

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/base/dirfile"
)

var noon = time.Date(2026, 6, 1, 12, 0, 0, 0, time.UTC)

// pairFor returns a certificate and key for a host.
func pairFor(t *testing.T, host string) (cert, key []byte) {
	t.Helper()
	ca, err := SelfSigned{Now: noon}.makeCA()
	require.NoError(t, err)
	p, err := SelfSigned{Now: noon}.makeServer([]string{host}, ca)
	require.NoError(t, err)
	return p.cert, p.key
}

// disk has files in memory for Config.ReadFile.
type disk struct {
	mu    sync.Mutex
	files map[string][]byte
	reads int
}

func (d *disk) read(p string) ([]byte, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.reads++
	if b, ok := d.files[p]; ok {
		return b, nil
	}
	return nil, &fs.PathError{Op: "open", Path: p, Err: fs.ErrNotExist}
}

func (d *disk) put(cert, key []byte) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.files = map[string][]byte{"c": cert, "k": key}
}

func served(t *testing.T, c *tls.Config) string {
	t.Helper()
	got, err := c.GetCertificate(&tls.ClientHelloInfo{})
	require.NoError(t, err)
	return got.Leaf.DNSNames[0]
}

func TestReloadKeepsTheOldPairIfTheNewOneIsInvalid(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log bytes.Buffer
		d := &disk{}
		certA, keyA := pairFor(t, "a.example")
		certB, keyB := pairFor(t, "b.example")
		d.put(certA, keyA)
		f, err := Load(Config{CertFile: "c", KeyFile: "k", ReadFile: d.read, Log: slog.New(slog.NewTextHandler(&log, nil))})
		require.NoError(t, err)
		c := f.TLS()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		hup := make(chan os.Signal)
		go f.Watch(ctx, hup)
		require.Equal(t, "a.example", served(t, c))

		d.put(certB, keyA) // half of a change
		time.Sleep(PollEvery + time.Second)
		synctest.Wait()
		require.Equal(t, "a.example", served(t, c))
		require.Contains(t, log.String(), "the old one stays in use")
		before := log.Len()
		time.Sleep(10 * PollEvery)
		synctest.Wait()
		require.Equal(t, before, log.Len(), "an invalid pair is reported once")

		d.put(certB, keyB)
		time.Sleep(PollEvery)
		synctest.Wait()
		require.Equal(t, "b.example", served(t, c))

		d.put(certA, keyA)
		hup <- os.Interrupt // SIGHUP, without waiting for the poll
		synctest.Wait()
		require.Equal(t, "a.example", served(t, c))

		d.mu.Lock()
		d.files = nil
		d.mu.Unlock()
		time.Sleep(PollEvery)
		synctest.Wait()
		require.Equal(t, "a.example", served(t, c))
		require.NotContains(t, log.String(), "PRIVATE KEY")
	})
}

func TestLoadRefusesAnInvalidPair(t *testing.T) {
	cert, _ := pairFor(t, "a")
	_, key := pairFor(t, "b")
	d := &disk{}
	d.put(cert, key)
	_, err := Load(Config{CertFile: "c", KeyFile: "k", ReadFile: d.read})
	require.ErrorContains(t, err, "certificate c and key k")
	d.files = nil
	_, err = Load(Config{CertFile: "c", KeyFile: "k", ReadFile: d.read})
	require.ErrorIs(t, err, fs.ErrNotExist)
}

func TestSelfSignedIsInEveryDir(t *testing.T) {
	a, b := t.TempDir(), t.TempDir()
	s := SelfSigned{Dirs: []string{a, b}, Hosts: []string{"s3.example.com", "*.s3.example.com", "192.0.2.7"}, Now: noon}
	made, err := s.LoadOrMake()
	require.NoError(t, err)
	require.True(t, made.NewCA && made.NewCert)
	require.Equal(t, filepath.Join(a, SelfSignedCert), made.CAFile)
	first := certificate(t, made.CertFile)
	for _, dir := range s.Dirs {
		for name, mode := range map[string]fs.FileMode{SelfSignedKey: 0o600, serverKey: 0o600, SelfSignedCert: 0o644, serverCert: 0o644} {
			info, err := os.Stat(filepath.Join(dir, name))
			require.NoError(t, err)
			require.Equal(t, mode, info.Mode().Perm(), name)
		}
	}

	require.NoError(t, os.Remove(filepath.Join(a, SelfSignedKey)))
	require.NoError(t, os.Remove(filepath.Join(a, serverKey)))
	made, err = s.LoadOrMake()
	require.NoError(t, err)
	require.False(t, made.NewCA || made.NewCert, "the other DIR has them")
	require.Equal(t, first, certificate(t, made.CertFile))
}

// TestRenewalKeepsTheCA checks that clients which trust the CA need no new file.
func TestRenewalKeepsTheCA(t *testing.T) {
	for name, change := range map[string]func(*SelfSigned){
		"a name is not in it": func(s *SelfSigned) { s.Hosts = []string{"new.example.com"} },
		"it ends soon":        func(s *SelfSigned) { s.Now = noon.Add(validFor - renewBefore + time.Second) },
	} {
		s := SelfSigned{Dirs: []string{t.TempDir()}, Now: noon}
		made, err := s.LoadOrMake()
		require.NoError(t, err)
		trusted, old := certificate(t, made.CAFile), certificate(t, made.CertFile)
		change(&s)
		made, err = s.LoadOrMake()
		require.NoError(t, err)
		require.True(t, made.NewCert && !made.NewCA, name)
		require.Equal(t, trusted, certificate(t, made.CAFile), name)
		renewed := certificate(t, made.CertFile)
		require.NotEqual(t, old, renewed, name)
		verify(t, trusted, renewed, s.Now, "localhost")
	}
	s := SelfSigned{Dirs: []string{t.TempDir()}, Now: noon}
	_, err := s.LoadOrMake()
	require.NoError(t, err)
	s.Now = noon.Add(caValidFor - renewBefore + time.Second)
	made, err := s.LoadOrMake()
	require.NoError(t, err)
	require.True(t, made.NewCA && made.NewCert, "a CA expires, too")
}

// TestRunningServerRenewsItsCertificate runs a server for two years, and one of its two disks is unmounted.
// Regression: without the first disk, the server did not use the new certificate.
func TestRunningServerRenewsItsCertificate(t *testing.T) {
	for lost := range 2 {
		synctest.Test(t, func(t *testing.T) {
			s := SelfSigned{Dirs: []string{t.TempDir(), t.TempDir()}, Now: time.Now()}
			made, err := s.LoadOrMake()
			require.NoError(t, err)
			trusted := certificate(t, made.CAFile)
			var log bytes.Buffer
			f, err := Load(Config{CertFile: made.CertFile, KeyFile: made.KeyFile, Log: slog.New(slog.NewTextHandler(&log, nil)),
				Renew: func() (Made, error) { s.Now = time.Now(); return s.Renew() }})
			require.NoError(t, err)
			gone := s.Dirs[lost]
			require.NoError(t, os.RemoveAll(gone))
			require.NoError(t, os.Mkdir(gone, 0o700))

			watch := func(d time.Duration) {
				ctx, cancel := context.WithTimeout(t.Context(), d)
				defer cancel()
				f.Watch(ctx, nil)
			}
			watch(6 * time.Hour)
			require.LessOrEqual(t, strings.Count(log.String(), "cannot reload certificate"), 1, "the other disk has it")
			time.Sleep(validFor - 24*time.Hour) // the last day, as after a long suspend of the machine
			watch(PollEvery + time.Second)
			leaf := f.current.Load().Leaf
			require.Greater(t, time.Until(leaf.NotAfter), renewBefore)
			verify(t, trusted, leaf, time.Now(), "localhost")
			left, err := os.ReadDir(gone)
			require.NoError(t, err)
			require.Empty(t, left, "nothing is written to an empty mount point")
		})
	}
}

// Regression: clients refused an expired certificate, and the log had no line about it.
func TestExpiryIsLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		made, err := SelfSigned{Dirs: []string{t.TempDir()}, Now: time.Now()}.LoadOrMake()
		require.NoError(t, err)
		var log bytes.Buffer
		f, err := Load(Config{CertFile: made.CertFile, KeyFile: made.KeyFile, Log: slog.New(slog.NewTextHandler(&log, nil))})
		require.NoError(t, err)
		logAt := func(left time.Duration) string {
			log.Reset()
			time.Sleep(time.Until(f.Expiry()) - left)
			ctx, cancel := context.WithTimeout(t.Context(), warnEvery/2)
			defer cancel()
			f.Watch(ctx, nil)
			return log.String()
		}
		require.Empty(t, logAt(warnBefore+warnEvery))
		require.Equal(t, 1, strings.Count(logAt(warnBefore), `level=WARN msg="certificate expires soon`))
		require.Equal(t, 1, strings.Count(logAt(0), `level=ERROR msg="certificate has expired`))
	})
}

// TestSelfSignedChainIsStrict checks what rustls and OpenSSL require.
func TestSelfSignedChainIsStrict(t *testing.T) {
	made, err := SelfSigned{Dirs: []string{t.TempDir()}, Hosts: []string{"*.s3.example.com"}, Now: noon}.LoadOrMake()
	require.NoError(t, err)
	ca, leaf := certificate(t, made.CAFile), certificate(t, made.CertFile)
	require.True(t, ca.IsCA && ca.BasicConstraintsValid)
	require.Equal(t, x509.KeyUsageCertSign|x509.KeyUsageCRLSign, ca.KeyUsage)
	require.False(t, leaf.IsCA, "a server must not present a CA")
	require.True(t, leaf.BasicConstraintsValid)
	require.Equal(t, x509.KeyUsageDigitalSignature, leaf.KeyUsage)
	require.Equal(t, []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}, leaf.ExtKeyUsage)
	require.NotEmpty(t, leaf.AuthorityKeyId)
	require.Equal(t, ca.SubjectKeyId, leaf.AuthorityKeyId)
	require.NotEqual(t, leaf.RawSubject, leaf.RawIssuer)
	for _, host := range []string{"localhost", "jsc.localhost", "127.0.0.1", "::1", "bucket.s3.example.com"} {
		verify(t, ca, leaf, noon, host)
	}
}

// TestOldCertificateBecomesTheCA starts with a directory of a release whose certificate was
// its own CA.
func TestOldCertificateBecomesTheCA(t *testing.T) {
	old, err := sign(&x509.Certificate{
		Subject: pkix.Name{CommonName: "catena self-signed"}, NotBefore: noon.Add(-time.Hour), NotAfter: noon.Add(validFor), DNSNames: []string{"localhost"},
		KeyUsage: x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
		BasicConstraintsValid: true, IsCA: true,
	}, nil)
	require.NoError(t, err)
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, SelfSignedCert), old.cert, 0o644))
	require.NoError(t, os.WriteFile(filepath.Join(dir, SelfSignedKey), old.key, 0o600))
	made, err := SelfSigned{Dirs: []string{dir}, Now: noon}.LoadOrMake()
	require.NoError(t, err)
	require.True(t, made.NewCert && !made.NewCA)
	leaf := certificate(t, made.CertFile)
	require.False(t, leaf.IsCA)
	verify(t, old.parsed.Leaf, leaf, noon, "localhost")
}

func certificate(t *testing.T, file string) *x509.Certificate {
	t.Helper()
	b, err := os.ReadFile(file)
	require.NoError(t, err)
	block, rest := pem.Decode(b)
	require.Empty(t, rest, "one certificate")
	c, err := x509.ParseCertificate(block.Bytes)
	require.NoError(t, err)
	return c
}

// verify checks a certificate as a client that trusts only ca.
func verify(t *testing.T, ca, leaf *x509.Certificate, now time.Time, host string) {
	t.Helper()
	roots := x509.NewCertPool()
	roots.AddCert(ca)
	_, err := leaf.Verify(x509.VerifyOptions{Roots: roots, DNSName: host, CurrentTime: now})
	require.NoError(t, err, host)
}

func TestSelfSignedServesItsHosts(t *testing.T) {
	made, err := SelfSigned{Dirs: []string{t.TempDir()}, Hosts: []string{"*.s3.example.com"}, Now: time.Now()}.LoadOrMake()
	require.NoError(t, err)
	f, err := Load(Config{CertFile: made.CertFile, KeyFile: made.KeyFile, Log: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	roots := x509.NewCertPool()
	roots.AddCert(certificate(t, made.CAFile))
	for _, host := range []string{"localhost", "127.0.0.1", "::1", "bucket.s3.example.com"} {
		client, server := net.Pipe()
		done := make(chan error, 1)
		go func() { done <- tls.Server(server, f.TLS()).Handshake() }()
		require.NoError(t, tls.Client(client, &tls.Config{RootCAs: roots, ServerName: host}).Handshake(), host)
		require.NoError(t, <-done)
	}
}

type readOnly struct{ dirfile.OS }

func (readOnly) WriteSync(string, []byte, fs.FileMode) error { return fs.ErrPermission }

func TestSelfSignedInAReadOnlyDir(t *testing.T) {
	_, err := SelfSigned{Dirs: []string{t.TempDir()}, Now: noon, FS: readOnly{}}.LoadOrMake()
	require.ErrorIs(t, err, fs.ErrPermission)
}

// Handshakes with P-521 take ten times as long. A few hundred a second, without a key, kept new clients
// out.
func TestExpensiveCurvesAreRefused(t *testing.T) {
	d := &disk{}
	d.put(pairFor(t, "a.example"))
	f, err := Load(Config{CertFile: "c", KeyFile: "k", ReadFile: d.read})
	require.NoError(t, err)
	for curve, want := range map[tls.CurveID]bool{tls.X25519MLKEM768: true, tls.X25519: true, tls.CurveP256: true, tls.CurveP384: false, tls.CurveP521: false} {
		client, server := net.Pipe()
		done := make(chan error, 1)
		go func() { done <- tls.Server(server, f.TLS()).Handshake() }()
		_ = tls.Client(client, &tls.Config{InsecureSkipVerify: true, CurvePreferences: []tls.CurveID{curve}}).Handshake()
		client.Close()
		require.Equal(t, want, <-done == nil, curve)
	}
}

func TestFilesAsEditorsSaveThem(t *testing.T) {
	cert, key := pairFor(t, "a.example")
	save := func(b []byte) []byte {
		return append([]byte("\ufeff"), bytes.ReplaceAll(b, []byte("\n"), []byte(" \r\n"))...)
	}
	var d disk
	d.put(append(save(cert), save(cert)...), save(key))
	f, err := Load(Config{CertFile: "c", KeyFile: "k", ReadFile: d.read})
	require.NoError(t, err)
	require.Len(t, f.current.Load().Certificate, 2)

	for _, block := range []pem.Block{{Type: "ENCRYPTED PRIVATE KEY"}, {Type: "EC PRIVATE KEY", Headers: map[string]string{"Proc-Type": "4,ENCRYPTED"}}} {
		d.put(cert, pem.EncodeToMemory(&block))
		_, err := Load(Config{CertFile: "c", KeyFile: "k", ReadFile: d.read})
		require.ErrorContains(t, err, "key k is encrypted")
	}
}

package sites

import (
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
	"catena/cmd/internal/rig/copies"
)

// enableTLS restarts a site with a certificate of its own. It returns the file with its CA, and a reader that trusts only that.
func (s *site) enableTLS(k keys) (string, copies.Reader) {
	s.TLS = true
	s.restart()
	file := filepath.Join(s.Dirs[0], "tls-self-signed.crt")
	text, err := os.ReadFile(file)
	require.NoError(s.t, err)
	dialer := tls.Dialer{Config: &tls.Config{RootCAs: x509.NewCertPool()}}
	require.True(s.t, dialer.Config.RootCAs.AppendCertsFromPEM(text))
	r := s.reader(k)
	r.Transport = &http.Transport{DialContext: dialer.DialContext}
	return file, r
}

func TestSitesArePairedOverTLS(t *testing.T) {
	longtest.Skip(t)
	a, b := newSite(t, "a"), newSite(t, "b")
	a.client(a.admin()).fill()
	caOfA, atA := a.enableTLS(a.admin())
	caOfB, atB := b.enableTLS(a.admin())
	trust := func(s *site) string { return " --tls-self-signed --dir " + s.Dirs[0] }

	for _, wrong := range []string{"--from-ca " + caOfB + " --target-ca " + caOfB, "--from-ca " + caOfA, "--from-ca " + caOfA + " --target-ca " + caOfA} {
		command, env := b.pairing(a, wrong+trust(b))
		b.refuses("certificate", command, env...)
	}
	b.follow(a, "--from-ca "+caOfA+" --target-ca "+caOfB+trust(b))
	a.restart() // it must have stored the CA
	require.NoError(t, atA.Put(t.Context(), "plain/later", []byte(random(200<<10))))
	a.run("replicate handover" + trust(a))
	require.Contains(t, b.run("replicate promote"+trust(b)), "no write is missing")
	_, err := copies.Compare(t.Context(), atA, atB)
	require.NoError(t, err)
}

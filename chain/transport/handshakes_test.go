package transport

import (
	"crypto/tls"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// Regression: strangers sent 230 KB of certificates in each handshake. Parsing them stalled S3 and took 800 MiB.
func TestALongHandshakeIsRefused(t *testing.T) {
	withTLS(t, func(f *fixture) {
		a, b := f.pair()
		require.NoError(f, f.call(a, to("b", "echo")))
		padded := f.start("padded", func(c *Config) {
			cert := &c.Security.(*credentials).certs[0]
			cert.Certificate = slices.Repeat(cert.Certificate[:1], maxHandshake/len(cert.Certificate[0]))
		})
		padded.Learn(b.cfg.Self.Node, "b")
		require.ErrorIs(f, f.call(padded, to("b", "echo")), ErrNotSent)
	})
}

func TestHandshakesTakeTurns(t *testing.T) {
	withTLS(t, func(f *fixture) {
		b := f.start("b")
		all := b.handshakes.all
		dial := func() <-chan error {
			result, raw := make(chan error, 1), f.dialAnonymously("")
			go func() { result <- tls.Client(raw, &tls.Config{InsecureSkipVerify: true}).Handshake() }()
			synctest.Wait()
			return result
		}
		silent := f.dialAnonymously("")
		_, err := silent.Write([]byte{22})
		require.NoError(f, err)
		synctest.Wait()
		require.Empty(f, all, "nobody has a turn while it waits for its peer")

		for range cap(all) {
			all <- struct{}{}
		}
		expiring := dial()
		sleep(b.cfg.UnauthenticatedTimeout - time.Second)
		later := dial()
		require.Empty(f, expiring)
		sleep(2 * time.Second)
		require.Error(f, <-expiring)
		require.Empty(f, later)
		<-all
		require.NoError(f, <-later, "the closed socket has given up the lock of its network")
	})
}

package edge

import (
	"bufio"
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/tls"
	"encoding/hex"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func startTLS(t *testing.T) (addr string, client *tls.Config) {
	cert, pool := selfSigned(t)
	srv, err := New(Config{HeadTimeout: time.Minute, Handler: newMemory().handle, Credentials: credentials{}})
	require.NoError(t, err)
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	go srv.ServeTLS(ln, &tls.Config{Certificates: []tls.Certificate{cert}})
	t.Cleanup(func() { srv.Shutdown(t.Context()) })
	return ln.Addr().String(), &tls.Config{RootCAs: pool}
}

// TestAnEndlessHandshakeIsCutOff: 5,000 clients that each sent 64 KiB of a ClientHello held
// 864 MiB of memory.
func TestAnEndlessHandshakeIsCutOff(t *testing.T) {
	addr, _ := startTLS(t)
	c := dial(t, addr)
	message := append([]byte{1, 0, 0xff, 0xff}, make([]byte, 4092)...) // the begin of 64 KiB
	for range 15 {
		if _, err := c.Write(append([]byte{22, 3, 1, 16, 0}, message...)); err != nil {
			return // it was cut off
		}
		clear(message)
	}
	_, err := io.Copy(io.Discard, c)
	require.False(t, os.IsTimeout(err), "the server waits for more")
}

// TestALongHandshakeSucceeds sends a ClientHello of 16 KiB, and a body that is much longer.
func TestALongHandshakeSucceeds(t *testing.T) {
	addr, config := startTLS(t)
	for i := range 66 {
		config.NextProtos = append(config.NextProtos, fmt.Sprintf("%0240d", i))
	}
	raw, err := tls.Dial("tcp", addr, config)
	require.NoError(t, err)
	defer raw.Close()
	c := &wireClient{raw, bufio.NewReader(raw)}
	c.do(t, "PUT", signed("PUT", addr, "/bkt", ""))
	resp, _ := c.do(t, "PUT", signed("PUT", addr, "/bkt/k", strings.Repeat("x", 1<<20)))
	require.Equal(t, 200, resp.StatusCode)
}

// TestAnEndlessMessageAfterTheHandshakeIsCutOff: crypto/tls buffers up to 256 KiB of a message that a
// client begins after the handshake, so 4,096 idle connections could hold a gigabyte.
func TestAnEndlessMessageAfterTheHandshakeIsCutOff(t *testing.T) {
	addr, config := startTLS(t)
	raw := dial(t, addr)
	var secrets bytes.Buffer
	config.KeyLogWriter, config.ServerName = &secrets, "127.0.0.1"
	client := tls.Client(raw, config)
	require.NoError(t, client.Handshake())
	seal := sealer(t, client, secrets.String())
	message := append([]byte{11, 0x03, 0xff, 0xff}, make([]byte, 8000)...) // the begin of a Certificate of 256 KiB
	for range 32 {
		if _, err := raw.Write(seal(message)); err != nil {
			return // it was cut off
		}
		clear(message)
	}
	_, err := io.Copy(io.Discard, raw)
	require.False(t, os.IsTimeout(err), "the server waits for more")
}

// sealer returns a function that encrypts handshake records, because crypto/tls does not send them.
// The client must not have sent data yet.
func sealer(t *testing.T, c *tls.Conn, keyLog string) func(message []byte) []byte {
	require.EqualValues(t, tls.VersionTLS13, c.ConnectionState().Version)
	newHash, keyLength := sha256.New, 16
	switch c.ConnectionState().CipherSuite {
	case tls.TLS_AES_128_GCM_SHA256:
	case tls.TLS_AES_256_GCM_SHA384:
		newHash, keyLength = sha512.New384, 32
	default:
		t.Skip("this processor prefers ChaCha20")
	}
	_, line, ok := strings.Cut(keyLog, "CLIENT_TRAFFIC_SECRET_0 ")
	require.True(t, ok)
	secret, err := hex.DecodeString(strings.Fields(line)[1])
	require.NoError(t, err)
	expand := func(label string, n int) []byte { // RFC 8446, 7.1
		info := append([]byte{0, byte(n), byte(len(label) + 6)}, "tls13 "+label+"\x00"...)
		key, err := hkdf.Expand(newHash, secret, string(info), n)
		require.NoError(t, err)
		return key
	}
	block, err := aes.NewCipher(expand("key", keyLength))
	require.NoError(t, err)
	aead, err := cipher.NewGCM(block)
	require.NoError(t, err)
	iv, sent := expand("iv", 12), byte(0)
	return func(message []byte) []byte {
		nonce := bytes.Clone(iv)
		nonce[11] ^= sent
		sent++
		n := len(message) + 1 + aead.Overhead()
		head := []byte{23, 3, 3, byte(n >> 8), byte(n)}
		return aead.Seal(head, nonce, append(bytes.Clone(message), 22), head)
	}
}

// inTLSBubble is inBubble for clients that speak TLS. The server has two processors. One is busy with a
// handshake of 192.0.2.1, which can use only one.
func inTLSBubble(t *testing.T, cfg Config, run func(t *testing.T, p *pipes, srv *Server, config *tls.Config)) {
	cert, pool := selfSigned(t)
	inBubble(t, cfg, func(t *testing.T, _ *pipes, srv *Server) {
		srv.handshakes = newBudget(2, 1)
		srv.handshakes.inOrder = true
		srv.handshakes.claim(nil, clientNetwork(netip.MustParseAddr("192.0.2.1")), 1)
		p, done := newPipes(), make(chan error, 1)
		go func() { done <- srv.ServeTLS(p, &tls.Config{Certificates: []tls.Certificate{cert}}) }()
		run(t, p, srv, &tls.Config{RootCAs: pool, ServerName: "127.0.0.1"})
		p.Close()
		require.NoError(t, <-done)
	})
}

// TestNetworksTakeTurnsForHandshakes: 1,500 connections of one client that each sent a recorded
// ClientHello delayed the requests of others by seconds.
func TestNetworksTakeTurnsForHandshakes(t *testing.T) {
	seen := &turnedAway{}
	cfg := Config{Observer: seen, HeadTimeout: 10 * time.Second}
	inTLSBubble(t, cfg, func(t *testing.T, p *pipes, _ *Server, config *tls.Config) {
		waits := make(chan time.Duration, 1)
		began := time.Now()
		go func() {
			_ = tls.Client(p.dialFrom(t, "192.0.2.1"), config).Handshake()
			waits <- time.Since(began)
		}()
		synctest.Wait()
		other := tls.Client(p.dialFrom(t, "192.0.2.9"), config)
		serves(t, &wireClient{other, bufio.NewReader(other)})
		require.Empty(t, waits)
		require.Equal(t, 5*time.Second, <-waits)
		require.Equal(t, 1, seen.get(HandshakeAbandoned))
	})
}

// A client without a key sent TLS messages that each cost the server a new key. 30 connections with 0.7 MB/s delayed a
// PUT of 1 MiB by seconds.
func TestNetworksTakeTurnsForTLSInput(t *testing.T) {
	inTLSBubble(t, Config{}, func(t *testing.T, p *pipes, srv *Server, config *tls.Config) {
		const busy = "192.0.2.2"
		c := tls.Client(p.dialFrom(t, busy), config)
		serves(t, &wireClient{c, bufio.NewReader(c)})
		var claims []*claim
		for len(claims) == 0 || claims[len(claims)-1].isReady() {
			claims = append(claims, srv.arrivals.claim(nil, clientNetwork(netip.MustParseAddr(busy)), 1))
		}
		io.WriteString(c, "G") // not yet a request
		synctest.Wait()
		require.Len(t, srv.arrivals.networks[clientNetwork(netip.MustParseAddr(busy))].waiting, 2)
		other := tls.Client(p.dialFrom(t, "192.0.2.9"), config)
		serves(t, &wireClient{other, bufio.NewReader(other)})
		for _, c := range claims {
			c.release()
		}
		synctest.Wait()
		require.Empty(t, srv.arrivals.networks, "nobody has a turn while waiting for a client")
	})
}

// Clients that disconnected while they waited still got turns, each until its goroutine had noticed. A few thousand
// of them a second delayed every new connection of others.
func TestAClaimThatNobodyNeedsGetsNoTurn(t *testing.T) {
	b := newHandshakeBudget()
	from := func(i byte) netip.Prefix { return clientNetwork(netip.AddrFrom4([4]byte{192, 0, 2, i})) }
	var busy []*claim
	for i := byte(0); b.free > 0; i++ {
		busy = append(busy, b.claim(nil, from(i), 1))
	}
	var left []*claim
	for i := byte(100); i < 110; i++ {
		left = append(left, b.add(&claim{size: 1, gone: func() bool { return true }}, from(i)), b.add(&claim{size: 1, gone: func() bool { return true }}, from(i)))
	}
	waits := b.add(&claim{size: 1, gone: func() bool { return false }}, from(200))
	require.False(t, waits.isReady())
	busy[0].release()
	require.True(t, waits.isReady())
	for _, c := range append(left, append(busy, waits)...) {
		require.True(t, c.isReady())
		c.release()
	}
	require.EqualValues(t, len(busy), freeOf(b))
	require.Empty(t, b.networks)
}

func TestEvictionDoesNotWaitForAHandshakeInTheQueue(t *testing.T) {
	inTLSBubble(t, Config{MaxConns: 2}, func(t *testing.T, p *pipes, _ *Server, config *tls.Config) {
		began := time.Now()
		for range 5 {
			c := p.dialFrom(t, "192.0.2.1")
			go func() { _ = tls.Client(c, config).Handshake() }()
			synctest.Wait()
		}
		require.Zero(t, time.Since(began))
	})
}

// distant is the connection of a client that gets no answer before arrive is closed.
type distant struct {
	net.Conn
	arrive chan struct{}
}

func (d *distant) Read(p []byte) (int, error) {
	<-d.arrive
	return d.Conn.Read(p)
}

// TestSilentConnectionsDoNotEvictAHandshake: 20 addresses that opened silent connections again and again kept out
// every TLS client with a round trip of half a second.
func TestSilentConnectionsDoNotEvictAHandshake(t *testing.T) {
	const most = 2 * fairShare
	inTLSBubble(t, Config{MaxConns: most}, func(t *testing.T, p *pipes, _ *Server, config *tls.Config) {
		raw := &distant{p.dialFrom(t, "192.0.2.9"), make(chan struct{})}
		c := tls.Client(raw, config)
		done := make(chan error, 1)
		go func() { done <- c.Handshake() }()
		synctest.Wait()
		for i := range 2 * most {
			p.dialFrom(t, fmt.Sprint("198.51.100.", i%20))
		}
		close(raw.arrive)
		require.NoError(t, <-done)
		serves(t, &wireClient{c, bufio.NewReader(c)})
	})
}

// Addresses that each stayed within their fair share replaced all connections faster than a handshake takes.
func TestAFloodOfManyAddressesDoesNotEvictAYoungHandshake(t *testing.T) {
	const most = 2 * fairShare
	inTLSBubble(t, Config{MaxConns: most}, func(t *testing.T, p *pipes, _ *Server, config *tls.Config) {
		raw := &distant{p.dialFrom(t, "192.0.2.9"), make(chan struct{})}
		c := tls.Client(raw, config)
		done, flooded := make(chan error, 1), make(chan struct{})
		go func() { done <- c.Handshake() }()
		synctest.Wait()
		go func() {
			defer close(flooded)
			for i := range 2 * most {
				p.dialFrom(t, fmt.Sprint("198.51.100.", i))
			}
		}()
		time.Sleep(handshakeGrace - time.Millisecond)
		close(raw.arrive)
		require.NoError(t, <-done)
		serves(t, &wireClient{c, bufio.NewReader(c)})
		<-flooded
	})
}

// TestAHandshakeWhoseClientLeftTheQueueIsNotStarted uses TCP, because a pipe does not show that its
// other end is closed.
func TestAHandshakeWhoseClientLeftTheQueueIsNotStarted(t *testing.T) {
	cert, _ := selfSigned(t)
	seen := &turnedAway{}
	srv, err := New(Config{Observer: seen, Handler: newMemory().handle, Credentials: credentials{}})
	require.NoError(t, err)
	srv.handshakes = newBudget(1, 1)
	busy := srv.handshakes.claim(nil, netip.Prefix{}, 1)
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	go srv.ServeTLS(ln, &tls.Config{Certificates: []tls.Certificate{cert}})
	defer srv.Shutdown(t.Context())
	c := dial(t, ln.Addr().String())
	_, err = io.WriteString(c, "the begin of a ClientHello")
	require.NoError(t, err)
	require.Eventually(t, func() bool {
		srv.handshakes.mu.Lock()
		defer srv.handshakes.mu.Unlock()
		return len(srv.handshakes.turns) == 1
	}, 10*time.Second, time.Millisecond)
	require.NoError(t, c.Close())
	busy.release()
	require.Eventually(t, func() bool { return seen.get(HandshakeAbandoned) == 1 }, 10*time.Second, time.Millisecond)
}

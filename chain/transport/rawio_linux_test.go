//go:build !race

package transport

import (
	"bytes"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// rawPair returns a socket on loopback, and its peer.
func rawPair(t *testing.T) (*socket, *net.TCPConn) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer l.Close()
	c, err := net.Dial("tcp", l.Addr().String())
	require.NoError(t, err)
	peer, err := l.Accept()
	require.NoError(t, err)
	t.Cleanup(func() { c.Close(); peer.Close() })
	s, err := (&socketSet{all: map[*socket]struct{}{}}).add(c)
	require.NoError(t, err)
	require.IsType(t, &rawConn{}, s.Conn)
	return s, peer.(*net.TCPConn)
}

func TestRawWriteWaitsForRoom(t *testing.T) {
	s, peer := rawPair(t)
	require.NoError(t, peer.SetWriteBuffer(64<<10))
	sent := randomBytes(8 << 20)
	go func() {
		defer peer.Close()
		n, err := withRawIO(peer).Write(sent)
		assert.NoError(t, err)
		assert.Equal(t, len(sent), n)
	}()
	got, err := io.ReadAll(s)
	require.NoError(t, err)
	require.True(t, bytes.Equal(sent, got))
}

func TestRawErrorsMatchPackageNet(t *testing.T) {
	s, peer := rawPair(t)
	errorOf := func(call func([]byte) (int, error)) error {
		n, err := call([]byte{1})
		require.Zero(t, n)
		return err
	}
	require.NoError(t, s.SetDeadline(time.Unix(1, 0)))
	require.ErrorIs(t, errorOf(s.Read), os.ErrDeadlineExceeded)
	require.NoError(t, s.SetDeadline(time.Time{}))

	require.NoError(t, peer.SetLinger(0))
	require.NoError(t, peer.Close())
	require.ErrorIs(t, errorOf(s.Read), syscall.ECONNRESET)
	require.ErrorIs(t, errorOf(s.Write), syscall.EPIPE)

	require.NoError(t, s.Close())
	require.ErrorIs(t, errorOf(s.Write), net.ErrClosed)
}

func TestRawIODoesNotAllocate(t *testing.T) {
	s, peer := rawPair(t)
	sender, p := withRawIO(peer), []byte{1}
	var errWrite, errRead error
	require.Zero(t, testing.AllocsPerRun(100, func() {
		_, errWrite = sender.Write(p)
		_, errRead = s.Read(p)
	}))
	require.NoError(t, errWrite)
	require.NoError(t, errRead)
}

package remote

import (
	"context"
	"io"
	"net"
	"net/http"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// After an orderly close, the kernel would go on sending the request, which could then replace a newer copy.
func TestAnAbandonedRequestResetsItsConnection(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer listener.Close()
	pool, err := NewPool("", nil)
	require.NoError(t, err)
	ctx, abandon := context.WithCancel(t.Context())
	defer abandon()
	req, err := http.NewRequestWithContext(ctx, http.MethodPut, "http://"+listener.Addr().String(), strings.NewReader("old"))
	require.NoError(t, err)
	result := make(chan error, 1)
	go func() {
		_, err := pool.RoundTrip(req)
		result <- err
	}()

	conn, err := listener.Accept()
	require.NoError(t, err)
	defer conn.Close()
	_, err = conn.Read(make([]byte, 1))
	require.NoError(t, err)
	abandon()
	require.ErrorIs(t, <-result, context.Canceled)
	_, err = io.ReadAll(conn)
	require.ErrorIs(t, err, syscall.ECONNRESET)
}

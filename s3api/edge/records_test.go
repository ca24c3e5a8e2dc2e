package edge

import (
	"bytes"
	"crypto/tls"
	"io"
	"math/rand/v2"
	"net"
	"testing"

	"github.com/stretchr/testify/require"
)

// writeCounter counts the writes to a connection.
type writeCounter struct {
	net.Conn
	writes int
}

func (c *writeCounter) Write(p []byte) (int, error) {
	c.writes++
	return c.Conn.Write(p)
}

func TestALongWriteSendsSeveralRecordsAtOnce(t *testing.T) {
	cert, pool := selfSigned(t)
	srv, err := New(Config{Handler: newMemory().handle, Credentials: credentials{}})
	require.NoError(t, err)
	defer srv.Shutdown(t.Context())
	near, far := net.Pipe()
	defer near.Close()
	socket := &writeCounter{Conn: near}
	below := &handshakeConn{Conn: socket, srv: srv, left: maxHandshake, turns: srv.handshakes, waiting: srv.ctx}
	server := tls.Server(below, &tls.Config{Certificates: []tls.Certificate{cert}, SessionTicketsDisabled: true, DynamicRecordSizingDisabled: true})
	c := &conn{raw: server, belowTLS: below}
	content := make([]byte, maxPiece)
	_, _ = rand.NewChaCha8([32]byte{}).Read(content)
	received := make(chan []byte)
	go func() {
		b, _ := io.ReadAll(io.LimitReader(tls.Client(far, &tls.Config{RootCAs: pool, ServerName: "127.0.0.1"}), 2*maxPiece))
		far.Close()
		received <- b
	}()
	require.NoError(t, server.Handshake())
	writes := func() int {
		socket.writes = 0
		n, err := c.writeRaw(content)
		require.NoError(t, err)
		require.Equal(t, len(content), n)
		return socket.writes
	}
	require.Equal(t, 2, writes())

	for range maxRecordBatches {
		recordBatchesUsed <- struct{}{}
	}
	unbatched := writes()
	for range maxRecordBatches {
		<-recordBatchesUsed
	}
	require.Equal(t, maxPiece/recordSize, unbatched, "stalled clients hold all batches")
	require.True(t, bytes.Equal(bytes.Repeat(content, 2), <-received))

	_, err = c.writeRaw(content[:2*recordSize])
	require.Error(t, err, "the client has left")
}

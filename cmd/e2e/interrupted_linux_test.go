package e2e

import (
	"bytes"
	"fmt"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
)

// Interrupted uploads announce several times the size of the disk. Other uploads must still
// succeed, and the space of the interrupted ones must be freed.
func TestInterruptedUploadsDoNotFillTheDisk(t *testing.T) {
	longtest.Skip(t)
	srv, c, log := serveOnDisk(t, 1280<<20)
	body := bytes.Repeat([]byte("lasts"), 300_000)
	const rounds, each = 8, 12 // 2.3 GB with all replicas
	for i := range rounds {
		var wg sync.WaitGroup
		for j := range each {
			u, err := c.PresignedPutObject(t.Context(), "bucket", fmt.Sprint("cut", j), time.Minute)
			require.NoError(t, err)
			wg.Go(func() { interruptPut(t, srv.S3, u.RequestURI()) })
		}
		for j := range 2 {
			put := func() error {
				_, err := c.PutObject(t.Context(), "bucket", fmt.Sprint(i, "-", j), bytes.NewReader(body), int64(len(body)), minio.PutObjectOptions{DisableMultipart: true})
				return err
			}
			for until := time.Now().Add(time.Minute); put() != nil; time.Sleep(200 * time.Millisecond) {
				require.True(t, time.Now().Before(until), "round %d: no room\n%s", i, log) // a slow machine may not have freed the last rounds yet
			}
		}
		wg.Wait()
	}
	// Each store needs some segments of 64 MiB even without objects.
	lasting := int64(rounds * 2 * len(body))
	until := time.Now().Add(time.Minute)
	for _, s := range status(t, srv).Stores {
		for ; int64(s.Space.Used) > lasting+300<<20; time.Sleep(200 * time.Millisecond) {
			require.True(t, time.Now().Before(until), "%d bytes used for %d", s.Space.Used, lasting)
			for _, now := range status(t, srv).Stores {
				if now.ID == s.ID {
					s = now
				}
			}
		}
	}
}

// interruptPut announces 8 MiB, sends 256 KiB and closes the connection.
func interruptPut(t *testing.T, addr, uri string) {
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		t.Error(err)
		return
	}
	defer conn.Close()
	_, err = fmt.Fprintf(conn, "PUT %s HTTP/1.1\r\nHost: %s\r\nContent-Length: %d\r\n\r\n%s", uri, addr, 8<<20, make([]byte, 256<<10))
	if err != nil {
		t.Error(err)
	}
	time.Sleep(50 * time.Millisecond) // so that the server has read it
}

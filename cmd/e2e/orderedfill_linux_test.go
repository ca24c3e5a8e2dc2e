package e2e

import (
	"bufio"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/s3api/sigv4"
)

var fillFor = flag.Duration("fill-for", time.Hour, "time after which BenchmarkManyObjects leaves the rest of its fill to the next run")

const (
	// orderedWriters is high, so that many PUTs share an entry and a sync.
	orderedWriters = 256
	// fillBatch is the number of keys after which a fill saves its progress.
	fillBatch = 100_000
)

// fillInOrder writes the keys that no earlier run has written. Ascending keys spare the stores most compactions.
// It skips the benchmark if the time of -fill-for does not suffice.
func (g *growingBucket) fillInOrder(b *testing.B) {
	file := filepath.Join(filepath.Dir(g.srv.Dirs[0]), "filled")
	saved, _ := os.ReadFile(file) // without it, all keys are written
	done, _ := strconv.Atoi(string(saved))
	require.LessOrEqual(b, done, len(g.acked), "the kept bucket has more objects")
	require.NoError(b, g.writer.MakeBucket(b.Context(), largeBucket))
	for began := time.Now(); done < len(g.acked); {
		if time.Since(began) > *fillFor {
			b.Skipf("%d of %d objects are written; repeat the command", done, len(g.acked))
		}
		n, cost := min(fillBatch, len(g.acked)-done), g.beginCost(b)
		require.NoError(b, g.putMany(b.Context(), n, func(i int) int { return done + i }))
		done += n
		require.NoError(b, os.WriteFile(file, []byte(strconv.Itoa(done)), 0o600))
		b.Logf("filled to %d: %s", done, cost())
	}
	g.expectAllKeys()
}

// putMany writes the keys key(0) to key(count-1) concurrently. It ends at the first error.
func (g *growingBucket) putMany(ctx context.Context, count int, key func(int) int) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	var taken atomic.Int64
	var writers sync.WaitGroup
	for range orderedWriters {
		writers.Go(func() {
			w := bareWriter{bucket: g}
			defer w.disconnect()
			for i := int(taken.Add(1)); i <= count && ctx.Err() == nil; i = int(taken.Add(1)) {
				if err := w.put(key(i - 1)); err != nil {
					fail(err)
				}
			}
		})
	}
	writers.Wait()
	return context.Cause(ctx)
}

// bareWriter sends PUTs on one connection. It avoids http.Transport, whose CPU time the server would lack.
type bareWriter struct {
	bucket  *growingBucket
	conn    net.Conn
	in      *bufio.Reader
	request []byte
}

var errSlowDown = errors.New("the server is overloaded")

// put retries for a while if the server sheds load.
func (w *bareWriter) put(n int) error {
	for began := time.Now(); ; time.Sleep(200 * time.Millisecond) {
		if err := w.putOnce(n); !errors.Is(err, errSlowDown) || time.Since(began) > 2*time.Minute {
			return err
		}
	}
}

func (w *bareWriter) putOnce(n int) (err error) {
	if w.conn == nil {
		if w.conn, err = net.Dial("tcp", w.bucket.srv.S3); err != nil {
			return err
		}
		w.in = bufio.NewReader(w.conn)
	}
	w.request = w.bucket.appendPut(w.request[:0], n)
	if _, err := w.conn.Write(w.request); err != nil {
		return err
	}
	resp, err := http.ReadResponse(w.in, nil)
	if err != nil {
		return err
	}
	body, err := io.ReadAll(resp.Body)
	if resp.Close {
		w.disconnect()
	}
	switch resp.StatusCode {
	case http.StatusOK:
		return err
	case http.StatusServiceUnavailable:
		return fmt.Errorf("put key %d: %w: %s", n, errSlowDown, body)
	}
	return fmt.Errorf("put key %d: %s: %s", n, resp.Status, body)
}

func (w *bareWriter) disconnect() {
	if w.conn != nil {
		w.conn.Close()
		w.conn = nil
	}
}

// appendPut appends the signed request that writes a key.
func (g *growingBucket) appendPut(b []byte, n int) []byte {
	target, body := "/"+largeBucket+"/"+numberedKey(n), g.content(n)
	signer := sigv4.Signer{AccessKey: g.srv.AccessKey, SecretKey: g.srv.SecretKey, Time: time.Now()}
	fields, _ := signer.Header(sigv4.Unsigned{Method: http.MethodPut, Target: target, Host: g.srv.S3}, "UNSIGNED-PAYLOAD")
	b = fmt.Appendf(b, "PUT %s HTTP/1.1\r\nhost: %s\r\ncontent-length: %d\r\n", target, g.srv.S3, len(body))
	for _, f := range fields {
		b = fmt.Appendf(b, "%s: %s\r\n", f.Name, f.Value)
	}
	return fmt.Appendf(b, "\r\n%s", body)
}

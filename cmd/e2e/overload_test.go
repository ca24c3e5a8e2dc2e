package e2e

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"catena/chain/longtest"
	"catena/cmd/internal/rig/load"
	"catena/cmd/internal/rig/process/harness"
	"catena/s3api/sigv4"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/stretchr/testify/require"
)

// neighbour is a normal client that uses the server during an attack. Every other operation opens a
// new connection.
type neighbour struct {
	clients [2]*minio.Client
	ops     int
	data    []byte
}

func newNeighbour(t *testing.T, srv *harness.Server) *neighbour {
	n := &neighbour{data: load.Content{Seed: 1, Size: 16 * mib}.Bytes()}
	for i := range n.clients {
		var err error
		n.clients[i], err = minio.New(srv.S3, &minio.Options{
			Creds: credentials.NewStaticV4(srv.AccessKey, srv.SecretKey, ""), Region: "us-east-1",
			Transport: &http.Transport{DisableKeepAlives: i == 1},
		})
		require.NoError(t, err)
	}
	require.NoError(t, n.clients[0].MakeBucket(t.Context(), "calm", minio.MakeBucketOptions{}))
	for _, size := range []int{1000, 16 * mib} {
		require.NoError(t, n.put(t.Context(), fmt.Sprint(size), size))
	}
	return n
}

func (n *neighbour) client() *minio.Client {
	n.ops++
	return n.clients[n.ops%2]
}

func (n *neighbour) put(ctx context.Context, key string, size int) error {
	_, err := n.client().PutObject(ctx, "calm", key, bytes.NewReader(n.data[:size]), int64(size), minio.PutObjectOptions{DisableMultipart: true})
	return err
}

func (n *neighbour) get(ctx context.Context, size int) error {
	o, err := n.client().GetObject(ctx, "calm", fmt.Sprint(size), minio.GetObjectOptions{})
	if err != nil {
		return err
	}
	defer o.Close()
	got, err := io.ReadAll(o)
	if err == nil && !bytes.Equal(got, n.data[:size]) {
		err = fmt.Errorf("%d wrong bytes", len(got))
	}
	return err
}

// works reads objects, and also writes them if writes is set, until shortly after the attack. Every
// operation must succeed.
func (n *neighbour) works(t *testing.T, writes bool, attack func()) {
	t.Helper()
	const patience = 50 * time.Second // less than the server's body timeout, which would end the crowd's requests
	var attacked atomic.Bool
	go func() {
		defer attacked.Store(true)
		attack()
	}()
	var ops int
	var slowest time.Duration
	for left := 20; left > 0; ops++ {
		if attacked.Load() {
			left--
		}
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		began := time.Now()
		var err error
		switch {
		case writes && ops%3 == 0:
			err = n.put(ctx, "new", 100_000)
		case ops%10 == 1:
			err = n.get(ctx, 16*mib)
		default:
			err = n.get(ctx, 1000)
		}
		cancel()
		require.NoError(t, err, "operation %d, after %s", ops, time.Since(began))
		slowest = max(slowest, time.Since(began))
	}
	t.Logf("%d operations, the slowest took %s", ops, slowest.Round(time.Millisecond))
}

// crowd returns an attack that opens connections from an address, sends the same request on each,
// and keeps them open.
func crowd(t *testing.T, srv *harness.Server, from string, connections int, request string) func() {
	return func() {
		dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}, Timeout: time.Minute}
		var wg sync.WaitGroup
		for range 20 {
			wg.Go(func() {
				for range connections / 20 {
					c, err := dialer.DialContext(t.Context(), "tcp", srv.S3)
					if err != nil {
						t.Errorf("connect: %v", err)
						return
					}
					t.Cleanup(func() { c.Close() })
					io.WriteString(c, request) // it may be closed already
				}
			})
		}
		wg.Wait()
	}
}

// fromEachAddress runs a test for an attack from the client's own address, and for one from another
// address.
func fromEachAddress(t *testing.T, run func(t *testing.T, from string)) {
	for _, from := range []string{"127.0.0.1", "127.0.0.2"} {
		t.Run(from, func(t *testing.T) { run(t, from) })
	}
}

// turnedAway returns the number of clients that the server has turned away for a reason.
func turnedAway(t *testing.T, srv *harness.Server, reason string) float64 {
	n, err := srv.Metric(t.Context(), `catena_s3_overload_total{reason="`+reason+`"}`)
	require.NoError(t, err)
	return n
}

// TestManyConnectionsDoNotBlockOthers sets its own limits, so that each crowd exceeds them whatever the
// defaults are. They have the same ratio as the defaults.
func TestManyConnectionsDoNotBlockOthers(t *testing.T) {
	longtest.Skip(t)
	const limit = 2000
	srv := serve(t, false, "--max-connections", fmt.Sprint(limit), "--max-requests", "600")
	n := newNeighbour(t, srv)
	get := "GET /calm/1000 HTTP/1.1\r\nHost: " + srv.S3 + "\r\n\r\n"
	for name, request := range map[string]string{
		"anonymous GET": get, "half a head": get[:20], "unread responses": strings.Repeat(get, 200),
	} {
		t.Run(name, func(t *testing.T) {
			fromEachAddress(t, func(t *testing.T, from string) {
				before := turnedAway(t, srv, "connection_evicted")
				n.works(t, true, crowd(t, srv, from, limit*3/2, request))
				require.Greater(t, turnedAway(t, srv, "connection_evicted"), before)
			})
		})
	}
	require.Zero(t, turnedAway(t, srv, "connection_refused"))
	logged := func() bool { return strings.Contains(srv.Log.(*tail).String(), "S3 overload") }
	require.Eventually(t, logged, time.Minute, 10*time.Millisecond)
	noErrors(t, srv.Log.(*tail))
}

// presigned returns the head of a request with a presigned URL, except for the empty line at its
// end.
func presigned(srv *harness.Server, method, target string) string {
	signer := sigv4.Signer{AccessKey: srv.AccessKey, SecretKey: srv.SecretKey, Time: time.Now()}
	url := signer.Presign(sigv4.Unsigned{Method: method, Target: target, Host: srv.S3}, time.Hour)
	return method + " " + url + " HTTP/1.1\r\nHost: " + srv.S3 + "\r\n"
}

func TestSlowUploadsDoNotBlockOthers(t *testing.T) {
	longtest.Skip(t)
	srv := serve(t, false, "--max-requests", "500")
	n := newNeighbour(t, srv)
	request := presigned(srv, http.MethodPut, "/calm/trickle") + "Content-Length: 1000\r\n\r\nx"
	fromEachAddress(t, func(t *testing.T, from string) { n.works(t, true, crowd(t, srv, from, 600, request)) })
	noErrors(t, srv.Log.(*tail))
}

func TestStuckReadersDoNotBlockOthers(t *testing.T) {
	longtest.Skip(t)
	srv := serve(t, false, "--max-requests", "500")
	n := newNeighbour(t, srv)
	request := presigned(srv, http.MethodGet, fmt.Sprintf("/calm/%d", 16*mib)) + "\r\n"
	fromEachAddress(t, func(t *testing.T, from string) { n.works(t, true, crowd(t, srv, from, 520, request)) })
	require.Eventually(t, func() bool { // on a busy machine, the readers may lose their slots before they count as slow
		return turnedAway(t, srv, "slow_request_ended")+turnedAway(t, srv, "request_preempted") > 0
	}, time.Minute, 50*time.Millisecond)
	memory, err := srv.PeakMemory()
	require.NoError(t, err)
	t.Logf("%d MiB", memory/mib)
	require.Less(t, memory, int64(800*mib))
	noErrors(t, srv.Log.(*tail))
}

// TestStalledUploadsWithoutLengthTakeLittleMemory sends bodies that stall before their first chunk
// is full. The server has only one directory, to avoid writing them three times.
func TestStalledUploadsWithoutLengthTakeLittleMemory(t *testing.T) {
	longtest.Skip(t)
	srv := serveDirs(t, threeDirs(t)[:1], false)
	n := newNeighbour(t, srv)
	head := presigned(srv, http.MethodPut, "/calm/stall") + fmt.Sprintf("Transfer-Encoding: chunked\r\n\r\n%x\r\n", 8*mib)
	crowd(t, srv, "127.0.0.2", 500, head+strings.Repeat("x", 3*mib))()
	require.NoError(t, n.put(t.Context(), "first", 100_000)) // waits until the disk has written the bodies
	n.works(t, true, func() {})
	memory, err := srv.PeakMemory()
	require.NoError(t, err)
	t.Logf("%d MiB", memory/mib)
	require.Less(t, memory, int64(900*mib))
	noErrors(t, srv.Log.(*tail))
}

// With a low limit of open files, the server must evict connections before it runs out of descriptors.
func TestFewDescriptorsLimitTheConnections(t *testing.T) {
	longtest.Skip(t)
	srv, log := withFiles(t, 600, threeDirs(t))
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("server log:\n%s", log)
		}
	})
	n := newNeighbour(t, srv)
	n.works(t, false, crowd(t, srv, "127.0.0.2", 1200, ""))
	require.NotZero(t, turnedAway(t, srv, "connection_evicted"))
}

// The minimum rate applies after the first minute, so this test is long.
func TestOnlyBodiesBelowTheMinimumRateAreEnded(t *testing.T) {
	longtest.Skip(t)
	t.Parallel()
	srv := serve(t, false)
	newNeighbour(t, srv)
	const seconds = 65
	upload := func(rate int) <-chan string {
		c, err := net.Dial("tcp", srv.S3)
		require.NoError(t, err)
		t.Cleanup(func() { c.Close() })
		go func() {
			_, err := fmt.Fprintf(c, "%sContent-Length: %d\r\n\r\n", presigned(srv, http.MethodPut, "/calm/mobile"), seconds*rate)
			for i := 0; i < seconds && err == nil; i++ {
				time.Sleep(time.Second)
				_, err = c.Write(make([]byte, rate))
			}
		}()
		line := make(chan string, 1)
		go func() {
			text, _ := bufio.NewReader(c).ReadString('\n') // empty after an error
			line <- strings.TrimSpace(text)
		}()
		return line
	}
	trickle, mobile := upload(100), upload(2<<10)
	require.Equal(t, "HTTP/1.1 400 Bad Request", <-trickle)
	require.Equal(t, "HTTP/1.1 200 OK", <-mobile)
}

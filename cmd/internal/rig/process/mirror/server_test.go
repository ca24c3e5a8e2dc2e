package mirror

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"log"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
	"catena/cmd/internal/rig/load"
	"catena/cmd/internal/rig/process/harness"
)

const patience = 2 * time.Minute

var binary func() (string, error)

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "mirror")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	binary = sync.OnceValues(func() (string, error) { return harness.Build(context.Background(), dir) })
	m.Run()
}

// server keeps its directories and addresses across restarts.
type server struct {
	*harness.Server
	t    *testing.T
	opts harness.Options
	log  *harness.Log
	// stored has the acknowledged objects.
	stored map[string][]byte
}

// newServer starts a server with some objects.
func newServer(t *testing.T, o harness.Options) *server {
	longtest.Skip(t)
	s := &server{t: t, opts: o, log: &harness.Log{Limit: 12 << 10}, stored: map[string][]byte{}}
	var err error
	if s.opts.Binary == "" {
		s.opts.Binary, err = binary()
		require.NoError(t, err)
	}
	s.opts.Log, s.opts.Args = s.log, append(o.Args, "--tablets=2", "--data-chains=2")
	require.NoError(t, s.opts.SetDefaults())
	t.Cleanup(func() {
		s.kill()
		if t.Failed() {
			t.Log(s.log)
		}
	})
	s.start()
	require.NoError(t, s.gateway().MakeBucket(t.Context(), "bucket"))
	s.write()
	return s
}

func (s *server) gateway() load.Gateway {
	return load.Gateway{Address: s.opts.S3, AccessKey: s.opts.AccessKey, SecretKey: s.opts.SecretKey, Transport: &http.Transport{DisableKeepAlives: true}}
}

func (s *server) kill() {
	if s.Server != nil {
		s.Kill()
		s.Server = nil
	}
}

func (s *server) launch() {
	s.kill()
	s.log.Reset()
	var err error
	s.Server, err = harness.Launch(s.opts)
	require.NoError(s.t, err)
}

func (s *server) start() {
	s.t.Helper()
	s.launch()
	require.NoError(s.t, s.WaitReady(s.t.Context()))
}

// refuses checks that a start fails with some words.
func (s *server) refuses(words ...string) {
	s.t.Helper()
	s.launch()
	require.Error(s.t, s.WaitReady(s.t.Context()))
	for _, w := range words {
		require.Contains(s.t, s.log.String(), w)
	}
}

func (s *server) run(command string) string {
	s.t.Helper()
	out, err := harness.Output(s.opts.Operator(s.t.Context(), strings.Fields(command)...))
	require.NoError(s.t, err)
	return out
}

// awaitStatus waits until the status has all the words.
func (s *server) awaitStatus(words ...string) {
	s.t.Helper()
	require.NoError(s.t, s.Poll(s.t.Context(), "the status has the words", patience, func(ctx context.Context) error {
		out, _ := harness.Output(s.opts.Operator(ctx, "status", "--verbose")) // it may fail while the server is degraded
		for _, w := range words {
			if !strings.Contains(out, w) {
				return fmt.Errorf("%q is not in:\n%s", w, out)
			}
		}
		return nil
	}))
}

// awaitComplete waits until any disk may fail.
func (s *server) awaitComplete() {
	s.t.Helper()
	n := min(len(s.opts.Dirs), 3)
	s.awaitStatus(fmt.Sprintf("masters: %d of %d voters ready\n", n, n), "below factor 0,", "  witness ")
}

// put writes an object, and remembers it if that is acknowledged.
func (s *server) put(ctx context.Context, size int) error {
	path, body := "bucket/"+rand.Text(), make([]byte, size)
	_, _ = rand.Read(body) // never fails
	err := s.gateway().Put(ctx, path, body)
	if err == nil {
		s.stored[path] = body
	}
	return err
}

// write writes objects that are in rows and in chunks. It retries, as clients do.
func (s *server) write() {
	s.t.Helper()
	for _, size := range []int{100, 300 << 10, 100, 2 << 20} {
		require.NoError(s.t, s.Poll(s.t.Context(), "a write succeeds", patience, func(ctx context.Context) error { return s.put(ctx, size) }))
	}
}

// check reads all objects. A read may fail and be retried, but must not return other bytes, or find no object.
func (s *server) check() {
	s.t.Helper()
	for path, want := range s.stored {
		require.NoError(s.t, s.Poll(s.t.Context(), "a read succeeds", patience, func(ctx context.Context) error {
			etag, got, err := s.gateway().Read(ctx, path)
			if err == nil {
				require.True(s.t, etag != "" && bytes.Equal(want, got), "%s is missing or differs", path)
			}
			return err
		}))
	}
}

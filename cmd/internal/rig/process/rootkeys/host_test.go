package rootkeys

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/encrypt"
	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/process/harness"
)

const (
	bucket   = "bucket"
	patience = 2 * time.Minute
)

var binary func() (string, error)

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "rootkeys")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	binary = sync.OnceValues(func() (string, error) { return harness.Build(context.Background(), dir) })
	m.Run()
}

// host is a server that keeps its directory and addresses across restarts.
type host struct {
	*harness.Server
	t    *testing.T
	opts harness.Options
	// stored has the acknowledged objects. The hosts of a cluster share it.
	stored map[string][]byte
}

func newHost(t *testing.T) *host {
	longtest.Skip(t)
	bin, err := binary()
	require.NoError(t, err)
	out := &harness.Log{Limit: 6 << 10}
	h := &host{t: t, stored: map[string][]byte{}, opts: harness.Options{
		Binary: bin, Dirs: harness.Dirs(t.TempDir(), 1), Log: out, Args: []string{"--tablets=2", "--data-chains=2"},
	}}
	require.NoError(t, h.opts.SetDefaults())
	t.Cleanup(func() {
		if h.kill(); t.Failed() {
			t.Log(out)
		}
	})
	return h
}

func (h *host) kill() {
	if h.Server != nil {
		h.Kill()
		h.Server = nil
	}
}

// launch kills the server, and runs it with further arguments.
func (h *host) launch(args ...string) {
	h.kill()
	o := h.opts
	o.Args = slices.Concat(o.Args, args)
	var err error
	h.Server, err = harness.Launch(o)
	require.NoError(h.t, err)
}

// start is like launch, and waits until the server is ready.
func (h *host) start(args ...string) {
	h.t.Helper()
	h.launch(append(args, "--buckets="+bucket)...)
	require.NoError(h.t, h.WaitReady(h.t.Context()))
}

func (h *host) try(command string) (string, error) {
	return harness.Output(h.opts.Operator(h.t.Context(), strings.Fields(command)...))
}

func (h *host) run(command string) string {
	h.t.Helper()
	out, err := h.try(command)
	require.NoError(h.t, err)
	return out
}

func (h *host) refuses(command, reason string) {
	h.t.Helper()
	_, err := h.try(command)
	require.ErrorContains(h.t, err, reason)
}

func (h *host) kms(action, name string) (adminapi.KMSResponse, error) {
	return adminapi.OpKMS.Call(h.t.Context(), h.opts.AdminClient(), adminapi.KMSRequest{Action: action, Name: name})
}

func (h *host) await(what string, check func() error) {
	h.t.Helper()
	require.NoError(h.t, h.Poll(h.t.Context(), what, patience, func(context.Context) error { return check() }))
}

// settled waits until no earlier root key is needed, and returns the text of `catena kms status`.
func (h *host) settled() (out string) {
	h.t.Helper()
	h.await("the move", func() (err error) { out, err = h.try("kms status"); return err })
	return out
}

func (h *host) client(access, secret string) *minio.Client {
	c, err := minio.New(h.opts.S3, &minio.Options{Creds: credentials.NewStaticV4(access, secret, ""), Region: "us-east-1", MaxRetries: 1})
	require.NoError(h.t, err)
	return c
}

func (h *host) s3() *minio.Client { return h.client(h.opts.AccessKey, h.opts.SecretKey) }

func withKey(id string) encrypt.ServerSide {
	sse, _ := encrypt.NewSSEKMS(id, nil) // only a context can be invalid
	return sse
}

// tryPut stores an object of random bytes, and returns its name.
func (h *host) tryPut(size int64, sse encrypt.ServerSide) (string, error) {
	name, body := rand.Text(), make([]byte, size)
	rand.Read(body)
	_, err := h.s3().PutObject(h.t.Context(), bucket, name, bytes.NewReader(body), size, minio.PutObjectOptions{ServerSideEncryption: sse, PartSize: 5 << 20})
	if err == nil {
		h.stored[name] = body
	}
	return name, err
}

func (h *host) put(sse encrypt.ServerSide) (name string) {
	h.t.Helper()
	h.await("a write", func() (err error) { name, err = h.tryPut(100<<10, sse); return err })
	return name
}

// get fails the test if it receives other bytes than were stored.
func (h *host) get(name string) error {
	body, _, _, err := minio.Core{Client: h.s3()}.GetObject(h.t.Context(), bucket, name, minio.GetObjectOptions{})
	if err != nil {
		return err
	}
	defer body.Close()
	got, err := io.ReadAll(body)
	require.NoError(h.t, err)
	require.True(h.t, bytes.Equal(h.stored[name], got), name)
	return nil
}

func (h *host) readAll() {
	h.t.Helper()
	for name := range h.stored {
		h.await("a read", func() error { return h.get(name) })
	}
}

// awaitRefusal waits until a read gets 503 with the cause.
func (h *host) awaitRefusal(name, cause string) {
	h.t.Helper()
	h.await(cause, func() error {
		err := h.get(name)
		if e, ok := errors.AsType[minio.ErrorResponse](err); ok && e.StatusCode == 503 && strings.Contains(e.Message, cause) {
			return nil
		}
		return fmt.Errorf("got %v", err)
	})
}

func writeFile(t *testing.T, text string) string {
	path := filepath.Join(t.TempDir(), "file")
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func newKey() string { return fmt.Sprintf("%x", sha256.Sum256([]byte(rand.Text()))) }

func freeAddr(t *testing.T) string {
	addr, err := harness.FreeAddr()
	require.NoError(t, err)
	return addr
}

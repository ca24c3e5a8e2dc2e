package server

import (
	"bytes"
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/admin/listener"
	"catena/cmd/internal/base/rungroup"
	"catena/cmd/internal/base/tlsconf"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/node/config"
	"catena/cmd/internal/node/datadir"
	"catena/cmd/internal/rig/process/harness"
	"catena/cmd/internal/secrets/keys"
	"catena/cmd/internal/secrets/rootkey"
)

func quiet() *slog.Logger { return slog.New(slog.DiscardHandler) }

// openAndClose opens the data directories, as a start does, and returns the keys and the log.
func openAndClose(t *testing.T, c config.Config) (keys.Decision, string) {
	t.Helper()
	var log bytes.Buffer
	set, k, err := OpenDirs(slog.New(slog.NewTextHandler(&log, nil)), c, rootkey.Set{}, datadir.Overrides{}, nil)
	require.NoError(t, err)
	require.True(t, set.Record().Formed)
	set.Close()
	require.NotContains(t, log.String(), k.Keys.Secret)
	return k, log.String()
}

func TestKeysOfAStore(t *testing.T) {
	root := t.TempDir()
	c := config.Config{Roles: chain.AllRoles, Dirs: []string{filepath.Join(root, "a"), filepath.Join(root, "b"), filepath.Join(root, "c")}}
	first, _ := openAndClose(t, c)
	require.Equal(t, keys.Created, first.Source)
	stored, err := keys.ReadNewest(c.Dirs[1:2])
	require.NoError(t, err)
	require.Equal(t, first.Keys.Pair, stored.Pair)

	again, _ := openAndClose(t, c)
	require.Equal(t, first.Keys.Pair, again.Keys.Pair)

	// One data directory is lost, and an empty one takes its place. The others need masters for that.
	_, stop := startStores(t, quiet(), c.Dirs...)
	stop()
	require.NoError(t, os.RemoveAll(c.Dirs[2]))
	require.NoError(t, os.Mkdir(c.Dirs[2], 0o700))
	c.AccessKey, c.SecretKey = "GIVEN", "hush'hush-77"
	third, log := openAndClose(t, c)
	require.Equal(t, keys.Replaced, third.Source)
	require.Contains(t, log, "with those from the environment (access key GIVEN)")
	stored, err = keys.ReadNewest(c.Dirs[2:])
	require.NoError(t, err)
	require.Equal(t, c.SecretKey, stored.Secret)
}

func TestOlderStateWarnsOfRevokedKeys(t *testing.T) {
	var log bytes.Buffer
	warnOfOverrides(slog.New(slog.NewTextHandler(&log, nil)), datadir.Overrides{OlderState: true})
	require.Contains(t, log.String(), "revoked recently may work again")
}

func TestUnwritableStateDirectoryIsOnlyLogged(t *testing.T) {
	root := t.TempDir()
	file := filepath.Join(root, "file")
	require.NoError(t, os.WriteFile(file, nil, 0o600))
	_, log := openAndClose(t, config.Config{Roles: chain.AllRoles, Dirs: []string{filepath.Join(root, "a")}, StateDir: file})
	require.Contains(t, log, "cannot write state directory")
}

func TestAnnounceShowsNoSecret(t *testing.T) {
	c := config.Default()
	c.Dirs, c.StateDir = []string{filepath.Join(t.TempDir(), "a")}, t.TempDir()
	c.S3 = []string{"[::]:9000"}
	c.TLSSelfSigned = true
	set, k, err := OpenDirs(quiet(), c, rootkey.Set{}, datadir.Overrides{}, nil)
	require.NoError(t, err)
	defer set.Close()
	var out, log bytes.Buffer
	announce(Process{Log: slog.New(slog.NewJSONHandler(&log, nil)), Terminal: &out}, c, set, k)
	require.Contains(t, out.String(), "catena keys "+c.Dirs[0])
	require.Contains(t, out.String(), "AWS_ENDPOINT_URL=https://127.0.0.1:9000 ")
	require.Contains(t, out.String(), "AWS_CA_BUNDLE=")
	require.Contains(t, log.String(), filepath.Join(c.Dirs[0], "keys"))
	require.NotContains(t, out.String()+log.String(), k.Keys.Secret)
}

func TestReadiness(t *testing.T) {
	r := newReadiness()
	require.ErrorContains(t, r.ask(t.Context()), "starting")
	r.set(func(context.Context) error { return nil })
	require.NoError(t, r.ask(t.Context()))
	r.drain()
	require.ErrorContains(t, r.ask(t.Context()), "stopping")
	r.set(func(context.Context) error { return nil })
	require.ErrorContains(t, r.ask(t.Context()), "stopping", "a part that finishes its start late does not make the server ready again")
}

func TestCertHosts(t *testing.T) {
	c := config.Default()
	c.S3 = []string{"[::]:9000", "192.0.2.7:9000", "s3.local:1"}
	c.Domains = []string{"s3.example.com"}
	hosts := certHosts(c)
	for _, want := range []string{"192.0.2.7", "s3.local", "127.0.0.1", "s3.example.com", "*.s3.example.com"} {
		require.Contains(t, hosts, want)
	}
	require.NotContains(t, hosts, "::")
}

func TestTLSAndAdminAreParts(t *testing.T) {
	c := config.Default()
	c.Dirs = []string{filepath.Join(t.TempDir(), "a")}
	set, _, err := OpenDirs(quiet(), c, rootkey.Set{}, datadir.Overrides{}, nil)
	require.NoError(t, err)
	defer set.Close()
	c.Admin, err = harness.FreeAddr()
	require.NoError(t, err)
	c.TLSSelfSigned = true
	group := rungroup.NewGroup(quiet())
	conf, err := addTLS(serverConfig{SelfSigned: &atomic.Pointer[tlsconf.Made]{}, Group: group, Log: quiet(), Config: c, Identity: set, Metrics: prometheus.NewRegistry()})
	require.NoError(t, err)
	ready := newReadiness()
	require.NoError(t, addAdmin(group, listener.Config{
		Addr: c.Admin, TLS: conf, Log: quiet(), Metrics: prometheus.NewRegistry(), Ready: ready.ask,
	}))
	ctx, cancel := context.WithCancel(t.Context())
	err = group.Run(ctx, rungroup.Options{DrainTimeout: time.Minute, NotReady: ready.drain, Started: func() {
		require.ErrorContains(t, adminapi.Check(ctx, c.Admin), "not ready: starting")
		ready.set(func(context.Context) error { return nil })
		require.NoError(t, adminapi.Check(ctx, c.Admin))
		cancel()
	}})
	require.NoError(t, err)

	require.NoError(t, os.RemoveAll(c.Dirs[0])) // as if its disk were unmounted
	require.NoError(t, os.Mkdir(c.Dirs[0], 0o700))
	_, err = addTLS(serverConfig{Group: group, Log: quiet(), Config: c, Identity: set, Metrics: prometheus.NewRegistry()})
	require.ErrorContains(t, err, "removed or replaced")
	left, err := os.ReadDir(c.Dirs[0])
	require.NoError(t, err)
	require.Empty(t, left, "no key is written to the unmounted directory")

	c.TLSSelfSigned = false
	conf, err = addTLS(serverConfig{Group: group, Log: quiet(), Config: c, Identity: set, Metrics: prometheus.NewRegistry()})
	require.NoError(t, err)
	require.Nil(t, conf)
	c.TLSCert, c.TLSKey = "/nowhere/c", "/nowhere/k"
	_, err = addTLS(serverConfig{Group: group, Log: quiet(), Config: c, Identity: set, Metrics: prometheus.NewRegistry()})
	require.ErrorContains(t, err, "/nowhere/c")
}

// timeout(1) sends two signals. The locks were released while the stores flushed their rows, so healthy stores were
// recorded as failed and lost all their chains.
func TestAForcedStopKeepsTheDirectoriesLocked(t *testing.T) {
	set, err := datadir.Open(datadir.Config{Dirs: []string{t.TempDir()}})
	require.NoError(t, err)
	require.NoError(t, set.Form())
	store := set.Plan().Use[0].Store

	group, signals, flushed := rungroup.NewGroup(quiet()), make(chan os.Signal, 2), make(chan struct{})
	defer close(flushed)
	group.Add(rungroup.Part{
		Name:  "stores",
		Start: func(context.Context) error { return nil },
		Stop:  func(context.Context) error { signals <- syscall.SIGTERM; <-flushed; return nil },
	})
	err = group.Run(t.Context(), rungroup.Options{Signals: signals, DrainTimeout: time.Minute, Started: func() { signals <- syscall.SIGTERM }})
	require.ErrorIs(t, err, rungroup.ErrForced)
	releaseDirs(set, group)
	require.NoError(t, set.Intact(store))

	releaseDirs(set, rungroup.NewGroup(quiet()))
	require.Error(t, set.Intact(store))
}

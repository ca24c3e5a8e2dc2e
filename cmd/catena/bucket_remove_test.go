package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/admin/operator"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/fixture"
	"catena/s3api/objects"
)

// RemoveBucket does one page of versions.
func (m *memoryCluster) RemoveBucket(ctx context.Context, in adminapi.RemoveBucketRequest) (adminapi.BucketRemoval, error) {
	if m.removals.Add(1) == m.failAt.Load() {
		return adminapi.BucketRemoval{}, errors.New("the server stops")
	}
	return operator.AdvanceRemoval(ctx, m.backend, in, time.Time{})
}

func (m *memoryCluster) put(t *testing.T, bucket, key string, lock objects.Lock) objects.Info {
	info, err := m.backend.Put(t.Context(), objects.Put{Bucket: bucket, Key: key, Meta: objects.Meta{Lock: lock}}, fixture.Body{Reader: bytes.NewReader([]byte("x"))})
	require.NoError(t, err)
	return info
}

func (m *memoryCluster) requireObjects(t *testing.T, bucket string, want int64) {
	t.Helper()
	usage, err := m.backend.Usage(t.Context(), bucket)
	require.NoError(t, err)
	require.Equal(t, want, usage.Objects)
}

// commandWithInput is like command, and returns both outputs together.
func commandWithInput(t *testing.T, environ []string, stdin io.Reader, args string) (code int, output string) {
	var out bytes.Buffer
	code = cli.Run(t.Context(), newRoot, cli.Env{Stdin: stdin, Stdout: &out, Stderr: &out, Environ: environ}, strings.Fields(args))
	return code, out.String()
}

// lateYes answers a question after something else has happened.
type lateYes func()

func (before lateYes) Read(p []byte) (int, error) {
	before()
	return copy(p, "yes\n"), nil
}

func TestBucketRemoveNeedsForceAndConsent(t *testing.T) {
	m, env := listenInMemory(t)
	for _, tt := range []struct {
		args, answer string
		code         int
		want         string
	}{
		{"--yes", "yes\n", cli.ExitFailed, "has 3 objects (2.9KiB); nothing was removed"},
		{"--force", "", cli.ExitFailed, "of account sales deletes for good:\n  3 objects (2.9KiB)"},
		{"--force", "no\n", cli.ExitFailed, "nothing was removed"},
		{"--force --yes --dry-run", "yes\n", cli.ExitOK, "3 objects"},
	} {
		code, out := commandWithInput(t, env, strings.NewReader(tt.answer), "bucket remove photos "+tt.args)
		require.Equal(t, tt.code, code, out)
		require.Contains(t, out, tt.want)
		m.requireObjects(t, "photos", 3)
	}
	code, out := commandWithInput(t, env, strings.NewReader("yes\n"), "bucket rm photos --force")
	require.Equal(t, cli.ExitOK, code, out)
	_, err := m.backend.Bucket(t.Context(), "photos")
	require.Equal(t, objects.KindNoSuchBucket, objects.KindOf(err))
}

func TestAnInterruptedRemovalUncoversNoOldVersion(t *testing.T) {
	m, env := listenInMemory(t)
	var newest objects.Info
	for range 1100 { // more than a page
		newest = m.put(t, "photos", "b", objects.Lock{})
	}
	for failAt := int64(2); ; failAt++ {
		m.failAt.Store(m.removals.Load() + failAt)
		code, out := commandWithInput(t, env, nil, "bucket remove photos --force --yes")
		if code == cli.ExitOK {
			require.Greater(t, failAt, int64(3))
			return
		}
		require.Contains(t, out, "Run the same command again")
		info, err := m.backend.Head(t.Context(), "photos", "b", "")
		if objects.KindOf(err) != objects.KindNoSuchKey {
			require.NoError(t, err)
			require.Equal(t, newest.VersionID, info.VersionID)
		}
	}
}

func TestBucketRemoveRespectsLocks(t *testing.T) {
	m, env := listenInMemory(t)
	retention := func(d time.Duration) objects.Lock {
		return objects.Lock{Retention: objects.Retention{Mode: objects.Governance, Until: time.Now().Add(d)}}
	}
	for i, tt := range []struct {
		lock objects.Lock
		want string
	}{{retention(time.Hour), `"z" is locked until`}, {objects.Lock{Hold: objects.HoldOn}, `"z" has a legal hold`}, {objects.Lock{Hold: objects.HoldOff}, ""}} {
		name := fmt.Sprint("locked", i)
		_, err := m.backend.CreateBucket(t.Context(), objects.Bucket{Name: name, Versioning: objects.VersioningEnabled, Lock: objects.BucketLock{Enabled: true}})
		require.NoError(t, err)
		m.put(t, name, "a", objects.Lock{})
		m.put(t, name, "z", tt.lock)
		m.put(t, name, "z", objects.Lock{})
		code, out := commandWithInput(t, env, nil, "bucket remove --force --yes "+name)
		require.Equal(t, tt.want == "", code == cli.ExitOK, out)
		if tt.want != "" {
			require.Contains(t, out, tt.want)
			m.requireObjects(t, name, 2)
		}
	}

	require.NoError(t, m.backend.SetBucketLock(t.Context(), "photos", objects.BucketLock{Enabled: true}))
	var locked objects.Info
	code, out := commandWithInput(t, env, lateYes(func() { locked = m.put(t, "photos", "late", retention(time.Hour)) }), "bucket remove photos --force")
	require.Equal(t, cli.ExitFailed, code, out)
	_, err := m.backend.Head(t.Context(), "photos", "late", locked.VersionID)
	require.NoError(t, err, "a lock that the check has missed holds too")
}

func TestConsentCoversOnlyWhatWasShown(t *testing.T) {
	m, env := listenInMemory(t)
	create := func() {
		_, err := m.backend.CreateBucket(t.Context(), objects.Bucket{Name: "plain"})
		require.NoError(t, err)
	}
	create()
	code, out := commandWithInput(t, env, lateYes(func() { m.put(t, "plain", "first", objects.Lock{}) }), "bucket remove plain --force")
	require.Equal(t, cli.ExitFailed, code, out)
	m.requireObjects(t, "plain", 1)

	code, out = commandWithInput(t, env, lateYes(func() {
		code, out := commandWithInput(t, env, nil, "bucket remove plain --force --yes")
		require.Equal(t, cli.ExitOK, code, out)
		create()
		m.put(t, "plain", "new", objects.Lock{})
	}), "bucket remove plain --force")
	require.Equal(t, cli.ExitFailed, code)
	require.Contains(t, out, "created again")
	m.requireObjects(t, "plain", 1)
}

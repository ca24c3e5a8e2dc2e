package e2e

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"catena/chain"
	"catena/chain/longtest"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/process/harness"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"
)

// These tests cover the code that a new server or cluster chooses by itself.

// standardObjects are objects of 8 MiB whose uploads name the class STANDARD.
type standardObjects struct {
	t    *testing.T
	body []byte
	n    int
}

func newStandardObjects(t *testing.T) *standardObjects {
	o := &standardObjects{t: t, body: make([]byte, 9*mib)}
	_, _ = rand.Read(o.body) // never fails
	return o
}

func (o *standardObjects) content(i int) []byte { return o.body[i:][:8*mib] }

func (o *standardObjects) add(srv *harness.Server, n int) {
	o.t.Helper()
	c := clientOf(o.t, srv)
	if o.n == 0 {
		require.NoError(o.t, c.MakeBucket(o.t.Context(), "bucket", minio.MakeBucketOptions{}))
	}
	for range n {
		_, err := c.PutObject(o.t.Context(), "bucket", fmt.Sprint(o.n), bytes.NewReader(o.content(o.n)), 8*mib, minio.PutObjectOptions{StorageClass: "STANDARD"})
		require.NoError(o.t, err)
		o.n++
	}
}

// check reads all objects, and checks the class that clients see.
func (o *standardObjects) check(srv *harness.Server) {
	o.t.Helper()
	c, ctx := minio.Core{Client: clientOf(o.t, srv)}, o.t.Context()
	for i := range o.n {
		body, _, header, err := c.GetObject(ctx, "bucket", fmt.Sprint(i), minio.GetObjectOptions{})
		require.NoError(o.t, err)
		got, err := io.ReadAll(body)
		require.NoError(o.t, err)
		require.NoError(o.t, body.Close())
		require.True(o.t, bytes.Equal(o.content(i), got), "object %d", i)
		require.Empty(o.t, header.Get("x-amz-storage-class"))
	}
	for _, withVersions := range []bool{false, true} {
		listed := 0
		for info := range c.Client.ListObjects(ctx, "bucket", minio.ListObjectsOptions{WithVersions: withVersions}) {
			require.NoError(o.t, info.Err)
			require.Equal(o.t, "STANDARD", info.StorageClass)
			listed++
		}
		require.Equal(o.t, o.n, listed)
	}
	attributes, err := c.GetObjectAttributes(ctx, "bucket", "0", minio.ObjectAttributesOptions{})
	require.NoError(o.t, err)
	require.Equal(o.t, "STANDARD", attributes.StorageClass)
}

// awaitCoded waits until the status counts n coded objects, and none that waits for conversion.
func awaitCoded(t *testing.T, srv *harness.Server, n int) {
	t.Helper()
	(&clusterNode{t: t, Server: srv}).await(func(st adminapi.Status) bool {
		o := st.Coding.Objects
		return o != nil && o.Coded.Objects == int64(n) && o.ToCode.Objects+o.ToReplicate.Objects == 0
	})
}

// writtenBytes returns the size of the blocks below the directories that are not all zeros. That leaves out the space
// that a store reserves ahead of its writes.
func writtenBytes(t *testing.T, dirs []string) (sum int64) {
	zeros := make([]byte, 4<<10)
	for _, dir := range dirs {
		require.NoError(t, filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
			if err != nil || !d.Type().IsRegular() {
				return err
			}
			content, err := os.ReadFile(path)
			for block := range slices.Chunk(content, len(zeros)) {
				if !bytes.Equal(block, zeros[:len(block)]) {
					sum += int64(len(zeros))
				}
			}
			return err
		}))
	}
	return sum
}

func TestFourDirectoriesChooseACode(t *testing.T) {
	needGate(t)
	h, objects := newPageHost(t, 4), newStandardObjects(t)
	objects.add(h.srv, 16)
	awaitCoded(t, h.srv, objects.n)
	require.Regexp(t, `(?s)room for about .* the code 2\+2.*one failed disk can lose all files`, fmt.Sprint(h.opts.Log))
	require.NoError(t, h.srv.Stop(time.Minute))
	ratio := float64(writtenBytes(t, h.opts.Dirs)) / float64(objects.n*8*mib)
	t.Logf("%.3f bytes on disk for each byte", ratio)
	require.InDelta(t, 2.025, ratio, 0.025)

	// A setting for new clusters does not stop this one.
	h.opts.Env = []string{"MINIO_STORAGE_CLASS_STANDARD=four"}
	pairs := [][]string{{"disk1", "disk2"}, {"disk1", "disk3"}, {"disk2", "disk3"}, {"disk1", "disk4"}, {"disk2", "disk4"}, {"disk3", "disk4"}}
	if !longtest.Enabled() {
		pairs = pairs[:1]
	}
	for _, lost := range pairs {
		h.start()
		out, err := h.try("catena status --wait 2m")
		require.NoError(t, err, out)
		h.lose(lost...)
		h.start()
		objects.check(h.srv)
		h.kill()
		for _, name := range lost {
			require.NoError(t, os.Rename(h.path("/lost/"+name), h.path("/data/"+name)))
		}
	}
}

// The data shards of a full chunk are larger than the chunk, unless K is a power of two.
func TestEachChosenCodeServesLargeObjectsWithoutADisk(t *testing.T) {
	needGate(t)
	for _, tc := range []struct {
		disks int
		env   string
		want  string
	}{
		{disks: 5, want: "3+2"},
		{disks: 10, want: "6+2"},
		{disks: 12, want: "8+2"},
		{disks: 9, env: "MINIO_STORAGE_CLASS_STANDARD=EC:3", want: "6+3"},
		{disks: 11, env: "MINIO_STORAGE_CLASS_STANDARD=EC:4", want: "7+4"},
	} {
		t.Run(tc.want, func(t *testing.T) {
			if tc.disks > 5 {
				longtest.Skip(t)
			}
			h, objects := preparePageHost(t, tc.disks), newStandardObjects(t)
			h.opts.Env = strings.Fields(tc.env)
			h.start()
			require.Equal(t, tc.want, status(t, h.srv).Coding.Code.String())
			objects.add(h.srv, 8)
			awaitCoded(t, h.srv, objects.n)
			h.run("catena status --wait 2m")
			h.lose("disk2")
			h.start()
			objects.check(h.srv)
		})
	}
}

func TestCopiesInAClusterThatChoseACode(t *testing.T) {
	longtest.Skip(t)
	h, objects := newPageHost(t, 4), newStandardObjects(t)
	objects.add(h.srv, 1)
	h.run("catena coding bucket bucket --default replicated")
	objects.add(h.srv, 1)
	awaitCoded(t, h.srv, 1)
	h.run("catena coding convert bucket --to coded")
	awaitCoded(t, h.srv, 2)
	h.run("catena coding bucket bucket --default cluster")
	require.Contains(t, h.run("catena coding convert bucket --to replicated"), "Copies take more space")
	awaitCoded(t, h.srv, 0)
	require.NotContains(t, h.run("catena coding convert bucket --to STANDARD"), "Copies take more space")
	awaitCoded(t, h.srv, 2)
	objects.check(h.srv)
}

func TestSettingsOfTheFirstCode(t *testing.T) {
	longtest.Skip(t)
	bin, err := binary()
	require.NoError(t, err)
	log := &tail{}
	opts := harness.Options{Binary: bin, Log: log, Args: []string{"--tablets=2", "--data-chains=3"}}
	codingWith := func(env ...string) *adminapi.Coding {
		opts.Env = env
		srv, err := harness.Start(t.Context(), opts)
		require.NoError(t, err, "%s", log)
		defer srv.Kill()
		return status(t, srv).Coding
	}

	opts.Dirs = harness.Dirs(t.TempDir(), 4)
	require.Nil(t, codingWith("CATENA_CODED=off"))
	require.Nil(t, codingWith(), "a cluster that exists does not choose")
	require.Nil(t, codingWith("MINIO_STORAGE_CLASS_STANDARD=EC:2"))
	require.Contains(t, log.String(), "EC:2 has no effect")

	opts.Dirs, opts.Env = harness.Dirs(t.TempDir(), 6), []string{"MINIO_STORAGE_CLASS_STANDARD=three"}
	_, err = harness.Start(t.Context(), opts)
	require.ErrorIs(t, err, harness.ErrEnded)
	require.Contains(t, log.String(), "like EC:2")
	require.Equal(t, chain.Code{K: 3, M: 3}, codingWith("MINIO_STORAGE_CLASS_STANDARD=EC:3").Code)
}

func TestPeersChooseACode(t *testing.T) {
	needGate(t)
	root, objects := t.TempDir(), newStandardObjects(t)
	var all []*clusterNode
	for _, host := range []string{"h1", "h2", "h3"} {
		n := newNode(t, root, "server", host)
		n.opts.Dirs = harness.Dirs(filepath.Join(root, host), 2)
		all = append(all, n)
	}
	slices.SortFunc(all, func(x, y *clusterNode) int { return strings.Compare(x.listen, y.listen) })
	for _, n := range all {
		n.launchWithPeers(joinSecret, all...)
	}

	// The founder restarts while it waits. If the cluster has chosen before the test sees the wait, the rest must hold too.
	founder := all[0]
	require.NoError(t, founder.Poll(t.Context(), "the cluster exists", 2*time.Minute, func(ctx context.Context) error {
		_, err := adminapi.OpStatus.Call(ctx, founder.AdminClient(), nil)
		return err
	}))
	founder.Kill()
	founder.launchWithPeers(joinSecret, all...)
	awaitReady(all...)
	objects.add(all[1].Server, 2)
	st := founder.await(func(st adminapi.Status) bool { return st.Coding != nil })
	require.Equal(t, chain.DefaultCode, st.Coding.Code)
	require.Equal(t, 3, st.Factor)
	awaitCoded(t, founder.Server, objects.n)
	for _, command := range [][]string{{"plan", "wait"}, {"status", "--wait", "2m"}} {
		out, err := operate(t, founder.Server, command...)
		require.NoError(t, err, out)
	}
	logs := founder.log.String() + all[1].log.String() + all[2].log.String()
	require.Contains(t, logs, "or of one host.")
	require.NotContains(t, logs, "After the loss of a host")

	founder.Kill()
	all[1].await(func(st adminapi.Status) bool { return st.Leader != "" && st.Coding != nil && st.Coding.Degraded > 0 })
	objects.add(all[2].Server, 1)
	objects.check(all[1].Server)
}

package e2e

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"catena/chain/longtest"
	"catena/cmd/internal/manage/adminapi"
	"catena/master/state"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/stretchr/testify/require"
)

// succeeds runs a command against the node, and checks its output.
func (n *clusterNode) succeeds(want string, args ...string) {
	n.t.Helper()
	out, err := operate(n.t, n.Server, args...)
	require.NoError(n.t, err, out)
	require.Contains(n.t, out, want)
}

func (n *clusterNode) declines(want string, args ...string) {
	n.t.Helper()
	out, err := operate(n.t, n.Server, args...)
	require.Error(n.t, err, out)
	require.Contains(n.t, out, want)
}

// endsWith waits until the node has stopped with the given message.
func (n *clusterNode) endsWith(want string) {
	n.t.Helper()
	select {
	case <-n.Done():
	case <-time.After(2 * time.Minute):
		n.t.Fatalf("%s still runs, want %q", n.host, want)
	}
	require.Contains(n.t, n.log.String(), want)
}

// stolenCopy stops the node, and returns another one with a copy of its directory.
func (n *clusterNode) stolenCopy() *clusterNode {
	n.t.Helper()
	require.NoError(n.t, n.Stop(time.Minute))
	clone := newNode(n.t, n.t.TempDir(), n.opts.Command, n.host)
	require.NoError(n.t, os.MkdirAll(filepath.Dir(clone.opts.Dirs[0]), 0o700))
	out, err := exec.CommandContext(n.t.Context(), "cp", "-Rp", n.Dirs[0], clone.opts.Dirs[0]).CombinedOutput()
	require.NoError(n.t, err, "%s", out)
	return clone
}

func isTrustSettled(st adminapi.Status) bool {
	return isHealthy(st) && st.Trust != nil && len(st.Trust.Pending)+len(st.Trust.Blocked) == 0
}

// startTrustCluster returns three healthy hosts with some objects, and the --join of the last two.
func startTrustCluster(t *testing.T) (a, b, c *clusterNode, join string, objects *goneObjects) {
	root := t.TempDir()
	a, objects = newNode(t, root, "server", "a").start(), &goneObjects{t: t}
	join = a.invite()
	b, c = newNode(t, root, "server", "b").start("--join", join), newNode(t, root, "server", "c").start("--join", join)
	a.await(isTrustSettled)
	objects.writeSome(a)
	return a, b, c, join, objects
}

// withoutFailedRequests runs f while clients write and read through the nodes. They never retry.
func withoutFailedRequests(t *testing.T, nodes []*clusterNode, f func()) {
	t.Helper()
	running, stop := context.WithCancel(t.Context())
	defer stop()
	sizes := []int{1000, 200_000, 9 << 20}
	results := make(chan error, len(nodes)*len(sizes))
	for _, n := range nodes {
		c, err := minio.New(n.S3, &minio.Options{Creds: credentials.NewStaticV4(n.AccessKey, n.SecretKey, ""), Region: "us-east-1", MaxRetries: 1})
		require.NoError(t, err)
		for _, size := range sizes {
			go func() {
				var err error
				for body := make([]byte, size); err == nil && running.Err() == nil; time.Sleep(time.Duration(size) * 20) {
					err = putAndCompare(t.Context(), c, fmt.Sprint("load-", n.host, size), body)
				}
				results <- err
			}()
		}
	}
	f()
	stop()
	for range cap(results) {
		require.NoError(t, <-results)
	}
}

func putAndCompare(ctx context.Context, c *minio.Client, key string, body []byte) error {
	_, _ = rand.Read(body[:1000]) // never fails
	if _, err := c.PutObject(ctx, "bucket", key, bytes.NewReader(body), int64(len(body)), minio.PutObjectOptions{}); err != nil {
		return fmt.Errorf("put %s: %w", key, err)
	}
	r, _, _, err := minio.Core{Client: c}.GetObject(ctx, "bucket", key, minio.GetObjectOptions{})
	if err != nil {
		return fmt.Errorf("get %s: %w", key, err)
	}
	defer r.Close()
	if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, body) {
		return fmt.Errorf("get %s: other content, of %d bytes: %v", key, len(got), err)
	}
	return nil
}

func TestSecretsAreReplacedUnderLoad(t *testing.T) {
	longtest.Skip(t)
	a, b, c, join, objects := startTrustCluster(t)
	clone, gateway := c.stolenCopy(), newNode(t, t.TempDir(), "s3api", "g")
	c.start("--join", join)
	a.await(isTrustSettled)
	withoutFailedRequests(t, []*clusterNode{a, b, c}, func() {
		b.succeeds("stays valid", "secrets", "replace", "tokens")
		gateway.refuses("was revoked", "--join", join)
		for _, host := range []string{"a", "b", "c"} {
			b.succeeds("the old ones are refused", "secrets", "replace", "certificate", host)
		}
		clone.launch("--join", a.invite()).endsWith("its certificate was replaced")
		c.succeeds("NEW BACKUP", "secrets", "replace", "ca")
		a.succeeds("stays valid", "secrets", "replace", "gossip-key")
	})
	a.succeeds("CA: replaced 1 time", "secrets")
	a.declines("no join secret", "secrets", "replace", "join-secret")
	objects.readThrough(gateway.start("--join", b.invite()))
	c.Kill()
	objects.readThrough(c.start("--join", join))
	a.await(isTrustSettled)
}

func TestSecretsOfAStolenLeader(t *testing.T) {
	longtest.Skip(t)
	a, b, c, _, objects := startTrustCluster(t)
	st, all := a.await(isHealthy), []*clusterNode{a, b, c}
	leader := st.Stores[slices.IndexFunc(st.Stores, func(s adminapi.Store) bool { return s.ID == st.Leader })].Host
	i := slices.IndexFunc(all, func(n *clusterNode) bool { return n.host == leader })
	stolen, a, b := all[i], all[(i+1)%3], all[(i+2)%3]
	stolen.declines("ask another one", "node", "lock", stolen.host)
	withoutFailedRequests(t, []*clusterNode{a, b}, func() {
		a.succeeds("NEW BACKUP", "node", "lock", stolen.host)
		stolen.endsWith("it is locked out")
	})
	t.Log(a.statusText())
	a.succeeds("is locked out", "status", "--verbose")
	a.declines("the masters would stop", "node", "lock", b.host)
	a.succeeds("no longer locked out", "node", "unlock", stolen.host)
	objects.readThrough(stolen.start())
	a.await(isTrustSettled)
}

func TestSecretsOfARemovedHost(t *testing.T) {
	longtest.Skip(t)
	a, b, c, join, objects := startTrustCluster(t)
	clone := c.stolenCopy()
	d := newNode(t, t.TempDir(), "server", "d").start("--join", join)
	a.await(func(st adminapi.Status) bool { return len(st.Stores) == 4 })
	a.succeeds("is removed", "node", "remove", "c", "--wait")
	require.EqualValues(t, 1, a.await(isTrustSettled).Trust.GossipKeys)
	for _, n := range []*clusterNode{a, b, d} { // a restart ends the time for its last requests
		require.NoError(t, n.Stop(time.Minute))
		n.start().await(isHealthy)
	}
	clone.launch("--join", join).endsWith("data deleted")
	require.Contains(t, clone.log.String(), "bad certificate")
	require.NoFileExists(t, filepath.Join(clone.Dirs[0], "credentials"))
	objects.readThrough(d)
}

func TestSecretsSurviveKillsAndAbsence(t *testing.T) {
	longtest.Skip(t)
	a, b, c, join, objects := startTrustCluster(t)
	for _, delay := range []time.Duration{0, 400 * time.Millisecond, 800 * time.Millisecond} {
		st := a.await(isTrustSettled)
		_, err := adminapi.OpTrust.Call(t.Context(), a.AdminClient(), adminapi.TrustRequest{Action: state.ReplaceNodeKey, Node: st.Node})
		require.NoError(t, err)
		_, err = adminapi.OpTrust.Call(t.Context(), a.AdminClient(), adminapi.TrustRequest{Action: state.RevokeCA})
		require.NoError(t, err)
		time.Sleep(delay)
		a.Kill()
		b.Kill()
		c.Kill()
		awaitReady(a.launch(), b.launch("--join", join), c.launch("--join", join))
	}
	require.EqualValues(t, 3, a.await(isTrustSettled).Trust.CAs)

	require.NoError(t, c.Stop(time.Minute))
	a.succeeds("is absent, and accepts the old secrets", "secrets", "replace", "ca")
	a.succeeds("secrets is not finished", "status", "--verbose")
	a.declines("is absent", "secrets", "replace", "certificate", "c")
	c.start().await(isTrustSettled)

	// The host now misses every key by which it knows the others.
	require.NoError(t, c.Stop(time.Minute))
	for _, args := range [][]string{{"ca"}, {"certificate", "a"}, {"certificate", "b"}} {
		a.succeeds("NOT FINISHED", append([]string{"secrets", "replace"}, args...)...)
	}
	c.start("--join", a.invite()).await(isTrustSettled)
	require.Contains(t, c.log.String(), "rejoined under the new CA")
	objects.readThrough(c)
}

func TestSecretsOfPeers(t *testing.T) {
	longtest.Skip(t)
	root := t.TempDir()
	a, b, g := newNode(t, root, "server", "a"), newNode(t, root, "server", "b"), newNode(t, root, "s3api", "g")
	write := func(n *clusterNode, secret string) string {
		file := filepath.Join(root, n.host+".secret")
		require.NoError(t, os.WriteFile(file, []byte(secret+"\n"), 0o600))
		return file
	}
	for _, n := range []*clusterNode{a, b} {
		n.launch("--peers", a.listen+","+b.listen, "--join-secret-file", write(n, joinSecret))
	}
	awaitReady(a, b)
	replace := []string{"secrets", "replace", "join-secret"}
	a.declines("write a new one", replace...)
	write(a, "short")
	a.declines("at least 32", replace...)
	write(a, joinSecret+"2")
	a.succeeds("has a revoked join secret", replace...)
	g.launchWithPeers(joinSecret, a, b).waitsBecause("was revoked")
	g.Kill()
	write(b, joinSecret+"2")
	a.await(func(st adminapi.Status) bool { return len(st.Trust.Blocked) == 0 })
	awaitReady(g.launchWithPeers(joinSecret+"2", a, b))
}

func TestSecretsSurviveARestore(t *testing.T) {
	longtest.Skip(t)
	root, objects := t.TempDir(), &goneObjects{t: t}
	older, newer, passphrase := filepath.Join(root, "older"), filepath.Join(root, "newer"), filepath.Join(root, "passphrase")
	require.NoError(t, os.WriteFile(passphrase, []byte("correct horse battery\n"), 0o600))
	passphrase = "--passphrase-file=" + passphrase
	m := newNode(t, root, "master", "m").start()
	join := m.invite()
	for _, host := range []string{"a", "b", "c"} {
		newNode(t, root, "objectd", host).start("--join", join)
	}
	g := newNode(t, root, "s3api", "g").start("--join", join)
	objects.writeSome(g)
	m.succeeds("", "backup", older, passphrase)
	m.succeeds("NEW BACKUP", "secrets", "replace", "ca")
	m.succeeds("", "backup", newer, passphrase)
	revoked := m.invite()
	m.succeeds("stays valid", "secrets", "replace", "tokens")
	m.succeeds("stays valid", "secrets", "replace", "certificate", "a")
	restore := func(n *clusterNode, file string) {
		require.Eventually(t, func() bool { _, err := n.restore(file, passphrase); return err == nil }, time.Minute, time.Second)
		n.start().await(func(st adminapi.Status) bool { return st.Restore == nil && st.Chains > 0 && st.Below == 0 })
		objects.writeSome(g)
	}

	// A host of the cluster needs no CA from the backup.
	m.Kill()
	require.NoError(t, os.RemoveAll(filepath.Join(m.Dirs[0], "raft")))
	g.await(func(st adminapi.Status) bool {
		return !slices.ContainsFunc(st.Nodes, func(n adminapi.Node) bool { return n.HasLeader })
	})
	restore(m, older)
	newNode(t, root, "s3api", "late").refuses("was revoked", "--join", revoked)

	m.Kill()
	fresh := newNode(t, root, "master", "fresh")
	restore(fresh, newer)
	fresh.succeeds("NEW BACKUP", "node", "lock", "m")
	objects.readThrough(g)
}

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"catena/chain/longtest"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/process/harness"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"
)

// clusterNode is a daemon with one directory. Nodes with the same host name share a state directory.
type clusterNode struct {
	*harness.Server
	t      *testing.T
	opts   harness.Options
	host   string
	listen string
	log    *tail
}

// newNode prepares a node below root. It is killed at the end of the test.
func newNode(t *testing.T, root, command, host string) *clusterNode {
	t.Helper()
	bin, err := binary()
	require.NoError(t, err)
	n := &clusterNode{t: t, host: host, log: &tail{}}
	n.opts = harness.Options{Binary: bin, Command: command, StateDir: filepath.Join(root, host, "state"), Log: n.log}
	if command != "s3api" {
		n.opts.Dirs = []string{filepath.Join(root, host, command)}
	}
	n.changePort()
	t.Cleanup(func() {
		if n.Server != nil {
			n.Kill()
		}
		if t.Failed() {
			t.Logf("log of %s on %s:\n%s", command, host, last(n.log.String()))
		}
	})
	return n
}

func (n *clusterNode) changePort() {
	var err error
	n.listen, err = harness.FreeAddr()
	require.NoError(n.t, err)
}

func (n *clusterNode) launch(args ...string) *clusterNode {
	n.t.Helper()
	opts := n.opts
	opts.Args = append([]string{"--host", n.host, "--listen", n.listen, "--tablets", "2", "--data-chains", "3"}, args...)
	var err error
	n.Server, err = harness.Launch(opts)
	require.NoError(n.t, err)
	return n
}

func (n *clusterNode) start(args ...string) *clusterNode {
	n.t.Helper()
	require.NoError(n.t, n.launch(args...).WaitReady(n.t.Context()))
	return n
}

// refuses checks that the node ends with the given message.
func (n *clusterNode) refuses(want string, args ...string) {
	n.t.Helper()
	n.log = &tail{}
	n.opts.Log = n.log
	require.ErrorIs(n.t, n.launch(args...).WaitReady(n.t.Context()), harness.ErrEnded, "want %q", want)
	require.Contains(n.t, n.log.String(), want)
}

// invite returns the value of --join for a new token.
func (n *clusterNode) invite(args ...string) string {
	n.t.Helper()
	out, err := operate(n.t, n.Server, append([]string{"token", "create"}, args...)...)
	require.NoError(n.t, err, out)
	return strings.TrimSpace(out) + "@" + n.listen
}

// awaitCAKey waits until the node has stored the CA key. A voter fetches it just after its promotion.
func (n *clusterNode) awaitCAKey() {
	n.t.Helper()
	require.Eventually(n.t, func() bool { return strings.Contains(n.log.String(), "CA key received") }, time.Minute, 20*time.Millisecond)
}

// await waits until the node's status meets a condition.
func (n *clusterNode) await(met func(adminapi.Status) bool) adminapi.Status {
	n.t.Helper()
	for end := time.Now().Add(time.Minute); ; time.Sleep(100 * time.Millisecond) {
		if st := status(n.t, n.Server); met(st) {
			return st
		}
		if time.Now().After(end) {
			n.t.Fatalf("status of %s:\n%s", n.host, n.statusText())
		}
	}
}

func (n *clusterNode) statusText() string {
	n.t.Helper()
	out, err := operate(n.t, n.Server, "status", "--verbose")
	require.NoError(n.t, err, out)
	return out
}

// isHealthy reports whether the cluster has three copies of everything, three voters, and no absent node.
func isHealthy(st adminapi.Status) bool {
	return st.Factor == 3 && st.Chains > 0 && st.Below == 0 && st.VotersReady == 3 &&
		!slices.ContainsFunc(st.Nodes, func(n adminapi.Node) bool { return !n.Alive || n.Error != "" })
}

// writeSome writes a small and a large object through a node.
func (o *goneObjects) writeSome(n *clusterNode) {
	o.t.Helper()
	o.c = clientOf(o.t, n.Server)
	if o.n == 0 {
		require.NoError(o.t, o.c.MakeBucket(o.t.Context(), "bucket", minio.MakeBucketOptions{}))
	}
	require.NoError(o.t, o.put())
	require.NoError(o.t, o.put())
}

func (o *goneObjects) readThrough(n *clusterNode) {
	o.t.Helper()
	o.c = clientOf(o.t, n.Server)
	o.readAll()
}

func TestClusterOfThreeHosts(t *testing.T) {
	needGate(t)
	root, objects := t.TempDir(), &goneObjects{t: t}
	a := newNode(t, root, "server", "a").start()
	objects.writeSome(a)
	join := a.invite()
	b := newNode(t, root, "server", "b").start("--join", join)
	c := newNode(t, root, "server", "c").start("--join", strings.Replace(join, a.listen, b.listen, 1))
	objects.readThrough(c)
	st := b.await(isHealthy) // the factor rises by itself
	t.Log(b.statusText())
	for i, n := range []*clusterNode{a, b, c} {
		s := st.Stores[slices.IndexFunc(st.Stores, func(s adminapi.Store) bool { return s.Host == n.host })]
		require.Equal(t, n.Dirs[0], s.Path, i)
		require.NotNil(t, s.Space, i)
		require.NotContains(t, n.log.String(), strings.Split(join, "@")[0])
	}
	if st.Stores[0].Space.Machine != "" {
		require.Equal(t, 1, st.Space.Devices, "the hosts run on one machine")
	}
	expiry, err := c.Metric(t.Context(), "catena_node_certificate_expiry_timestamp_seconds")
	require.NoError(t, err)
	require.Greater(t, expiry, float64(time.Now().Unix()))
	out, err := operate(t, c.Server, "upgrade")
	require.NoError(t, err, out)
	require.Contains(t, out, "already")

	a.Kill()
	objects.writeSome(b)
	objects.readThrough(c)
	c.await(func(st adminapi.Status) bool { return st.Leader != "" && st.Stores[0].State == "absent" })
	out = c.statusText()
	t.Log(out)
	require.Contains(t, out, "Host a is down")

	a.changePort()
	a.start()
	objects.readThrough(a)
	st = c.await(isHealthy)
	require.True(t, slices.ContainsFunc(st.Nodes, func(n adminapi.Node) bool { return n.Address == a.listen }))

	// The only disk of a host fails and returns. The node cannot record that, but the masters remember it.
	require.NoError(t, os.Rename(c.Dirs[0], c.Dirs[0]+".away"))
	b.await(func(st adminapi.Status) bool {
		return slices.ContainsFunc(st.Stores, func(s adminapi.Store) bool { return s.State == "failed" && strings.Contains(s.Next, "on host c") })
	})
	c.Kill()
	require.NoError(t, os.Rename(c.Dirs[0]+".away", c.Dirs[0]))
	c.start()
	b.await(isHealthy)

	// The only disk of a host is replaced.
	require.NoError(t, c.Stop(30*time.Second))
	require.NoError(t, os.RemoveAll(c.Dirs[0]))
	c.refuses("which has other nodes")
	c.start("--join", b.invite())
	objects.readThrough(c)
}

func TestClusterOfSeparateRoles(t *testing.T) {
	root, objects := t.TempDir(), &goneObjects{t: t}
	m := newNode(t, root, "master", "h0").start()
	join := m.invite("--roles", "objectd")
	var stores []*clusterNode
	for i := range 3 {
		stores = append(stores, newNode(t, root, "objectd", fmt.Sprint("h", i)).start("--join", join))
	}
	g := newNode(t, root, "s3api", "g")
	g.refuses("does not allow these roles", "--join", join)
	g.start("--join", m.invite("--roles", "s3api"))
	objects.writeSome(g)
	st := g.await(func(st adminapi.Status) bool { return st.Below == 0 })
	t.Log(g.statusText())
	require.Len(t, st.Nodes, 5)
	require.Len(t, st.Stores, 3)
	require.NoFileExists(t, filepath.Join(stores[0].Dirs[0], "keys"))
	out, err := operate(t, stores[0].Server, "status")
	require.Error(t, err)
	require.Contains(t, out, "ask a master or a gateway")

	// A gateway starts from its stored map while no master runs.
	require.NoError(t, m.Stop(30*time.Second))
	require.NoError(t, g.Stop(30*time.Second))
	g.start()
	objects.writeSome(g)
	objects.readThrough(g)
	out = g.statusText()
	t.Log(out)
	require.Contains(t, out, "NO LEADER")
	require.Contains(t, out, "h2:"+stores[2].Dirs[0])
}

func TestClusterRefusals(t *testing.T) {
	root := t.TempDir()
	a, other := newNode(t, root, "server", "a").start(), newNode(t, root, "server", "other").start()
	short, join, foreign := a.invite("--ttl", "1s"), a.invite(), other.invite()
	expired := time.Now().Add(2 * time.Second)
	require.NoError(t, other.Stop(30*time.Second))
	other.refuses("belong to another cluster", "--join", join)

	newNode(t, root, "objectd", "o").refuses("no credentials")
	newNode(t, root, "s3api", "g").refuses("no credentials", "--join", a.listen)
	b := newNode(t, root, "server", "b")
	b.refuses("no credentials", "--join", a.listen)
	b.refuses("mistyped", "--join", "x"+join)
	b.refuses("not from this cluster", "--join", strings.Replace(foreign, other.listen, a.listen, 1))
	b.opts.AccessKey, b.opts.SecretKey = "other-key", "other-secret"
	b.refuses("differ from the cluster's", "--join", join)
	b.opts.AccessKey = ""
	time.Sleep(time.Until(expired))
	b.refuses("has expired", "--join", short)
	require.NoDirExists(t, b.Dirs[0])

	require.NoError(t, b.start("--join", join).Stop(30*time.Second))
	b.refuses("not from this cluster", "--join", foreign)
	b.refuses("remove --insecure-dev", "--insecure-dev")
	require.NoError(t, b.start("--join", short).Stop(30*time.Second), "a node that has joined needs no valid token")
	require.NoError(t, a.Stop(30*time.Second))
	for _, n := range []*clusterNode{a, b} {
		_, err := harness.Start(t.Context(), n.opts)
		require.ErrorIs(t, err, harness.ErrEnded)
		require.Contains(t, n.log.String(), "cannot run alone")
	}
}

func TestInsecureCluster(t *testing.T) {
	longtest.Skip(t)
	root, objects := t.TempDir(), &goneObjects{t: t}
	a := newNode(t, root, "server", "a").start("--insecure-dev")
	g := newNode(t, root, "s3api", "a").start("--insecure-dev", "--join", a.listen)
	objects.writeSome(g)
	objects.readThrough(a)
	require.NoError(t, a.Stop(30*time.Second))
	a.refuses("no directory has a credentials file")
}

package e2e

import (
	"context"
	"encoding/json"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/process/harness"
	"catena/cmd/internal/secrets/keys"
)

// usePair makes the test's clients sign with a pair. The node's settings keep the old one.
func usePair(p printedPair, nodes ...*clusterNode) {
	for _, n := range nodes {
		n.AccessKey, n.SecretKey = p.access, p.secret
	}
}

func (n *clusterNode) replaceRootKeys(flags string) printedPair {
	n.t.Helper()
	out := n.console().run("secrets replace admin-credentials " + flags)
	require.Contains(n.t, out, "Make a new backup")
	m := regexp.MustCompile(`AWS_ACCESS_KEY_ID=(\S+)\nexport AWS_SECRET_ACCESS_KEY=(\S+)`).FindStringSubmatch(out)
	return printedPair{m[1], m[2]}
}

func (n *clusterNode) storedKeys() keys.Keys {
	n.t.Helper()
	k, err := keys.ReadNewest(n.Dirs)
	require.NoError(n.t, err)
	return k
}

// awaitKeys waits until all nodes have the keys in force, and no record needs earlier ones.
func (n *clusterNode) awaitKeys() {
	n.t.Helper()
	require.NoError(n.t, n.Poll(n.t.Context(), "the same keys on all nodes", time.Minute, func(ctx context.Context) error {
		state, err := adminapi.OpKeys.Call(ctx, n.AdminClient(), nil)
		for _, node := range state.Nodes {
			if !state.Resealed || node.Generation != state.Generation || node.Error != "" {
				text, _ := json.Marshal(state)
				return &adminapi.Refusal{Reason: string(text)}
			}
		}
		return err
	}))
}

func secretFile(t *testing.T, text string) string {
	file := filepath.Join(t.TempDir(), "secret")
	require.NoError(t, os.WriteFile(file, []byte(text+"\n"), 0o600))
	return file
}

func TestKeysAreReplacedInASingleProcess(t *testing.T) {
	n := newNode(t, t.TempDir(), "server", "a")
	n.startAlone("--buckets", "bucket")
	c, old := n.console(), printedPair{n.AccessKey, n.SecretKey}
	user := c.pair("user add ann --policy readwrite --bucket bucket")
	require.Empty(t, c.write(user, "bucket"))
	session, before := c.useSession(user), n.storedKeys()
	backup := filepath.Join(t.TempDir(), "backup")
	c.run("backup " + backup)

	c.fails(2, "secrets replace root-keys --new-secret-key-file "+secretFile(t, "short"), "5 characters")
	c.fails(1, "secrets replace admin-credentials --new-access-key-file "+secretFile(t, user.access), "already has the access key")
	chosen := "--new-access-key-file " + secretFile(t, "chosen") + " --new-secret-key-file " + secretFile(t, "chosen-secret")
	root := n.replaceRootKeys(chosen)
	require.Equal(t, root, n.replaceRootKeys(chosen), "the same command line works again")
	require.Equal(t, "InvalidAccessKeyId", c.write(old, "bucket"))
	c.fails(1, "status", "does not accept the keys")
	usePair(root, n)
	c.fails(1, "secrets replace admin-credentials --new-access-key-file "+secretFile(t, old.access)+" --new-secret-key-file "+secretFile(t, old.secret), "replaced earlier")

	require.Contains(t, c.run("secrets replace cluster-secret"), "Make a new backup")
	s3, err := minio.New(n.S3, &minio.Options{Creds: credentials.New(&credentials.Static{Value: session}), Region: "us-east-1"})
	require.NoError(t, err)
	require.Equal(t, "InvalidToken", codeOrText(s3.RemoveBucket(t.Context(), "bucket")))
	after := n.storedKeys()
	require.NotEqual(t, before.ClusterSecret, after.ClusterSecret)

	n.Kill()
	require.NoError(t, os.RemoveAll(filepath.Join(n.Dirs[0], "raft")))
	out, err := n.restore(backup, "--passphrase-file", secretFile(t, old.secret))
	require.NoError(t, err, out)
	c = n.startAlone().console()
	usePair(root, n)
	require.Equal(t, after, n.storedKeys(), "neither the older backup nor the settings bring old keys back")
	require.Equal(t, "InvalidAccessKeyId", c.write(old, "bucket"))
	require.Empty(t, c.read(user, "bucket"))
	buckets, err := c.client(root).ListBuckets(t.Context())
	require.NoError(t, err)
	require.Len(t, buckets, 1, "the first account has kept its id")
	require.Contains(t, c.run("secrets"), "its settings have replaced admin credentials")
	require.True(t, n.log.Matches("ignoring the admin credentials in the settings"))
	requireNone(t, "log", []byte(n.log.String()), root.secret, string(after.ClusterSecret[:]))
}

// startAlone starts the node without a network.
func (n *clusterNode) startAlone(args ...string) *clusterNode {
	n.t.Helper()
	opts := n.opts
	opts.Args = append([]string{"--tablets", "2", "--data-chains", "3"}, args...)
	var err error
	n.Server, err = harness.Start(n.t.Context(), opts)
	require.NoError(n.t, err)
	return n
}

// serversAndGateway starts three servers and a gateway with the given variables.
func serversAndGateway(t *testing.T, root string, env ...string) (nodes []*clusterNode) {
	var join []string
	for i, command := range []string{"server", "server", "server", "s3api"} {
		n := newNode(t, root, command, "abcg"[i:i+1])
		n.opts.Env = env
		nodes = append(nodes, n.start(join...))
		join = []string{"--join", nodes[0].invite()}
	}
	nodes[0].await(isHealthy)
	return nodes
}

func TestKeysAreReplacedWhileHostsAreDown(t *testing.T) {
	longtest.Skip(t)
	nodes, objects := serversAndGateway(t, t.TempDir()), &goneObjects{t: t}
	a, b, c, g := nodes[0], nodes[1], nodes[2], nodes[3]
	objects.writeSome(a)
	old, user := printedPair{a.AccessKey, a.SecretKey}, a.console().pair("user add ann --policy readwrite --bucket bucket")
	require.NoError(t, c.Stop(time.Minute))
	g.console().run("secrets replace cluster-secret")
	g.Kill()
	root := a.replaceRootKeys("")
	usePair(root, a, b)
	require.Contains(t, b.console().run("secrets replace cluster-secret"), "host c: no response")

	c.opts.AccessKey, c.opts.SecretKey = root.access, root.secret // only this host's settings were updated
	usePair(root, c.start(), g.start())
	a.awaitKeys()
	for _, n := range nodes {
		require.Equal(t, "InvalidAccessKeyId", n.console().write(old, "bucket"), n.host)
		require.Empty(t, n.console().write(user, "bucket"), n.host)
		objects.readThrough(n)
	}
	joiner := newNode(t, t.TempDir(), "s3api", "h").start("--join", b.invite())
	require.Empty(t, joiner.console().write(root, "bucket"))
}

func TestKeysAreReplacedDespiteKills(t *testing.T) {
	longtest.Skip(t)
	nodes := serversAndGateway(t, t.TempDir())
	a := nodes[0]
	new(goneObjects{t: t}).writeSome(a)
	user := a.console().pair("user add ann --policy readwrite --bucket bucket")
	began := time.Now()
	_, err := adminapi.OpReplaceKeys.Call(t.Context(), a.AdminClient(), adminapi.ReplaceKeysRequest{ClusterSecret: true})
	require.NoError(t, err)
	usual := time.Since(began)
	for round := range 6 {
		victims, client, done := nodes[:1+round%2*3], a.AdminClient(), make(chan error)
		go func() {
			_, err := adminapi.OpReplaceKeys.Call(t.Context(), client, adminapi.ReplaceKeysRequest{ClusterSecret: true})
			done <- err
		}()
		time.Sleep(rand.N(usual * 3 / 2))
		for _, n := range victims {
			n.Kill()
		}
		t.Logf("round %d: %v", round, <-done)
		for _, n := range victims {
			n.launch()
		}
		for _, n := range nodes {
			require.NoError(t, n.WaitReady(t.Context()))
		}
		a.await(isHealthy)
		a.awaitKeys()
		for _, n := range nodes {
			require.Empty(t, n.console().write(user, "bucket"), n.host)
		}
	}
	a.console().run("secrets replace cluster-secret")
}

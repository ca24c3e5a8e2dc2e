package e2e

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/encrypt"
	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/secrets/rootkey"
)

var outsideKey = strings.Repeat("5e", 32)

// markedObjects has the content of objects by their names. Each repeats a random marker.
type markedObjects map[string]string

func (m markedObjects) put(n *clusterNode, repeats int, sse encrypt.ServerSide) (marker string) {
	name, marker := rand.Text(), rand.Text()
	m[name] = strings.Repeat(marker, repeats)
	_, err := clientOf(n.t, n.Server).PutObject(n.t.Context(), "bucket", name, strings.NewReader(m[name]), int64(len(m[name])), minio.PutObjectOptions{ServerSideEncryption: sse})
	require.NoError(n.t, err)
	return marker
}

func (m markedObjects) readThrough(n *clusterNode) {
	for name, want := range m {
		o, err := clientOf(n.t, n.Server).GetObject(n.t.Context(), "bucket", name, minio.GetObjectOptions{})
		require.NoError(n.t, err)
		got, err := io.ReadAll(o)
		require.NoError(n.t, err)
		require.Equal(n.t, want, string(got))
	}
}

func hasMarker(t *testing.T, root, marker string) bool {
	for _, content := range readFilesBelow(t, root) {
		if bytes.Contains(content, []byte(marker)) {
			return true
		}
	}
	return false
}

// awaitLocked waits until S3 and admin requests get the cause.
func (n *clusterNode) awaitLocked(cause string) {
	n.t.Helper()
	require.NoError(n.t, n.Poll(n.t.Context(), "a refusal", time.Minute, func(context.Context) error {
		res, err := http.Get(n.Endpoint() + "/bucket/key")
		if err != nil {
			return err
		}
		defer res.Body.Close()
		body, err := io.ReadAll(res.Body)
		require.Equal(n.t, http.StatusServiceUnavailable, res.StatusCode)
		require.Contains(n.t, string(body), cause)
		return err
	}))
	n.console().fails(1, "status", cause)
	require.NoError(n.t, n.WaitMetric(n.t.Context(), "catena_node_keys_failing", 1))
}

func TestSealedDirectoriesRevealNothingAndStillRepair(t *testing.T) {
	longtest.Skip(t)
	root, keyFile, objects := t.TempDir(), secretFile(t, outsideKey), markedObjects{}
	nodes := serversAndGateway(t, root, "CATENA_KMS_KEY_FILE="+keyFile, "CATENA_BUCKETS=bucket", "CATENA_SCRUB_INTERVAL=1m")
	a, c, g := nodes[0], nodes[2], nodes[3]
	user := g.console().pair("user add ann --policy readwrite --bucket bucket")
	secrets := []string{outsideKey, a.SecretKey, user.secret, objects.put(g, 2, encrypt.NewSSE()), objects.put(a, 5000, encrypt.NewSSE())}
	require.NoError(t, c.Stop(time.Minute))
	g.console().run("secrets replace cluster-secret")
	missed := objects.put(a, 5000, nil)
	for _, n := range nodes {
		n.Kill()
	}
	require.False(t, hasMarker(t, c.Dirs[0], missed))

	require.NoError(t, os.Rename(keyFile, keyFile+".away"))
	began := time.Now()
	for _, n := range nodes {
		n.launch()
	}
	for _, n := range nodes {
		n.awaitLocked("cannot read the key file")
	}
	require.NoError(t, c.Poll(t.Context(), "a scrub", 5*time.Minute, func(ctx context.Context) error {
		at, err := c.Metric(ctx, "catena_store_scrub_verified_timestamp_seconds")
		if int64(at) <= began.Unix() {
			return errors.New("no pass since the start")
		}
		return err
	}))
	for _, n := range nodes[:3] {
		require.NoError(t, n.WaitMetric(t.Context(), "catena_master_chains_below_factor", 0))
		require.NoError(t, n.WaitMetric(t.Context(), "catena_store_scrub_problems", 0))
	}
	c.Kill()
	require.True(t, hasMarker(t, c.Dirs[0], missed), "the repair has copied an unencrypted object, and the search finds it")
	c.launch()

	require.NoError(t, os.Rename(keyFile+".away", keyFile))
	for _, n := range nodes {
		require.NoError(t, n.WaitReady(t.Context()))
		objects.readThrough(n)
		require.Empty(t, n.console().write(user, "bucket"))
	}
	a.awaitKeys()
	for _, n := range nodes {
		require.NoError(t, n.WaitMetric(t.Context(), "catena_s3_identities_damaged", 0))
	}
	for _, n := range nodes {
		n.Kill()
		require.False(t, n.log.Matches("damaged"), n.host)
		// The node that has missed the replacement may read the access keys before it has fetched the new secret.
		require.False(t, n.log.Matches("cannot decrypt") && (n != c || !n.log.Matches("lacks generation")), n.host)
	}
	outside, err := rootkey.Load(rootkey.Settings{Key: outsideKey})
	require.NoError(t, err)
	k, err := c.storedKeys().Open(t.Context(), outside)
	require.NoError(t, err)
	for name, content := range readFilesBelow(t, root) {
		requireNone(t, name, content, append(secrets, string(k.ClusterSecret[:]), string(k.Former[0]))...)
	}
}

func TestSealedKeysInCommandsAndBackups(t *testing.T) {
	longtest.Skip(t)
	withKey, objects := "--kms-key-file="+secretFile(t, outsideKey), markedObjects{}
	n := newNode(t, t.TempDir(), "server", "a").start(withKey, "--buckets", "bucket")
	objects.put(n, 2, encrypt.NewSSE())
	for _, args := range [][]string{{"keys", n.Dirs[0]}, {"secrets", "--admin", n.Admin, "--dir", n.Dirs[0]}} {
		out, err := exec.CommandContext(t.Context(), n.Binary, args...).CombinedOutput()
		require.Error(t, err)
		require.Contains(t, string(out), "needs the server's kms settings")
		t.Log(string(out))
		out, err = exec.CommandContext(t.Context(), n.Binary, append(args, withKey)...).CombinedOutput()
		require.NoError(t, err, string(out))
		require.Contains(t, string(out), n.AccessKey)
		t.Log(string(out))
	}
	backup, before := filepath.Join(t.TempDir(), "backup"), n.storedKeys()
	n.console().run("backup " + backup)
	n.Kill()
	n.launch("--kms-key-file", secretFile(t, strings.Repeat("6f", 32)), "--new-master-key").awaitLocked(before.SealedBy())
	require.NoError(t, n.Stop(time.Minute))
	require.Equal(t, before, n.storedKeys())

	passphrase := "--passphrase-file=" + secretFile(t, n.SecretKey)
	for _, flag := range []string{"--unsealed", withKey} {
		require.NoError(t, os.Remove(filepath.Join(n.Dirs[0], "keys")))
		out, err := n.restore(backup, passphrase)
		require.Error(t, err)
		require.Contains(t, out, "outside KMS root key "+before.SealedBy())
		out, err = n.restore(backup, passphrase, flag)
		require.NoError(t, err, out)
		require.Equal(t, flag == withKey, n.storedKeys().IsLocked())
	}
	objects.readThrough(n.start(withKey))
}

// Only a gateway has the newer keys.
func TestKeysSurviveTheRestoreOfAnOlderBackup(t *testing.T) {
	longtest.Skip(t)
	root, objects, backup := t.TempDir(), markedObjects{}, filepath.Join(t.TempDir(), "backup")
	m := newNode(t, root, "master", "m").start()
	for _, host := range []string{"a", "b", "c"} {
		newNode(t, root, "objectd", host).start("--join", m.invite())
	}
	g := newNode(t, root, "s3api", "g").start("--join", m.invite(), "--buckets", "bucket")
	objects.put(g, 2, encrypt.NewSSE())
	m.console().run("backup " + backup)
	passphrase, pair := secretFile(t, m.SecretKey), m.replaceRootKeys("")
	usePair(pair, m, g)
	m.console().run("secrets replace cluster-secret")
	objects.put(g, 2, encrypt.NewSSE())
	m.Kill()

	d := newNode(t, root, "server", "d")
	require.Eventually(t, func() bool {
		_, err := d.restore(backup, "--server", "--passphrase-file", passphrase)
		return err == nil
	}, time.Minute, time.Second/10)
	usePair(pair, d.start())
	require.NoError(t, d.Poll(t.Context(), "the newer keys", time.Minute, func(ctx context.Context) error {
		_, err := adminapi.OpKeys.Call(ctx, d.AdminClient(), nil)
		return err
	}))
	d.await(func(st adminapi.Status) bool { return st.Restore == nil })
	objects.readThrough(d)
}

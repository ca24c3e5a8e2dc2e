package rootkeys

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/encrypt"
	"github.com/stretchr/testify/require"

	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/node/datadir"
	"catena/cmd/internal/rig/process/harness"
	"catena/cmd/internal/secrets/keys"
)

func TestNamedKeys(t *testing.T) {
	h := newHost(t)
	h.start()
	require.NotContains(t, h.run("status --verbose"), "encryption")
	h.put(encrypt.NewSSE())
	require.Contains(t, h.run("status"), "is on the same disks as the data")

	h.run("kms create app")
	name := h.put(withKey("app"))
	h.refuses("kms create app", "exists already")
	h.refuses("kms create a:b", "invalid name")
	h.refuses("kms rotate other", "no such KMS key: other")
	h.refuses("kms encrypt bucket --key other", "no such KMS key: other")
	h.refuses("kms encrypt missing", "no such bucket")
	h.put(nil)
	h.run("kms rotate app")
	h.run("kms rotate aws/sse-s3")
	require.Regexp(t, `root +app +no +2 `, h.run("kms disable app"))
	require.ErrorContains(t, h.get(name), "disabled")
	h.run("kms enable app")
	h.readAll()

	mine, err := h.kms(adminapi.KMSEnsure, "app")
	require.NoError(t, err)
	added, err := adminapi.OpAccounts.Call(t.Context(), h.opts.AdminClient(), adminapi.AccountsRequest{Action: adminapi.AddAccount, Account: "acme"})
	require.NoError(t, err)
	acme := h.client(added.Accounts[0].AccessKey, added.Accounts[0].SecretKey)
	require.NoError(t, acme.MakeBucket(t.Context(), "acme", minio.MakeBucketOptions{}))
	putWith := func(id string) error {
		_, err := acme.PutObject(t.Context(), "acme", "o", strings.NewReader("x"), 1, minio.PutObjectOptions{ServerSideEncryption: withKey(id)})
		return err
	}
	require.ErrorContains(t, putWith("app"), "no such KMS key")
	require.Equal(t, "AccessDenied", minio.ToErrorResponse(putWith(mine.Keys[0].ARN)).Code)
	h.refuses("kms encrypt acme --key "+mine.Keys[0].ARN, "another account")
	h.run("kms create app --account acme")
	require.NoError(t, putWith("app"))
	require.NotContains(t, h.run("kms list --account acme"), "root")
}

func TestMinIOVariables(t *testing.T) {
	h := newHost(t)
	h.opts.Env = []string{"MINIO_KMS_SECRET_KEY=my-key:" + newKey(), "MINIO_KMS_AUTO_ENCRYPTION=on"}
	h.start()
	h.put(withKey("arn:aws:kms:my-key"))
	h.requireMode(h.put(nil), "AES256")
	h.start()
	h.readAll()
	require.Contains(t, h.settled(), "2 named keys; the KMS root key file:")
	cmd := h.opts.Operator(t.Context())
	cmd.Args, cmd.Env = []string{"catena", "keys", h.Dirs[0]}, h.opts.Env
	out, err := harness.Output(cmd)
	require.NoError(t, err)
	require.Contains(t, out, h.SecretKey)
}

func (h *host) requireMode(name, mode string) {
	info, err := h.s3().StatObject(h.t.Context(), bucket, name, minio.StatObjectOptions{})
	require.NoError(h.t, err)
	require.Equal(h.t, mode, info.Metadata.Get("X-Amz-Server-Side-Encryption"))
}

func TestWrongOrMissingKeyFile(t *testing.T) {
	h, file := newHost(t), writeFile(t, newKey())
	h.start("--kms-key-file", file)
	name, before := h.put(encrypt.NewSSE()), h.settled()+h.run("kms list")
	h.launch()
	h.awaitRefusal(name, "is needed, but none is configured")
	h.launch("--kms-key-file", writeFile(t, newKey()))
	h.awaitRefusal(name, "is needed, but this node has only file:")
	h.launch("--kms-key-file", file+".late")
	h.awaitRefusal(name, "no such file")
	h.refuses("kms status", "no such file")
	require.NoError(t, os.Rename(file, file+".late"))
	h.readAll()
	require.Equal(t, before, h.settled()+h.run("kms list"))
	h.run("fsck")
}

func TestStatusWarnsOfADeletedKeyFile(t *testing.T) {
	const warning = "The file of the KMS root key is gone"
	h, file := newHost(t), writeFile(t, newKey())
	h.start("--kms-key-file", file)
	h.put(encrypt.NewSSE())
	awaitStatus := func(warns bool) (out string) {
		h.await("the status", func() (err error) {
			if out, err = h.try("status --verbose"); strings.Contains(out, warning) != warns {
				return fmt.Errorf("it has not noticed: %s", out)
			}
			return err
		})
		return out
	}
	require.NoError(t, os.Rename(file, file+".away"))
	out := awaitStatus(true)
	require.Contains(t, out, file)
	require.Contains(t, out, "Put the file back before a restart")
	h.readAll()
	require.NoError(t, os.Rename(file+".away", file))
	awaitStatus(false)
}

func TestKeyFromAPipe(t *testing.T) {
	h, pipe := newHost(t), filepath.Join(t.TempDir(), "pipe")
	require.NoError(t, syscall.Mkfifo(pipe, 0o600))
	written := make(chan error, 1)
	go func() { written <- os.WriteFile(pipe, []byte(newKey()), 0o600) }()
	h.start("--kms-key-file", pipe)
	require.NoError(t, <-written)
	require.NoError(t, os.Remove(pipe))
	h.put(encrypt.NewSSE())
	require.Contains(t, h.settled(), "the KMS root key file:")
	require.NotContains(t, h.settled(), "is gone")
}

// backup returns a function that destroys the masters' log and the keys file, and restores them.
func (h *host) backup() (restore func(flags ...string)) {
	path, dir := filepath.Join(h.t.TempDir(), "backup"), h.Dirs[0]
	h.run("backup " + path)
	return func(flags ...string) {
		h.kill()
		require.NoError(h.t, os.RemoveAll(filepath.Join(dir, datadir.RaftFolder)))
		require.NoError(h.t, os.Remove(filepath.Join(dir, keys.FileName)))
		args := []string{"restore", "--passphrase-file", writeFile(h.t, h.opts.SecretKey), "--state-dir", h.opts.StateDir, path, dir}
		_, err := harness.RunIn(h.t.Context(), ".", h.opts.Binary, append(args, flags...)...)
		require.NoError(h.t, err)
	}
}

func TestNamedKeysSurviveAnOlderBackup(t *testing.T) {
	h := newHost(t)
	h.start()
	restore := h.backup()
	h.run("kms create app")
	h.put(withKey("app"))
	h.run("kms rotate app")
	h.put(withKey("app"))
	h.put(encrypt.NewSSE())
	restore()
	h.start()
	h.readAll()
}

func TestLostRootKey(t *testing.T) {
	h, lost, next := newHost(t), writeFile(t, newKey()), writeFile(t, newKey())
	h.start("--kms-key-file", lost)
	name := h.put(encrypt.NewSSE())
	h.backup()("--unsealed")
	h.start("--kms-key-file", next)
	h.awaitRefusal(name, "is needed")
	h.refuses("kms rewrap", "is needed")
	require.Contains(t, h.run("kms rewrap --i-accept-data-loss"), "1 key version cannot be read")
	h.put(encrypt.NewSSE())
	h.start("--kms-key-file", next, "--kms-old-key-file", lost)
	h.readAll()
}

func TestLostClusterSecret(t *testing.T) {
	h := newHost(t)
	h.start()
	name := h.put(encrypt.NewSSE())
	h.run("secrets replace cluster-secret")
	h.kill()
	require.NoError(t, os.Remove(filepath.Join(h.opts.Dirs[0], keys.FileName)))
	h.start("--new-master-key")
	h.awaitRefusal(name, "is needed")
	h.refuses("kms rewrap --i-accept-data-loss", "lacks the cluster's newest keys")
	h.run("secrets replace cluster-secret --wait 0")
	h.run("kms rewrap --i-accept-data-loss")
	require.NoError(t, h.get(h.put(encrypt.NewSSE())))
}

// launchCluster returns three hosts with the local root key.
func launchCluster(t *testing.T, args ...string) []*host {
	hosts, peers := []*host{newHost(t), newHost(t), newHost(t)}, []string{freeAddr(t), freeAddr(t), freeAddr(t)}
	secret := writeFile(t, newKey())
	for i, h := range hosts {
		h.stored = hosts[0].stored
		h.opts.Args = append(h.opts.Args, fmt.Sprint("--host=h", i), "--listen", peers[i], "--peers", strings.Join(peers, ","), "--join-secret-file", secret)
		h.opts.Args = append(h.opts.Args, args...)
		h.launch("--buckets=" + bucket)
	}
	return hosts
}

func TestAHostMissesANewRootKeyAndANewSecret(t *testing.T) {
	hosts, file := launchCluster(t), writeFile(t, newKey())
	first, late := hosts[0], hosts[2]
	plain := first.put(nil)
	late.put(encrypt.NewSSE())
	first.run("status --wait 2m")
	for _, h := range hosts[:2] {
		h.start("--kms-key-file", file)
		h.run("status --wait 2m")
	}
	late.kill()
	first.await("the move", func() error { _, err := first.try("kms rewrap --skip-absent"); return err })
	first.await("a new secret", func() error { _, err := first.try("secrets replace cluster-secret"); return err })

	// The host starts alone, and so begins to serve with its old keys.
	first.kill()
	hosts[1].kill()
	late.launch()
	late.await("the keys", func() error { _, err := adminapi.OpKeys.Call(t.Context(), late.opts.AdminClient(), nil); return err })
	for _, h := range hosts[:2] {
		h.launch("--kms-key-file", file)
	}
	late.awaitRefusal(plain, "lacks generation")
	late.refuses("status", "set kms-key-file")
	late.start("--kms-key-file", file)
	late.readAll()
}

func TestMoveHostByHost(t *testing.T) {
	hosts, a, b := launchCluster(t), writeFile(t, newKey()), writeFile(t, newKey())
	hosts[0].put(encrypt.NewSSE())
	for round, args := range [][]string{{"--kms-key-file", a}, {"--kms-key-file", b, "--kms-old-key-file", a}} {
		before := hosts[0].settled()
		for i, h := range hosts {
			h.start(args...)
			key := fmt.Sprint("key", round, "-", i)
			h.await("a new key", func() error { _, err := h.kms(adminapi.KMSEnsure, key); return err })
			h.put(withKey(key))
			if i < len(hosts)-1 {
				h.refuses("kms rewrap", "have not moved")
				h.refuses("kms status", "not")
			}
			for _, other := range hosts {
				other.readAll()
			}
		}
		_, root, _ := strings.Cut(before, ";")
		require.NotContains(t, hosts[0].settled(), root)
	}
	hosts[2].kill()
	hosts[0].refuses("kms rewrap", "--skip-absent")
	for _, h := range hosts {
		h.launch("--kms-key-file", b)
	}
	for _, h := range hosts {
		h.readAll()
	}
}

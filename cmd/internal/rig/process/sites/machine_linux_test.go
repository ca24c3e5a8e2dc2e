package sites

import (
	"context"
	"encoding/base64"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/rig/process/harness"
	"catena/cmd/internal/rig/process/loopfs"
)

// process is a Catena or a MinIO.
type process interface {
	Kill()
	relaunch()
	awaitReady()
}

// machine is a process with a file system of its own.
type machine struct {
	process
	disk *loopfs.FS
}

func newDisk(t *testing.T) *loopfs.FS {
	if why := loopfs.MountProblem(); why != "" {
		t.Skip(why)
	}
	disk, err := loopfs.New(t.Context(), t.TempDir(), "disk", 4<<30)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, disk.Unmount(context.Background())) })
	return disk
}

func freeAddr(t *testing.T) string {
	address, err := harness.FreeAddr()
	require.NoError(t, err)
	return address
}

// newHosts starts a site whose tablets split early.
func newHosts(t *testing.T, name string, count int) (hosts []*site, machines []machine) {
	secret := filepath.Join(t.TempDir(), "secret")
	require.NoError(t, os.WriteFile(secret, fmt.Appendf(nil, "%x", random(32)), 0o600))
	var peers []string
	for range count {
		peers = append(peers, freeAddr(t))
	}
	for i, address := range peers {
		args := []string{splitEarly}
		if count > 1 {
			args = append(args, fmt.Sprint("--host=h", i), "--listen", address, "--peers", strings.Join(peers, ","), "--join-secret-file", secret)
		}
		disk := newDisk(t)
		host := launchSite(t, name, harness.Options{Dirs: harness.Dirs(disk.Mount, 1), Args: args})
		hosts = append(hosts, host)
		machines = append(machines, machine{process: host, disk: disk})
	}
	for _, host := range hosts {
		host.awaitReady()
	}
	hosts[0].run("status --wait 3m")
	return hosts, machines
}

// minioServer is a real MinIO that can encrypt.
type minioServer struct {
	t            *testing.T
	address, dir string
	keys         keys
	cmd          *exec.Cmd
}

func newMinIO(t *testing.T, dir string) *minioServer {
	m := &minioServer{t: t, address: freeAddr(t), dir: dir, keys: keys{access: "admin-minio", secret: "secret-of-minio"}}
	m.relaunch()
	t.Cleanup(m.Kill)
	m.awaitReady()
	return m
}

func (m *minioServer) Kill() {
	_ = m.cmd.Process.Kill() // it may have ended
	_ = m.cmd.Wait()         // it reports the signal
}

func (m *minioServer) relaunch() {
	m.cmd = exec.Command("minio", "server", filepath.Join(m.dir, "data"), "--quiet", "--address", m.address)
	m.cmd.Env = []string{
		"HOME=" + m.dir, "MINIO_ROOT_USER=" + m.keys.access, "MINIO_ROOT_PASSWORD=" + m.keys.secret, "MINIO_BROWSER=off", "MINIO_UPDATE=off",
		"MINIO_KMS_SECRET_KEY=test:" + base64.StdEncoding.EncodeToString(make([]byte, 32)),
	}
	require.NoError(m.t, m.cmd.Start())
}

func (m *minioServer) awaitReady() {
	g := gatewayAt(m.address, m.keys)
	require.NoError(m.t, harness.Poll(m.t.Context(), "MinIO is ready", patience, func(ctx context.Context) error {
		_, _, err := g.Request(ctx, http.MethodGet, "/", nil, nil)
		return err
	}))
}

package e2e

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"catena/chain/longtest"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/process/harness"

	"github.com/stretchr/testify/require"
)

// localCluster runs the scripts of deploy/local.
type localCluster struct {
	t   *testing.T
	dir string
	env []string
}

func newLocalCluster(t *testing.T) *localCluster {
	requireProgram(t, "bash")
	bin, err := binary()
	require.NoError(t, err)
	c := &localCluster{t: t, dir: filepath.Join(t.TempDir(), "a cluster")}
	c.env = append(os.Environ(), "CATENA_LOCAL_DIR="+c.dir, "CATENA_LOCAL_BINARY="+bin, "CATENA_LOCAL_FLAGS=--tablets 2 --data-chains 3",
		"CATENA_JOIN=another-cluster.invalid")
	t.Cleanup(func() { c.mustRun("down") })
	return c
}

// run runs a script with more variables. It fails the test if a process keeps any descriptor of the script open.
func (c *localCluster) run(line string, env ...string) (stdout, stderr string, err error) {
	c.t.Helper()
	args := strings.Fields(line)
	path, err := filepath.Abs(filepath.Join(deploy, "local", args[0]))
	require.NoError(c.t, err)
	r, w, err := os.Pipe()
	require.NoError(c.t, err)
	defer r.Close()
	var out, errOut bytes.Buffer
	cmd := exec.Command(path, args[1:]...)
	cmd.Dir, cmd.Env, cmd.WaitDelay = "/", append(c.env, env...), 10*time.Second
	cmd.Stdout, cmd.Stderr, cmd.ExtraFiles = &out, &errOut, []*os.File{w}
	err = cmd.Run()
	require.NotErrorIs(c.t, err, exec.ErrWaitDelay)
	require.NoError(c.t, w.Close())
	require.NoError(c.t, r.SetReadDeadline(time.Now().Add(cmd.WaitDelay)))
	_, readErr := r.Read(make([]byte, 1))
	require.ErrorIs(c.t, readErr, io.EOF)
	return out.String(), errOut.String(), err
}

func (c *localCluster) mustRun(line string) string {
	c.t.Helper()
	out, errOut, err := c.run(line)
	require.NoError(c.t, err, "%s: %s", line, errOut)
	return out
}

// up starts the cluster and returns its variables.
func (c *localCluster) up() map[string]string {
	c.t.Helper()
	vars := map[string]string{}
	for line := range strings.Lines(c.mustRun("up --env")) {
		require.Regexp(c.t, `^export \w+=.+\n$`, line)
		name, value, _ := strings.Cut(strings.TrimPrefix(line, "export "), "=")
		vars[name] = strings.Trim(value, "'\n")
	}
	return vars
}

// gateway returns one of the gateways in the variables of up.
func gateway(vars map[string]string, i int) *clusterNode {
	addr := strings.TrimPrefix(strings.Fields(vars["CATENA_GATEWAYS"])[i], "http://")
	return &clusterNode{Server: &harness.Server{Options: harness.Options{S3: addr, AccessKey: vars["AWS_ACCESS_KEY_ID"], SecretKey: vars["AWS_SECRET_ACCESS_KEY"]}}}
}

func TestLocalCluster(t *testing.T) {
	longtest.Skip(t)
	c, objects := newLocalCluster(t), &goneObjects{t: t}
	if l, err := net.Listen("tcp", "127.0.0.1:19000"); err == nil { // otherwise, another program has the port
		defer l.Close()
	}
	_, errOut, err := c.run("up", "CATENA_LOCAL_PORT=19000")
	require.Error(t, err)
	require.Contains(t, errOut, "Another program uses port 19000")
	_, errOut, err = c.run("up", "CATENA_LOCAL_FLAGS=--masters 4")
	require.Error(t, err)
	require.Contains(t, errOut, "masters: 4 is not 3 or 5")
	require.NoDirExists(t, c.dir)

	vars := c.up()
	require.Len(t, vars, 4+9)
	require.Equal(t, "http://"+gateway(vars, 0).S3, vars["AWS_ENDPOINT_URL"])
	var st adminapi.Status
	require.NoError(t, json.Unmarshal([]byte(c.mustRun("catena status --json")), &st))
	require.True(t, isHealthy(st) && st.SharingHost == 0 && len(st.Nodes) == 9 && len(st.Stores) == 8, "%+v", st)
	objects.writeSome(gateway(vars, 0))

	// A host dies, and another program gets its id.
	stranger := exec.Command("sleep", "600")
	require.NoError(t, stranger.Start())
	defer stranger.Process.Kill()
	replaceHost := func(vars map[string]string) {
		pid, err := strconv.Atoi(vars["CATENA_PID_host1"])
		require.NoError(t, err)
		require.NoError(t, syscall.Kill(pid, syscall.SIGKILL))
		require.NoError(t, os.WriteFile(filepath.Join(c.dir, "host1.pid"), fmt.Appendln(nil, stranger.Process.Pid), 0o600))
	}
	replaceHost(vars)
	again := c.up()
	for name := range vars {
		require.Equal(t, name != "CATENA_PID_host1", vars[name] == again[name], name)
	}
	objects.readThrough(gateway(again, 1))

	replaceHost(again)
	require.Regexp(t, `(?s)Stopped 8 processes.*rm -rf`, c.mustRun("down"))
	_, err = net.Dial("tcp", gateway(vars, 0).S3)
	require.Error(t, err)
	require.NoError(t, stranger.Process.Signal(syscall.SIGINT))
	require.EqualError(t, stranger.Wait(), "signal: interrupt", "down must not end the stranger")
}

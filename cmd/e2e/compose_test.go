package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"catena/chain/longtest"
	"catena/cmd/internal/rig/process/harness"

	"github.com/goccy/go-yaml"
	"github.com/stretchr/testify/require"
)

const clusterCompose = deploy + "/compose/compose.yaml"

// composeService is a service of the compose file, prepared to run as a local process.
type composeService struct {
	Command     []string
	Environment map[string]string
	Volumes     []string
	Hostname    string

	// These replace the ports of the container.
	s3, admin, console, cluster string
}

// localCommand returns the command of a service. Its volumes become directories below root, and the names of hosts become loopback addresses.
func localCommand(t *testing.T, root string, services map[string]*composeService, name string) *exec.Cmd {
	s := services[name]
	pairs := []string{":9001", s.console}
	for _, v := range s.Volumes {
		parts := strings.Split(v, ":")
		pairs = append(pairs, parts[1], filepath.Join(root, parts[0]))
		require.NoError(t, os.MkdirAll(filepath.Join(root, parts[0]), 0o700))
	}
	paths := strings.NewReplacer(pairs...)
	bin, err := binary()
	require.NoError(t, err)
	cmd, flag := exec.CommandContext(t.Context(), bin), ""
	for _, arg := range s.Command {
		if flag == "--peers" {
			peers := strings.Split(arg, ",")
			for i, peer := range peers {
				peers[i] = services[peer].cluster
			}
			arg = strings.Join(peers, ",")
		}
		cmd.Args, flag = append(cmd.Args, paths.Replace(arg)), arg
	}
	cmd.Env = []string{
		"CATENA_S3=" + s.s3, "CATENA_ADMIN=" + s.admin, "CATENA_LISTEN=" + s.cluster, paths.Replace("CATENA_STATE_DIR=/state"),
		"CATENA_HOST=" + s.Hostname, "CATENA_TABLETS=2", "CATENA_DATA_CHAINS=3",
	}
	for k, v := range s.Environment {
		cmd.Env = append(cmd.Env, k+"="+paths.Replace(os.Expand(v, func(string) string { return joinSecret })))
	}
	return cmd
}

// The commands of the compose file form a cluster.
func TestComposeCommandsFormACluster(t *testing.T) {
	longtest.Skip(t)
	text, err := os.ReadFile(clusterCompose)
	require.NoError(t, err)
	var file struct{ Services map[string]*composeService }
	require.NoError(t, yaml.Unmarshal(text, &file))
	for _, s := range file.Services {
		for _, addr := range []*string{&s.s3, &s.admin, &s.console, &s.cluster} {
			*addr, err = harness.FreeAddr()
			require.NoError(t, err)
		}
	}
	root, log := t.TempDir(), &tail{}
	for name := range file.Services {
		cmd := localCommand(t, root, file.Services, name)
		cmd.Stdout, cmd.Stderr = log, log
		require.NoError(t, cmd.Start())
		t.Cleanup(func() { _ = cmd.Wait() }) // the end of the test's context kills it
	}

	// The nodes join one after the other, and the cluster is healthy in between.
	for _, name := range []string{"h2", "h3", "h1"} {
		status := localCommand(t, root, file.Services, name)
		status.Args = []string{status.Path, "status", "--wait", "1m"}
		out, err := status.CombinedOutput()
		require.NoError(t, err, "%s\n%s", out, log)
		if name == "h1" {
			require.Regexp(t, `(?s)factor 3.*3 of 3 voters ready.*nodes: 3,.*below factor 0`, string(out))
		}
	}
}

package e2e

import (
	"context"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"catena/chain"
	"catena/chain/longtest"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/node/recovery"
	"catena/cmd/internal/rig/process/harness"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"
)

// recoveryBlocks returns the blocks of commands below each heading of the page. deploy/runbook runs those that name their hosts.
func recoveryBlocks(t *testing.T) map[string][]string {
	page, err := os.ReadFile(filepath.Join(deploy, "../docs/recovery.md"))
	require.NoError(t, err)
	blocks := map[string][]string{}
	for _, section := range strings.Split(string(page), "\n## ")[1:] {
		heading, text, _ := strings.Cut(section, "\n")
		for _, rest := range strings.Split(text, "```sh\n")[1:] {
			if block, _, _ := strings.Cut(rest, "```"); !strings.HasPrefix(block, "# On h") {
				blocks[heading] = append(blocks[heading], block)
			}
		}
	}
	return blocks
}

// pageHost is a machine on which the commands of the page run. Its paths are below root.
type pageHost struct {
	t       *testing.T
	root    string
	opts    harness.Options
	srv     *harness.Server
	objects *goneObjects
}

func newPageHost(t *testing.T, disks int, args ...string) *pageHost {
	h := preparePageHost(t, disks, args...)
	h.start()
	return h
}

// preparePageHost is newPageHost without the first start.
func preparePageHost(t *testing.T, disks int, args ...string) *pageHost {
	bin, err := binary()
	require.NoError(t, err)
	h, log := &pageHost{t: t, root: t.TempDir(), objects: &goneObjects{t: t}}, &tail{}
	h.opts = harness.Options{Binary: bin, Log: log, StateDir: h.path("/state"), Args: append([]string{"--tablets", "2", "--data-chains", "3"}, args...)}
	for i := range disks {
		h.opts.Dirs = append(h.opts.Dirs, h.path(fmt.Sprint("/data/disk", i+1)))
	}
	require.NoError(t, h.opts.SetDefaults())
	t.Cleanup(func() {
		if h.srv != nil && t.Failed() {
			out, _ := h.command(context.Background(), "catena status --verbose").CombinedOutput() // it only explains the failure
			t.Logf("status:\n%s", out)
		}
		if h.srv != nil {
			h.srv.Kill()
		}
		if t.Failed() {
			t.Logf("log:\n%s", last(log.String()))
		}
	})
	return h
}

func (h *pageHost) path(p string) string { return filepath.Join(h.root, p) }

func (h *pageHost) start() {
	h.t.Helper()
	var err error
	h.srv, err = harness.Start(h.t.Context(), h.opts)
	require.NoError(h.t, err)
	h.objects.c = clientOf(h.t, h.srv)
}

func (h *pageHost) kill() {
	if h.srv != nil {
		h.srv.Kill()
	}
	h.srv = nil
}

// write stores more objects, and then reads all.
func (h *pageHost) write() {
	h.t.Helper()
	if h.objects.n == 0 {
		require.NoError(h.t, h.objects.c.MakeBucket(h.t.Context(), "bucket", minio.MakeBucketOptions{}))
	}
	for range 4 {
		require.NoError(h.t, h.objects.put())
	}
	h.objects.readAll()
}

// lose kills the server, and moves disks to /lost.
func (h *pageHost) lose(disks ...string) {
	h.kill()
	require.NoError(h.t, os.MkdirAll(h.path("/lost"), 0o700))
	for _, d := range disks {
		require.NoError(h.t, os.Rename(h.path("/data/"+d), h.path("/lost/"+d)))
	}
}

// command returns a shell command on this host.
func (h *pageHost) command(ctx context.Context, line string) *exec.Cmd {
	line = strings.NewReplacer(" /", " "+h.root+"/", ",/", ","+h.root+"/", "catena ", h.opts.Binary+" ").Replace(line)
	cmd := exec.CommandContext(ctx, "sh", "-c", "exec "+line)
	cmd.Env = append(h.opts.Operator(ctx).Env, "CATENA_STATE_DIR="+h.opts.StateDir)
	return cmd
}

func (h *pageHost) try(line string) (string, error) {
	ctx, cancel := context.WithTimeout(h.t.Context(), 3*time.Minute)
	defer cancel()
	out, err := h.command(ctx, line).CombinedOutput()
	return string(out), err
}

// run runs commands, with stand-ins for those of the system, and returns their output.
func (h *pageHost) run(block string) (output string) {
	h.t.Helper()
	for line := range strings.Lines(block) {
		switch words := strings.Fields(line); {
		case words[0] == "chown":
		case words[0] == "mount":
			require.NoError(h.t, os.MkdirAll(h.path(words[1]), 0o700))
		case words[0] == "systemctl" && words[1] == "start":
			h.start()
		case words[0] == "systemctl" && h.srv != nil:
			require.NoError(h.t, h.srv.Stop(time.Minute))
			h.srv = nil
		case words[0] != "systemctl":
			out, err := h.try(line)
			require.NoError(h.t, err, "%s%s", line, out)
			output += out
		}
	}
	h.t.Log(output)
	return output
}

func (h *pageHost) await(met func(adminapi.Status) bool) adminapi.Status {
	h.t.Helper()
	return (&clusterNode{t: h.t, Server: h.srv}).await(met)
}

// newPageCluster returns hosts h1, h2 and so on, with one disk each, three voters and some objects.
func newPageCluster(t *testing.T, hosts int) (all []*pageHost) {
	all = append(all, joinPageHost(t, nil, "h1"))
	for i := 2; i <= hosts; i++ {
		all = append(all, joinPageHost(t, all[0], fmt.Sprint("h", i)))
	}
	all[0].await(isHealthy)
	all[0].write()
	return all
}

// joinPageHost starts a host that joins the cluster of another, or founds one.
func joinPageHost(t *testing.T, member *pageHost, name string) *pageHost {
	listen, err := harness.FreeAddr()
	require.NoError(t, err)
	args := []string{"--host", name, "--listen", listen}
	if member == nil {
		return newPageHost(t, 1, args...)
	}
	var token string
	require.Eventually(t, func() bool { token, err = member.try("catena token create"); return err == nil }, time.Minute, 200*time.Millisecond)
	h := newPageHost(t, 1, append(args, "--join", strings.TrimSpace(token)+"@"+member.opts.Args[slices.Index(member.opts.Args, "--listen")+1])...)
	h.opts.Args, h.objects = h.opts.Args[:len(h.opts.Args)-2], member.objects
	return h
}

// serves checks that a host reads all objects, and accepts more.
func (h *pageHost) serves() {
	h.t.Helper()
	h.objects.c = clientOf(h.t, h.srv)
	h.write()
}

// TestRecoveryPage runs the commands of docs/recovery.md after the loss that each section describes.
func TestRecoveryPage(t *testing.T) {
	longtest.Skip(t)
	blocks := recoveryBlocks(t)
	scenarios := map[string]func(t *testing.T, blocks []string){
		"A disk is lost": func(t *testing.T, blocks []string) {
			h := newPageHost(t, 4)
			h.write()
			h.lose("disk1")
			h.start()
			h.run(blocks[0])
			h.serves()
		},
		"Most disks are lost": mostDisksAreLost,
		"A host is lost": func(t *testing.T, blocks []string) {
			hosts := newPageCluster(t, 3)
			nodes := status(t, hosts[0].srv).Nodes
			hosts[2].kill()
			joinPageHost(t, hosts[0], "h4")
			hosts[0].run(strings.Replace(blocks[0], "ID", nodes[2].ID, 1))
			hosts[0].await(isHealthy)
			hosts[0].serves()
		},
		"Most hosts are lost": mostHostsAreLost,
		"All copies of a chain are lost": func(t *testing.T, own []string) {
			allCopiesAreLost(t, own[0], blocks["A lost disk or host comes back"][0])
		},
		"Get the files out": func(t *testing.T, blocks []string) {
			h := newPageHost(t, 4)
			h.write()
			h.lose("disk1", "disk2")
			h.run(blocks[0])
			for _, v := range h.objects.kept {
				got, err := os.ReadFile(h.path(fmt.Sprint("/mnt/rescue/bucket/", v.Seed)))
				require.NoError(t, err)
				require.Equal(t, v.Bytes(), got)
			}
		},
		"Verify everything now": func(t *testing.T, blocks []string) {
			h := newPageHost(t, 4)
			h.write()
			h.run(blocks[0])
		},
		"Back up a server": func(t *testing.T, backUp []string) {
			h := newPageHost(t, 4)
			h.write()
			require.NoError(t, os.MkdirAll(h.path("/mnt/backup"), 0o700))
			h.run(backUp[0])
			saved := slices.Clone(h.objects.kept)
			h.write()
			h.lose("disk1", "disk2", "disk3", "disk4")
			require.NoError(t, os.RemoveAll(h.opts.StateDir)) // a new host
			require.Contains(t, h.run(blocks["Start from an older copy"][0]), "later writes ARE LOST")
			// A recovery number in the map's version is what holds replications.
			require.GreaterOrEqual(t, status(t, h.srv).MapVersion, chain.FirstOfRecovery(1))
			h.objects.kept = saved
			h.serves()
		},
	}
	require.ElementsMatch(t, slices.Collect(maps.Keys(blocks)), append(slices.Collect(maps.Keys(scenarios)), "Start from an older copy", "A lost disk or host comes back"))
	for _, heading := range slices.Sorted(maps.Keys(scenarios)) {
		t.Run(heading, func(t *testing.T) { scenarios[heading](t, blocks[heading]) })
	}
}

// Two disks and the state directory are lost. The other two have every object, and the users.
func mostDisksAreLost(t *testing.T, blocks []string) {
	h := newPageHost(t, 4)
	h.write()
	h.run("catena user add alice")
	h.lose("disk1", "disk2")
	require.NoError(t, os.RemoveAll(h.opts.StateDir))
	require.Contains(t, h.refusal(), "catena recover")
	plan := h.run(blocks[0])
	require.Contains(t, plan, "no loss is known")
	require.Contains(t, plan, "CANNOT TELL")
	h.serves()
	require.Contains(t, h.run("catena user list\ncatena status"), "alice")
	h.run(blocks[1])
	require.Zero(t, status(t, h.srv).Below)
	h.serves()
}

func mostHostsAreLost(t *testing.T, blocks []string) {
	hosts := newPageCluster(t, 3)
	h := hosts[2]
	hosts[0].kill()
	hosts[1].kill()
	h.run(blocks[0])
	h.serves()
	h.run("catena status")
	for _, lost := range hosts[:2] {
		require.Contains(t, lost.refusal(), "recovered without this node")
		require.Contains(t, lost.refusal(), "recovered without this node")
	}
	joinPageHost(t, h, "h4")
	added := joinPageHost(t, h, "h5")
	require.Len(t, h.await(isHealthy).Nodes, 3)
	added.serves()
}

// Three of four disks are lost, and one of them is found later.
func allCopiesAreLost(t *testing.T, accept, heal string) {
	h := newPageHost(t, 4)
	h.write()
	h.lose("disk2", "disk3", "disk4")
	h.launch()
	h.awaitWay(recovery.RestartChains)
	h.run(accept)
	h.run("mount /data/disk2\nmount /data/disk3\nmount /data/disk4\nmount /mnt\ncatena status --wait 2m")
	require.NoError(t, os.Rename(h.path("/lost/disk2"), h.path("/mnt/old")))
	require.Contains(t, h.run(heal), "Still lost: 0")
}

// Five disks have two copies of everything, and those with the voters are lost.
func TestRecoverWithoutVotersStartsLostChainsEmpty(t *testing.T) {
	longtest.Skip(t)
	h := newPageHost(t, 5, "--coded", "off", "--tablets", "12", "--data-chains", "32")
	h.run("catena factor 2\ncatena plan wait")
	for range 5 {
		h.write()
	}
	h.lose("disk1", "disk2", "disk3")
	out, err := h.try("catena recover --yes /data/disk4 /data/disk5")
	require.Error(t, err)
	require.Contains(t, out, "add --i-accept-data-loss")
	h.run("catena recover --yes --i-accept-data-loss /data/disk4 /data/disk5\nsystemctl start catena\ncatena lost")
	h.objects.n, h.objects.kept = 0, nil
	require.Eventually(t, func() bool {
		err := h.objects.c.MakeBucket(t.Context(), "bucket", minio.MakeBucketOptions{})
		return err == nil || minio.ToErrorResponse(err).Code == "BucketAlreadyOwnedByYou"
	}, time.Minute, time.Second)
	for range 20 {
		require.NoError(t, h.objects.put())
	}
	h.objects.readAll()
}

// refusal starts the server, waits until it ends by itself, and returns its log.
func (h *pageHost) refusal() string {
	h.t.Helper()
	opts, log := h.opts, &tail{}
	opts.Log = log
	srv, err := harness.Launch(opts)
	require.NoError(h.t, err)
	defer srv.Kill()
	select {
	case <-srv.Done():
	case <-time.After(time.Minute):
		h.t.Fatalf("the server keeps running:\n%s", log)
	}
	return log.String()
}

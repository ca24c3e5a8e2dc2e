package e2e

import (
	"bytes"
	"context"
	"crypto/sha256"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"catena/chain"
	"catena/chain/longtest"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/node/recovery"
	"catena/cmd/internal/rig/process/harness"

	"github.com/stretchr/testify/require"
)

// digests returns the checksum of each file below a path of the host, except for locks.
func (h *pageHost) digests(path string) map[string][32]byte {
	out := map[string][32]byte{}
	require.NoError(h.t, filepath.WalkDir(h.path(path), func(p string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() || e.Name() == "LOCK" {
			return err
		}
		b, err := os.ReadFile(p)
		out[p] = sha256.Sum256(b)
		return err
	}))
	return out
}

func (h *pageHost) refuses(line, want string) {
	h.t.Helper()
	out, err := h.try(line)
	require.Error(h.t, err, out)
	require.Contains(h.t, out, want)
}

func TestRecoverChangesNothingByMistake(t *testing.T) {
	needGate(t)
	h := newPageHost(t, 3)
	h.write()
	const all = " /data/disk1 /data/disk2 /data/disk3"
	require.Contains(t, h.run("catena recover --yes"+all), "runs, and its masters work\n\nNo recovery is needed")
	h.refuses("catena recover --yes --older-copy"+all, "a server is running")
	h.refuses("catena recover --yes --found /data/disk1", "a server uses one of these")
	failure, err := h.try("catena recover --yes --found /data/nowhere")
	require.Error(t, err, failure)
	require.Contains(t, failure, "cannot read the directories")
	require.NotContains(t, failure, "Still lost", "the manual takes that for the sign of success")
	h.refuses("catena lost --bucket nowhere --keys", "no such bucket")
	h.run("systemctl stop catena")
	before := h.digests("/")
	h.refuses("catena recover --yes", "give its directories")
	require.Contains(t, h.run("catena recover --yes"+all), "No recovery is needed")
	h.refuses("catena recover --yes /data/disk3", "still has its store")
	h.refuses("catena recover --yes /data/nowhere", "none of the directories has a store")
	const gone = " --gone /data/disk1 --gone /data/disk2 /data/disk3"
	h.refuses("catena recover --yes --gone h9"+gone, "nothing with this name is absent")
	h.refuses("catena recover"+gone, "not confirmed")
	require.Contains(t, h.run("catena recover --dry-run --json"+gone), `"needed": true`)
	require.Equal(t, before, h.digests("/"))

	cmd := h.command(t.Context(), "catena recover"+gone)
	cmd.Stdin = strings.NewReader("yes\n")
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)
	before = h.digests("/data/disk1")
	h.start()
	h.serves()
	require.Contains(t, h.run("catena status"), "another history")
	require.Contains(t, h.run("catena recover --yes --found /data/disk1"), "Healed: 0 objects")
	h.kill()
	require.Equal(t, before, h.digests("/data/disk1"))
	h.opts.Dirs = h.opts.Dirs[:2]
	require.Contains(t, h.refusal(), "another history")
}

// The command and the start after it are killed later and later, until each has finished once. The keys are sealed, and the command lacks their root key.
func TestRecoverIsKilledAndRepeated(t *testing.T) {
	longtest.Skip(t)
	key := secretFile(t, outsideKey)
	h := newPageHost(t, 3, "--kms-key-file", key)
	h.write()
	h.lose("disk1", "disk3")
	require.Contains(t, h.run("catena recover --dry-run /data/disk2"), "sealed")
	for limit, isDone := time.Millisecond, false; !isDone; limit += limit/4 + time.Millisecond {
		require.Less(t, limit, time.Minute)
		ctx, cancel := context.WithTimeout(t.Context(), limit)
		isDone = h.command(ctx, "catena recover --yes /data/disk2").Run() == nil
		cancel()
	}
	for limit, isDone := time.Millisecond, false; !isDone; limit += limit/4 + time.Millisecond {
		require.Less(t, limit, time.Minute)
		srv, err := harness.Launch(h.opts)
		require.NoError(t, err)
		ctx, cancel := context.WithTimeout(t.Context(), limit)
		isDone = srv.WaitReady(ctx) == nil
		cancel()
		srv.Kill()
	}
	h.start()
	h.serves()
	require.NoFileExists(t, h.path("/data/disk2/restore-plan"))
}

// The state directory shows that the server went on without the only disk that is left.
func TestRecoverFromAStaleDiskNeedsConsent(t *testing.T) {
	longtest.Skip(t)
	h := newPageHost(t, 3)
	h.write()
	early := len(h.objects.kept)
	h.lose("disk3")
	h.start()
	h.write()
	h.lose("disk1", "disk2")
	h.refuses("catena recover --yes /lost/disk3", "this host has run the server since")
	h.run("catena recover --yes --i-accept-data-loss /lost/disk3")
	h.opts.Dirs, h.objects.kept = []string{h.path("/lost/disk3")}, h.objects.kept[:early]
	h.start()
	h.serves()
}

// Regression: the plan showed the time of a file, which the start of the last host had moved past the writes that it lacks.
func TestRecoverShowsTheTimeOfTheNewestWrite(t *testing.T) {
	longtest.Skip(t)
	began := time.Now().Truncate(time.Second)
	hosts := newPageCluster(t, 3)
	for _, h := range hosts {
		h.kill()
	}
	h, died := hosts[2], time.Now()
	time.Sleep(time.Until(died.Truncate(time.Second).Add(time.Second))) // the plan shows seconds
	srv, err := harness.Launch(h.opts)
	require.NoError(t, err)
	h.srv = srv
	require.Eventually(t, func() bool { out, _ := h.try("catena status --verbose"); return strings.Contains(out, "NO LEADER") }, time.Minute, 200*time.Millisecond)
	_, rest, _ := strings.Cut(h.run("systemctl stop catena\ncatena recover --dry-run /data/disk1"), "these directories is from ")
	shown, _, _ := strings.Cut(rest, ";")
	at, err := time.Parse(time.RFC3339, shown)
	require.NoError(t, err)
	require.WithinRange(t, at, began, died)
}

// All three voters are lost, and with them the CA key. The two other hosts have neither a log nor that key.
func TestRecoverOnAHostWithoutAVoter(t *testing.T) {
	longtest.Skip(t)
	hosts := newPageCluster(t, 5)
	hosts[0].run("catena factor 4\ncatena plan wait")
	var left []*pageHost
	var gone []string
	for i, n := range status(t, hosts[0].srv).Nodes {
		if n.Voter {
			gone = append(gone, n.Host)
			hosts[i].kill()
		} else {
			left = append(left, hosts[i])
		}
	}
	h := left[0]
	h.kill()
	h.refuses("catena recover --yes --gone "+gone[0]+" /data/disk1", "add --gone "+strings.Join(gone[1:], ","))
	plan := h.run("catena recover --yes --gone " + strings.Join(gone, ",") + " /data/disk1\nsystemctl start catena")
	require.Contains(t, plan, "create a new CA")
	require.NotContains(t, plan, "WITHOUT a recovery")
	h.await(func(st adminapi.Status) bool { return st.Leader != "" })
	left[1].serves()
	joinPageHost(t, h, "h6").serves()
}

// Damaged identities and a damaged store need no new history, so the directories stay usable with any disk that is absent.
func TestRecoverRepairsWithoutANewHistory(t *testing.T) {
	longtest.Skip(t)
	const command = "catena recover --yes --json /data/disk1 /data/disk2 /data/disk3 /data/disk4"
	h := newPageHost(t, 4)
	h.write()
	for _, damaged := range [][]string{
		{"disk1/identity", "disk2/identity", "disk3/identity"},
		{"disk4/identity", "disk4/identity.spare"},
		{"disk1/store/STORE", "disk2/store/STORE", "disk3/store/STORE", "disk2/identity"},
	} {
		h.run("systemctl stop catena")
		for _, name := range damaged {
			require.NoError(t, os.WriteFile(h.path("/data/"+name), []byte("damaged"), 0o600))
		}
		before := h.digests("/")
		require.Contains(t, h.run(command+" --dry-run"), `"way": "repair_`)
		require.Equal(t, before, h.digests("/"))
		require.Contains(t, h.run(command), `"way": "nothing"`)
		h.run("systemctl start catena\ncatena status --wait 1m")
		h.serves()
		require.Less(t, status(t, h.srv).MapVersion, chain.FirstOfRecovery(1))
	}
}

// The only store loses the end of its log. The command salvages it, and after the start it lets its chains serve.
func TestRecoverSalvagesTheOnlyStore(t *testing.T) {
	longtest.Skip(t)
	h := newPageHost(t, 1)
	h.write()
	require.NoError(t, h.objects.put()) // a large one, so that the last batch has no payload
	h.run("systemctl stop catena")
	segment := h.path("/data/disk1/" + firstSegment)
	log, err := os.ReadFile(segment)
	require.NoError(t, err)
	require.NoError(t, os.Truncate(segment, int64(bytes.LastIndex(log, []byte("BTCH")))))
	before := h.digests("/")
	h.refuses("catena recover --yes /data/disk1", "add --i-accept-data-loss")
	require.Equal(t, before, h.digests("/"))
	h.refuses("catena recover --yes --i-accept-data-loss /data/disk1", "--uncertain keep")
	require.Contains(t, h.run("catena recover --yes --i-accept-data-loss --uncertain keep /data/disk1"), "run `catena recover` while the server runs")
	h.launch()
	h.awaitWay(recovery.RestartChains)
	h.run("catena recover --yes --i-accept-data-loss /data/disk1\ncatena status --wait 1m")
	require.NoError(t, h.srv.WaitReady(t.Context()))
	h.serves()
	require.Contains(t, h.run("catena lost"), "have their data")
}

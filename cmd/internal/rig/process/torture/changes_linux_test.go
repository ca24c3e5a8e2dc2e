package torture

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/load"
	"catena/cmd/internal/rig/process/harness"
	"catena/cmd/internal/rig/replicas"
)

func TestSelectScenarios(t *testing.T) {
	all := []string{"a", "b"}
	got, err := selectScenarios(Config{}, all)
	require.NoError(t, err)
	require.Equal(t, all, got)
	got, err = selectScenarios(Config{Scenarios: []string{"b"}}, all)
	require.NoError(t, err)
	require.Equal(t, []string{"b"}, got)
	_, err = selectScenarios(Config{Scenarios: []string{"c"}}, all)
	require.ErrorContains(t, err, "there are: a, b")
}

func TestAMissedGoalOfSpeedIsPrintedAndFailsNothing(t *testing.T) {
	tr := newTrial(Config{Scenarios: []string{"a", "b"}})
	res, err := tr.runScenarios(t.Context(), 2, tr.Scenarios, func(name string) (figures, error) {
		c := &change{figures: figures{}}
		c.figures.judge("reboot", name == "b")
		return c.figures, nil
	})
	require.NoError(t, err)
	var out strings.Builder
	require.NoError(t, res.printFigures(&out))
	require.Contains(t, out.String(), `"scenarios":{"a":{"missed_goals":["reboot"]},"b":{}}`)
	require.Equal(t, 2, res.Rounds)
}

// mapWith returns a map with one chain of factor 3 on the given stores.
func mapWith(stores ...byte) *chain.Map {
	cfg := chain.Config{Factor: 3}
	for _, s := range stores {
		cfg.Serving = append(cfg.Serving, chain.ReplicaID{Store: chain.StoreID{s}})
	}
	return &chain.Map{Version: 7, Chains: map[chain.ChainID]chain.Config{1: cfg}}
}

func TestCountsMustLieWithinThoseOfTheStores(t *testing.T) {
	n := replicas.Census{Below: replicas.Amount{Chunks: 5, Bytes: 50}, Uncopied: replicas.Amount{Chunks: 3, Bytes: 30}}
	for count, ok := range map[[2]int64]bool{{5, 50}: true, {3, 30}: true, {6, 50}: false, {2, 30}: false, {4, 29}: false, {4, 51}: false} {
		require.Equal(t, ok, checkCounts(&adminapi.Status{ChunksBelow: count[0], BytesBelow: count[1]}, n) == nil, count)
	}
}

func TestSpreadIsJudgedByTheDisksOfTheHosts(t *testing.T) {
	host := func(stores ...byte) *harness.Node {
		n := &harness.Node{Host: &harness.Host{}}
		for _, s := range stores {
			n.Disks = append(n.Disks, &harness.Disk{Store: chain.StoreID{s}})
		}
		return n
	}
	nodes := []*harness.Node{host(1, 2), host(3), host(4)}
	require.NoError(t, checkSpread(mapWith(1, 3, 4), nodes))
	require.ErrorContains(t, checkSpread(mapWith(1, 2, 3), nodes), "3 members on 2 hosts")
	require.ErrorContains(t, checkSpread(mapWith(1, 3, 4, 9), nodes), "4 members on 3 hosts")
	require.ErrorContains(t, checkSpread(mapWith(1, 3, 4), append(nodes, host(5))), "no replica")
}

func TestADirectoryWithASegmentIsNotEmpty(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(dir, "store"), 0o700))
	require.NoError(t, checkEmpty(dir))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "store", "1.seg"), []byte("x"), 0o600))
	require.Error(t, checkEmpty(dir))
}

func TestAnErrorThatReachesAUserFailsTheRun(t *testing.T) {
	u := &users{}
	u.observe(load.Operation{Name: "get"})
	require.NoError(t, u.failure())
	u.observe(load.Operation{Name: "put", Err: errors.New("503")})
	require.ErrorContains(t, u.failure(), "the first is a put")
}

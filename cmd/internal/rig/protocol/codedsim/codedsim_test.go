package codedsim

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"catena/chain/chaintest/mutant"
	"catena/chain/longtest"

	"github.com/stretchr/testify/require"
)

var seeds = flag.Uint64("coded.seeds", 30, "number of seeds of TestSeeds")

func TestSeeds(t *testing.T) {
	longtest.SkipRace(t)
	t.Parallel()
	sums := map[string]int{}
	for seed := uint64(1); seed <= *seeds; seed++ {
		res := Run(seed, Options{})
		require.NoError(t, res.Err, "go run ./cmd/sim -kind coded -seed %d -trace", seed)
		for field, n := range reflect.ValueOf(res.Counts).Fields() {
			sums[field.Name] += int(n.Int())
		}
	}
	t.Log(sums)
	for name, n := range sums {
		require.Greater(t, n, int(*seeds)/5, "the runs must exercise what the invariants cover: %s", name)
	}
}

func TestSeedsOfWideCodes(t *testing.T) {
	longtest.SkipRace(t)
	t.Parallel()
	fullLosses := 0
	for seed := uint64(1); seed <= max(*seeds/3, 10); seed++ {
		res := Run(seed, Options{Wide: true})
		require.NoError(t, res.Err, "go run ./cmd/sim -kind coded-wide -seed %d -trace", seed)
		if res.Code.M > 2 {
			fullLosses += res.FullLosses
		}
	}
	require.Positive(t, fullLosses, "no run has lost three or four stores at once")
}

func TestNoWriteThatBeginsAfterTheFenceSucceeds(t *testing.T) {
	longtest.SkipRace(t)
	t.Parallel()
	lateWrites := 0
	for seed := uint64(1); seed <= max(*seeds/2, 60); seed++ { // a few seeds have most late writes
		res := Run(seed, Options{Leave: true})
		require.NoError(t, res.Err, "seed %d", seed)
		lateWrites += res.LateWrites
	}
	require.Greater(t, lateWrites, 30, "too few writes have met the fence")
}

func TestASeedIsReplayable(t *testing.T) {
	t.Parallel()
	for seed := range uint64(3) {
		require.Equal(t, Run(seed, Options{TraceLines: 1000}), Run(seed, Options{TraceLines: 1000}))
	}
}

func explore(name string) Explored {
	i := slices.IndexFunc(Scopes(), func(s Scope) bool { return s.Name == name })
	return Explore(Scopes()[i], 1<<20, time.Now().Add(time.Hour))
}

func TestSmallScopesAreExhausted(t *testing.T) {
	longtest.SkipRace(t)
	t.Parallel()
	for _, s := range Scopes()[:4] {
		res := explore(s.Name)
		t.Log(res)
		require.True(t, res.Exhausted, "%s\n%s", res, strings.Join(res.Story, "\n"))
		require.Greater(t, res.States, 500)
	}
}

var rules = mutant.Patches{Root: "../../../../..", Dir: "cmd/internal/rig/protocol/codedsim/testdata/rules"}

// mutants has the patches that break a rule of chain/CODING.md. The search for a failing seed begins at the given one, which only
// saves time. It is 0 if the bug takes hundreds of seeds. scope is empty if the explorer cannot find the bug quickly.
var mutants = map[string]struct {
	seed  uint64
	scope string
}{
	"OneGeneration":        {6, "2+1-c1-r1"},
	"NewestEpoch":          {21, "2+1-c1-r1"},
	"Fence":                {4, "2+1-c1-r1"},
	"ListAfterFence":       {0, "2+1-c1-r1"},
	"EnoughLists":          {6, "2+1-c1-r1"},
	"CompleteLists":        {1, ""},
	"DecodeUnreferenced":   {1, "2+1-c1-r1"},
	"AwaitAcknowledged":    {11, "2+1-c1-r1"},
	"PendingUntilComplete": {1, "2+1-c1-r1"},
	"CompleteInEpoch":      {21, "2+1-c1-r2"},
	"ReturnIsPending":      {1, "2+1-c1-r2"},
	"OldMembersKeep":       {1, ""},
	"OnePositionPerStore":  {1, ""},
	"WitnessIsComplete":    {1, "2+1-c1-r1"},
	"WitnessOfGeneration":  {49, "2+1-c1-r1"},
	"WitnessFromRefusal":   {26, "2+1-c1-r1"},
	"WitnessHasStayed":     {0, "2+1-c1-r2"},
	"RebuildFromK":         {0, "2+1-c1-r2"},
}

// mutantSeeds is the number of seeds within which a bug must be caught.
const mutantSeeds = 500

// TestMutantsAreCaught runs itself in a binary with all patches, once for each.
func TestMutantsAreCaught(t *testing.T) {
	longtest.SkipRace(t)
	longtest.Skip(t)
	if name := mutant.Active(); name != "" {
		requireCaught(t, name)
		return
	}
	t.Parallel()
	names, err := rules.Names()
	require.NoError(t, err)
	require.Len(t, names, len(mutants))
	bin, err := rules.Build("cmd/internal/rig/protocol/codedsim", t.TempDir())
	require.NoError(t, err)
	for _, name := range names {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cmd := exec.CommandContext(t.Context(), bin, "-test.run=^TestMutantsAreCaught$")
			cmd.Env = append(os.Environ(), mutant.Env+"="+name)
			out, err := cmd.CombinedOutput()
			require.NoError(t, err, "%s", out)
			require.Contains(t, string(out), "caught ")
			t.Logf("%s", out)
		})
	}
}

func requireCaught(t *testing.T, name string) {
	require.Contains(t, mutants, name)
	m := mutants[name]
	require.NoError(t, Run(m.seed, Options{NoFaults: true}).Err, "without faults")
	if m.scope != "" {
		res := explore(m.scope)
		require.Error(t, res.Err, "%s", res)
		fmt.Printf("caught in %d actions by %s\n", len(res.Story), res)
	}
	for seed := m.seed; seed != 0; seed++ {
		require.Less(t, seed, m.seed+mutantSeeds, "no seed catches the bug")
		if res := Run(seed, Options{}); res.Err != nil {
			fmt.Println("caught by", res)
			return
		}
	}
}

package chaintest

import (
	"flag"
	"maps"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"catena/chain/chaintest/mutant"
	"catena/chain/longtest"

	"github.com/stretchr/testify/require"
)

// rules has a patch for each rule of the protocol, which removes it.
var rules = mutant.Patches{Root: "../..", Dir: "chain/testdata/rules"}

// removalDir contains the binary with the patches.
var removalDir string

func TestMain(m *testing.M) {
	code := m.Run()
	os.RemoveAll(removalDir)
	os.Exit(code)
}

// removed runs the calling test again, in a process in which the protocol lacks a rule. There it
// returns true. In the original process it returns false, after the other one has passed.
func removed(t *testing.T, name string) bool {
	t.Helper()
	if mutant.Active() != "" {
		return true
	}
	longtest.Skip(t)
	bin, err := removalBinary()
	require.NoError(t, err)
	var pattern []string
	for part := range strings.SplitSeq(t.Name(), "/") {
		pattern = append(pattern, "^"+regexp.QuoteMeta(part)+"$")
	}
	args := []string{"-test.v", "-test.timeout=5m", "-test.run=" + strings.Join(pattern, "/")}
	flag.Visit(func(f *flag.Flag) {
		if !strings.HasPrefix(f.Name, "test.") {
			args = append(args, "-"+f.Name+"="+f.Value.String())
		}
	})
	cmd := exec.CommandContext(t.Context(), bin, args...)
	cmd.Env = append(os.Environ(), mutant.Env+"="+name)
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "without the rule %s:\n%s", name, out)
	require.Contains(t, string(out), "--- PASS: "+t.Name()+" ")
	t.Logf("without the rule %s:\n%s", name, out)
	return false
}

// removalBinary compiles the binary with the patches.
var removalBinary = sync.OnceValues(func() (string, error) {
	var err error
	if removalDir, err = os.MkdirTemp("", "chaintest"); err != nil {
		return "", err
	}
	return rules.Build("chain/chaintest", removalDir)
})

// TestEveryRuleHasAMutant checks that a simulation runs with each patch.
func TestEveryRuleHasAMutant(t *testing.T) {
	tested := map[string]bool{
		"ReviewAtStart":    true, // TestDataRollbackMutantIsCaught
		"TruncationSynced": true, // TestExploreMutants; it takes thousands of seeds
	}
	for _, m := range indexMutants {
		tested[m.rule] = true
	}
	for _, name := range slices.Concat(indexRollbackMutants, snapshotMutants, dataMutants, splitMutants) {
		tested[name] = true
	}
	names, err := rules.Names()
	require.NoError(t, err)
	require.ElementsMatch(t, names, slices.Collect(maps.Keys(tested)))
}

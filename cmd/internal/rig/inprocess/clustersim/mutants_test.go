package clustersim

import (
	"os"
	"os/exec"
	"path"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain/chaintest/mutant"
	"catena/chain/longtest"
)

// Each seeded bug of the durability path must fail a test.
func TestMutantsAreCaught(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	bugs := mutant.Patches{Root: "../../../../..", Dir: "objectd/testdata/bugs"}
	bin, err := bugs.Build("cmd/internal/rig/inprocess/clustersim", t.TempDir())
	require.NoError(t, err)
	for bug, run := range map[string]string{
		"AckBeforeSync":       "TestPowerCuts/keep0",
		"JoinerCopiesNothing": "TestDiskFailsWhileRunning/0",
	} {
		t.Run(bug, func(t *testing.T) {
			cmd := exec.CommandContext(t.Context(), bin, "-test.timeout=10m", "-test.run="+run)
			cmd.Env = append(os.Environ(), mutant.Env+"="+bug)
			out, err := cmd.CombinedOutput()
			require.Error(t, err, "the build with %s passes %s", bug, run)
			require.Contains(t, string(out), "--- FAIL: "+path.Dir(run), "the test failed for another reason:\n%s", out)
		})
	}
}

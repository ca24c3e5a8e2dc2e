package clustersim

import (
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain/longtest"
)

// Each of these builds lacks one rule of the protocol, and a test must detect it.
func TestMutantsAreCaught(t *testing.T) {
	longtest.Skip(t)
	longtest.SkipRace(t)
	for tag, run := range map[string]string{
		"mutant_ack_before_sync":       "TestPowerCuts/keep0",
		"mutant_joiner_copies_nothing": "TestDiskFailsWhileRunning/0",
	} {
		t.Run(tag, func(t *testing.T) {
			cmd := exec.Command("go", "test", "-count=1", "-tags", tag, "-run", run, ".")
			out, err := cmd.CombinedOutput()
			require.Error(t, err, "the build with %s passes %s", tag, run)
			require.Contains(t, string(out), "--- FAIL: "+run[:10], "the test failed for another reason:\n%s", out)
		})
	}
}

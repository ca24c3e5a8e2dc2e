package clustersim

import (
	"fmt"
	"os"
	"testing"

	"catena/chain/longtest"
)

// TestTrial runs seeds of the cluster campaign. cmd/sim runs it once for each seed, and reads the line with the verdict.
func TestTrial(t *testing.T) {
	longtest.SkipRace(t)
	for i := range rounds(t, 1) {
		cfg := TrialConfig{Seed: seed(t) + uint64(i), NoFaults: os.Getenv("CLUSTERSIM_NO_FAULTS") != "", Logger: logger()}
		t.Run(fmt.Sprint(cfg.Seed), func(t *testing.T) {
			bubble(t, func(t *testing.T) {
				cfg.Log = t.Logf
				if err := RunTrial(cfg); err != nil {
					t.Fatalf("verdict: %v", err)
				}
			})
		})
	}
}

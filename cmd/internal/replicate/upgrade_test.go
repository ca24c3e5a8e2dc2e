package replicate_test

import (
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/replicate"
	"catena/cmd/internal/replicate/rule"
)

func beforeUpgrade(c *replicate.Config) { c.Feature = func() uint32 { return chain.FeatureSwitch - 1 } }

func TestATargetGetsItsRecordAtTheUpgrade(t *testing.T) {
	eachKind(t, func(t *testing.T, w *world) {
		var level atomic.Uint32
		level.Store(chain.FeatureSwitch - 1)
		w.restart(func(c *replicate.Config) { c.Feature = level.Load })
		var records atomic.Int64
		w.refuseIf(0, "", func(r *http.Request) bool { return isRecordWrite(r) && records.Add(1) < 0 })
		w.copied("v", rule.Rule{})
		w.awaitRest()
		require.Contains(t, strings.Join(w.status().Warnings, " "), "`catena upgrade`")
		require.Zero(t, records.Load())

		level.Store(chain.FeatureSwitch)
		w.await(func(s status) bool { return len(s.Warnings) == 0 })
		require.NotZero(t, records.Load())
		w.from.do("PUT k", "later")
		w.requireEqual()
	})
}

func TestAReplicaKeepsNoRecordBeforeItsOwnUpgrade(t *testing.T) {
	w := newWorld(t, catena)
	w.to().feature.Store(chain.FeatureSwitch - 1)
	w.copied("v", rule.Rule{})
	w.awaitRest()
	require.Contains(t, strings.Join(w.status().Warnings, " "), "`catena upgrade`")
	w.to().feature.Store(chain.FeatureSwitch)
	w.await(func(s status) bool { return len(s.Warnings) == 0 })
}

func TestBeforeTheUpgradeAReplicaIsSearchedAtEachStart(t *testing.T) {
	w := newWorld(t, catena)
	w.restart(beforeUpgrade)
	w.copied("old", rule.Rule{})
	w.awaitRest()
	w.stop()
	w.plant("lost", time.Now())
	w.restart(beforeUpgrade)
	w.requireHeld("lost", `"k"`)
}

func TestBeforeTheUpgradeASiteYieldsToAnotherWriter(t *testing.T) {
	t.Parallel()
	for name, isFromOlderRelease := range map[string]bool{"added here": false, "added by an older release": true} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, plain)
			w.restart(beforeUpgrade)
			w.copied("old", rule.Rule{})
			w.stop()
			if isFromOlderRelease {
				w.setWriterState(w.mustFind().ID, nil)
			}
			w.to().do("PUT "+recordName, "x", "X-Amz-Meta-Catena-Writer", otherWriter)
			w.restart(beforeUpgrade)
			w.requireHeld("old", "another site")

			require.Empty(t, w.add(rule.Rule{}).HeldReason)
			w.from.do("PUT k", "new")
			w.requireEqual()
			require.Equal(t, "x", w.to().read(recordName))
		})
	}
}

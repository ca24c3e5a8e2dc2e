package replicate_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain/tablet"
	"catena/cmd/internal/replicate/rule"
)

func TestVerifyCountsVersionsThatOnlyTheTargetHas(t *testing.T) {
	t.Parallel()
	for name, prunes := range map[string]bool{"a single replica keeps them": false, "a standby hides them": true} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, catena)
			w.from.enableVersions()
			w.from.do("PUT equal", "v")
			w.from.do("PUT version", "v")
			w.add(rule.Rule{})
			ids := map[string]string{"key": w.from.do("PUT key", "v"), "version": w.from.do("PUT version", "w")}
			w.requireEqual()
			if prunes {
				r := w.replication(rule.Rule{Deletes: true})
				r.Prune = true
				_, err := w.put(r)
				require.NoError(t, err)
				w.awaitComplete()
			}
			w.stop()
			for key, id := range ids {
				w.from.do("DELETE "+key+"?versionId="+id, "")
			}
			w.dropRows()
			w.restart(nil)
			w.awaitComplete()

			job := w.verify(true)
			if !prunes {
				require.Empty(t, job.Findings)
				require.EqualValues(t, 2, job.OnlyThere)
				return
			}
			require.Equal(t, []string{"key", "version"}, keysOf(job.Findings))
			w.awaitEqual()
			require.Empty(t, w.verify(true).Findings)
		})
	}
}

// dropRows removes the change rows without starting a resync.
func (w *world) dropRows() {
	feeds, err := w.from.backend.Subscribers(w.t.Context(), bucket)
	require.NoError(w.t, err)
	_, err = w.from.backend.EditAllChanges(w.t.Context(), feeds[0].ID(), tablet.EditRemove)
	require.NoError(w.t, err)
}

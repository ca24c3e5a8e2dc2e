package keyring

import (
	"encoding/hex"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/secrets/keys"
	"catena/cmd/internal/secrets/rootkey"
)

// In a cluster, the node that got the command never returns.
func TestACrashAtAnyStepLosesNothing(t *testing.T) {
	for _, size := range []int{1, 4} {
		for steps, crashed := 1, true; crashed; steps++ {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, size, outsideKey(t, "a"))
				before := w.nodes[0].Current()
				w.locked(func() { w.stepsLeft = steps })
				err := w.nodes[0].replace(newSecret)
				w.killAll()
				w.locked(func() { crashed, w.stepsLeft = w.stepsLeft <= 0, 0 })
				left := w.nodes[min(1, size-1):]
				w.start(left...)
				w.requireAgreement(left...)
				require.Equal(t, err == nil, left[0].Current().Supersedes(before), "crash at step %d", steps)

				require.NoError(t, left[0].replace(newSecret))
				w.requireAgreement(left...)
				require.Equal(t, before.FirstAccount(), left[0].FirstAccount())
				require.NotContains(t, w.exposed(), firstPair.Secret)
				require.NotContains(t, w.exposed(), hex.EncodeToString(left[0].Secrets()[0][:]))
			})
		}
	}
}

func TestConcurrentReplacementsAgree(t *testing.T) {
	for range 20 {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 4, rootkey.Set{})
			var errPair, errSecret error
			var calls sync.WaitGroup
			calls.Go(func() { errPair = w.nodes[0].replace(newPair) })
			calls.Go(func() { errSecret = w.nodes[3].replace(newSecret) })
			calls.Wait()
			w.requireAgreement(w.nodes...)
			k := w.nodes[1].Current()
			require.Equal(t, errPair == nil, k.Access == newPair.AccessKey)
			require.Equal(t, errSecret == nil, len(k.Former) == 1)
		})
	}
}

func TestAReturningNodeCatchesUpWhateverPairItsSettingsHave(t *testing.T) {
	second := keys.Pair{Access: newPair.AccessKey, Secret: newPair.SecretKey}
	for _, given := range []keys.Pair{{}, firstPair, second} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 4, outsideKey(t, "a"))
			late := w.nodes[2]
			late.kill()
			require.NoError(t, w.nodes[0].replace(newPair))
			require.NoError(t, w.nodes[3].replace(newSecret))
			late.given = given
			w.start(late)
			w.requireAgreement(w.nodes...)
			require.Equal(t, second, late.Current().Pair)
			require.Equal(t, given == firstPair, late.state().HasOldPair)
			require.NotContains(t, w.exposed(), second.Secret, "a certificate must not suffice to fetch readable keys")

			late.given = keys.NewPair()
			w.start(late)
			require.ErrorContains(t, late.Err(), "differ from the cluster's")
		})
	}
}

func TestANodeThatCannotOpenTheNewKeysRefusesTheOldOnes(t *testing.T) {
	for _, startsAlone := range []bool{false, true} {
		file := filepath.Join(t.TempDir(), "key")
		missing, err := rootkey.Load(rootkey.Settings{KeyFile: file})
		require.NoError(t, err)
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 3, rootkey.Set{})
			others, late := w.nodes[:2], w.nodes[2]
			late.kill()
			others[0].root, others[1].root, late.root = outsideKey(t, "a"), outsideKey(t, "a"), missing
			w.start(others...)
			require.NoError(t, others[0].replace(newPair))
			if startsAlone {
				w.killAll()
			}
			w.start(late)
			require.Equal(t, startsAlone, isClosed(late.Usable()))
			w.start(others...)
			require.ErrorContains(t, late.Err(), others[0].Current().SealedBy())

			require.NoError(t, os.WriteFile(file, []byte(strings.Repeat("a", 64)), 0o600))
			settle()
			w.requireAgreement(w.nodes...)
		})
	}
}

func TestAnExcludedNodeGetsNoKeys(t *testing.T) {
	for _, exclude := range []func(*chain.Map){
		func(m *chain.Map) { m.Nodes = m.Nodes[:3] },
		func(m *chain.Map) { m.Nodes[3].Trust.Locked = true },
		func(m *chain.Map) { m.Nodes[3].Roles = chain.RoleStore },
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 4, rootkey.Set{})
			w.locked(func() { w.editMap(func(m *chain.Map) { m.Nodes = slices.Clone(m.Nodes); exclude(m) }) })
			require.NoError(t, w.nodes[0].replace(newSecret))
			w.requireAgreement(w.nodes[:3]...)
			require.Len(t, w.nodes[3].Secrets(), 1)
			require.ErrorContains(t, w.nodes[3].Problem(), "lacks generation 1")
		})
	}
}

func TestKeysThatTheMapDoesNotNameAreRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3, rootkey.Set{})
		require.NoError(t, w.nodes[0].replace(newSecret))
		other, err := w.nodes[0].derive(t.Context(), w.nodes[0].Current(), newPair, 2)
		require.NoError(t, err)
		offer, err := other.Marshal()
		require.NoError(t, err)
		_, err = w.nodes[0].call(t.Context(), w.nodes[1].id, Request{Mark: w.currentMap().Keys, Offer: offer})
		require.ErrorContains(t, err, "not those that the masters' map names")
	})
}

func TestRefusals(t *testing.T) {
	for want, prepare := range map[string]func(*world){
		"most nodes with a voter":   func(w *world) { w.nodes[1].kill(); w.nodes[2].kill() },
		"catena upgrade":            func(w *world) { w.setFeature(chain.FeatureSecrets - 1) },
		"same outside KMS root key": func(w *world) { w.nodes[3].root = outsideKey(t, "a"); w.start(w.nodes[3]) },
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 4, rootkey.Set{})
			prepare(w)
			var refusal *adminapi.Refusal
			require.ErrorAs(t, w.nodes[0].replace(newPair), &refusal)
			require.Contains(t, refusal.Reason, want)
			w.start(w.nodes...)
			w.requireAgreement(w.nodes...)
			require.Equal(t, firstPair, w.nodes[0].Current().Pair)
		})
	}
}

func (w *world) setFeature(level uint32) {
	w.locked(func() { w.editMap(func(m *chain.Map) { m.Feature = level }) })
	settle()
}

func TestLostKeysAreGivenUpOnlyIfNoNodeCanHaveThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 3, rootkey.Set{})
		n := w.nodes[0]
		n.kill()
		require.NoError(t, w.nodes[1].replace(newSecret))
		w.killAll()
		w.start(n)
		require.True(t, n.IsOutdated())
		require.ErrorContains(t, n.replace(newSecret), "may have newer ones")
		w.locked(func() { w.editMap(func(m *chain.Map) { m.Nodes = m.Nodes[:1] }) })
		require.NoError(t, n.replace(newSecret))
		require.NoError(t, n.Problem())
	})
}

func TestWithoutItsRootKeyANodeWaitsAndChangesNothing(t *testing.T) {
	file := filepath.Join(t.TempDir(), "key")
	missing, err := rootkey.Load(rootkey.Settings{KeyFile: file})
	require.NoError(t, err)
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1, outsideKey(t, "a"))
		n, files := w.nodes[0], w.exposed()
		n.given = keys.NewPair()
		for _, n.root = range []rootkey.Set{{}, outsideKey(t, "b"), missing} {
			w.start(n)
			require.ErrorContains(t, n.Settle(t.Context()), n.Current().SealedBy())
			require.NoError(t, n.Remove("1a/keys"))
			require.NoError(t, n.CopyTo("1a"))
			require.Equal(t, files, w.exposed())
		}
		require.NoError(t, os.WriteFile(file, []byte(strings.Repeat("a", 64)), 0o600))
		settle()
		w.requireAgreement(n)
		require.Equal(t, n.given, n.Current().Pair, "the settings of the only node still replace its pair")
		require.NotContains(t, w.exposed(), n.given.Secret)
	})
}

func TestAllFilesMoveToAnOutsideKeyAndBack(t *testing.T) {
	file := filepath.Join(t.TempDir(), "key")
	require.NoError(t, os.WriteFile(file, []byte(strings.Repeat("a", 64)), 0o600))
	back, err := rootkey.Load(rootkey.Settings{Key: "local", OldKeyFile: file})
	require.NoError(t, err)
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1, rootkey.Set{})
		n, plaintexts := w.nodes[0], func() int { return strings.Count(w.exposed(), firstPair.Secret) }
		w.locked(func() { w.files["1a/keys.old"], w.files["1b/keys.old"] = w.files["1a/keys"], w.files["1a/keys"][1:] })
		w.setFeature(chain.FeatureEncryption - 1)
		n.root = outsideKey(t, "a")
		w.start(n)
		require.Equal(t, 4, plaintexts(), "the previous release must be able to read the files")
		w.setFeature(chain.FeatureEncryption)
		require.Zero(t, plaintexts())

		sealed := w.exposed()
		require.NoError(t, n.Reseal(t.Context()))
		require.NotEqual(t, sealed, w.exposed())
		n.root = back
		w.start(n)
		require.Equal(t, 4, plaintexts())
		w.requireAgreement(n)
	})
}

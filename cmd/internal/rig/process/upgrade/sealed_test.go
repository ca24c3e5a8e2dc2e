//go:build upgrade

package upgrade

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
)

// A new cluster secret ends the sessions in the ledger, so it is not among the features.
func TestKeysOfAReleaseAreSealedAndReplaced(t *testing.T) {
	t.Parallel()
	all, keyFile := releases(t), filepath.Join(t.TempDir(), "key")
	require.NoError(t, os.WriteFile(keyFile, []byte(strings.Repeat("5e", 32)), 0o600))
	newest, withKey := all[len(all)-1], "--kms-key-file="+keyFile
	h, l := newHost(t, 1), &ledger{}
	h.start(newest)
	newWriter(h, l).writeUsers()
	if newest.level < chain.FeatureEncryption {
		h.start(today, withKey)
		require.Contains(t, h.run("secrets"), "not sealed")
		h.start(newest)
	}
	h.start(today, withKey)
	h.run("upgrade")
	require.NotContains(t, h.run("secrets", "replace", "cluster-secret"), "not sealed")
	h.start(today, withKey)
	for _, f := range slices.DeleteFunc(l.facts, func(f fact) bool { return f.request.keys != nil && f.request.keys.SessionToken != "" }) {
		require.Equal(t, f.answer, h.answer(f.request), f.request.target)
	}
}

package datadir

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/chain"
)

// A stray file that counted as a store's would let a stale directory start alone.
func FuzzOnlyItsOwnFilesEnterTheWitness(f *testing.F) {
	own := witnessPrefix(0xab, chain.StoreID{0xcd}) + "0"
	for _, name := range []string{own, own + "~", own + "0", own[1:], strings.ToUpper(own), "." + own, "lost+found"} {
		f.Add(name)
	}
	form := regexp.MustCompile(`^[0-9a-f]{16}-[0-9a-f]{32}-(0|-?[1-9]\d*)$`)
	f.Fuzz(func(t *testing.T, name string) {
		dir := t.TempDir()
		if name != filepath.Base(name) {
			t.Skip("it is a path")
		}
		if err := os.WriteFile(filepath.Join(dir, name), nil, 0o600); err != nil {
			t.Skip("no file can have that name")
		}
		listed := readWitness(dir)
		for token, stores := range listed {
			require.Regexp(t, form, name)
			require.True(t, strings.HasPrefix(name, witnessPrefix(token, stores[0])))
		}
		if form.MatchString(name) && strings.HasSuffix(name, "-0") { // without a time of creation, it cannot be taken for a copy
			require.Len(t, listed, 1)
		}
	})
}

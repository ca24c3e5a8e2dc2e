package fsck

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestOutageIsAwaitedOnlyOnce(t *testing.T) {
	withFixture(t, func(f *fixture) {
		f.before = func(Request) error { return errors.New("down") }
		began := time.Now()
		r := f.check(1, twoDays).Run(f.t.Context())
		require.Greater(f.t, len(r.Unchecked), 2)
		require.Less(f.t, time.Since(began), 30*time.Second)
	})
}

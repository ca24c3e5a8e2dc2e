package pointintime_test

import (
	"runtime"
	"testing"
	"weak"

	"github.com/stretchr/testify/require"

	"catena/chain/tablet"
	"catena/cmd/internal/replicate/standby/pointintime"
)

func TestLaterVersionsAreNotHeld(t *testing.T) {
	k := pointintime.NewKeyRows(1)
	later := &tablet.Object{Rev: 1, VersionID: "later", Trace: tablet.Trace{Since: 2}}
	held := weak.Make(later)
	k.AddLive(later)
	runtime.GC()
	require.Nil(t, held.Value())
	require.Equal(t, []string{"later"}, k.Steps().Remove)
}

package logging

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestHoldDelaysOnlyRoutineRecords(t *testing.T) {
	for _, isShown := range []bool{true, false} {
		var out strings.Builder
		log, hold := NewHold(slog.New(slog.NewTextHandler(&out, nil)))
		log.With("store", 7).Info("routine")
		log.Warn("trouble")
		require.NotContains(t, out.String(), "routine")
		require.Contains(t, out.String(), "trouble")
		if !isShown {
			hold.Discard()
		}
		hold.Show()
		log.Info("later")
		require.Equal(t, isShown, strings.Contains(out.String(), "msg=routine store=7"))
		require.Contains(t, out.String(), "later")
	}
}

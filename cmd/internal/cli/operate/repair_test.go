package operate

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/base/input"
)

// FuzzRepairSettings checks that the flags accept what `catena repair` prints, and that no number selects a default.
func FuzzRepairSettings(f *testing.F) {
	for _, text := range []string{"60", "60 %", "0", "256", "100MiB/s", "1.5 GB", "None", "30m", "1ms", "9999w", "-1"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		roundTrip(t, text, parseShare, func(n uint8) string { return fmt.Sprintf("%d%%", n) })
		roundTrip(t, text, parseSeconds, func(n uint32) string { return (time.Duration(n) * time.Second).String() })
		roundTrip(t, text+"/s", parseCap, func(n int64) string { return input.Size(n).String() + "/s" })
	})
}

func roundTrip[T any](t *testing.T, text string, parse func(string) (T, error), format func(T) string) {
	v, err := parse(text)
	if err != nil {
		return
	}
	require.Positive(t, v)
	again, err := parse(format(v))
	require.NoError(t, err)
	require.Equal(t, v, again)
}

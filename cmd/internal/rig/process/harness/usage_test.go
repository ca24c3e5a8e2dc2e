package harness

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPeakMemory(t *testing.T) {
	peak, err := peakMemory("Name:\tcatena\nVmPeak:\t  999 kB\nVmHWM:\t    2048 kB\nVmRSS:\t    1024 kB\n")
	require.NoError(t, err)
	require.EqualValues(t, 2<<20, peak)
	_, err = peakMemory("Name:\tcatena\nState:\tZ (zombie)\n")
	require.Error(t, err)
}

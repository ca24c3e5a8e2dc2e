package main

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTraceOfOneSeed(t *testing.T) {
	for kind, text := range map[string]string{"index": "epoch 0.1", "data": "epoch 0.1 serving", "coded": "the faults end"} {
		t.Run(kind, func(t *testing.T) {
			var out, errOut bytes.Buffer
			require.Zero(t, run([]string{"-kind", kind, "-seed", "1", "-trace"}, &out, &errOut), errOut.String())
			require.Contains(t, out.String(), text)
			require.Contains(t, out.String(), "seed 1: <nil>")
			out.Reset()
			require.Zero(t, run([]string{"-kind", kind, "-seed", "1"}, &out, &errOut))
			require.NotContains(t, out.String(), text)
		})
	}
}

func TestACampaignPrintsWhereToContinue(t *testing.T) {
	var out, errOut bytes.Buffer
	require.Zero(t, run([]string{"-kind", "data", "-first", "7", "-seeds", "3"}, &out, &errOut), errOut.String())
	require.Equal(t, "data: 3 seeds passed, starting at 7; continue with -first 10\n", out.String())
}

package main

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestBatchesCountOnlyPassedSeeds(t *testing.T) {
	var batches [][2]uint64
	run := func(first, n uint64) error {
		if batches = append(batches, [2]uint64{first, n}); first > 300 {
			return errors.New("lost")
		}
		return nil
	}
	n, err := runBatches(options{seeds: 230, workers: 1, minutes: 10}, 8, run)
	require.NoError(t, err)
	require.EqualValues(t, 230, n)
	require.Equal(t, [][2]uint64{{8, 100}, {108, 100}, {208, 30}}, batches)
	n, err = runBatches(options{workers: 1, minutes: 10}, 8, run)
	require.EqualError(t, err, "lost")
	require.EqualValues(t, 300, n)
}

func TestVerdictOfSequences(t *testing.T) {
	const out = "=== RUN   TestCrashSequences/7\n=== RUN   TestCrashSequences/8\n"
	require.NoError(t, sequencesError(out, 2, nil))
	require.ErrorContains(t, sequencesError(out, 3, nil), "2 of 3 sequences")
	require.Regexp(t, `(?s)^seed 8: .*panic`, sequencesError(out+"panic", 2, errors.New("exit status 2")).Error())
}

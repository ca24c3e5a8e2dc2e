package main

import (
	"errors"
	"os"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSeededBugsAreListed(t *testing.T) {
	const root = "../.."
	names, err := bugsNamed(root, "")
	require.NoError(t, err)
	require.GreaterOrEqual(t, len(names), 10)
	doc, err := os.ReadFile(root + "/" + clustersimDir + "/CAMPAIGN.md")
	require.NoError(t, err)
	for _, name := range slices.Concat(names, missedBugs) {
		require.Contains(t, string(doc), "| `"+name+"` |")
	}
	_, err = bugsNamed(root, names[0]+",Typo")
	require.ErrorContains(t, err, `no bug "Typo"`)
}

func TestVerdictOfATrial(t *testing.T) {
	exit := errors.New("exit status 1")
	require.NoError(t, trialError("    --- PASS: TestTrial/7 (3.1s)\nPASS\n", nil))
	require.EqualError(t, trialError("testing: warning: no tests to run\nPASS\n", nil), "no trial has run")
	require.EqualError(t, trialError("    trial_test.go:17: verdict: wrong bytes\n  more\n", exit), "wrong bytes")
	require.EqualError(t, trialError("panic: test timed out\n\ngoroutine 1\n", exit), "panic: test timed out")
	require.Equal(t, exit, trialError("", exit))
}

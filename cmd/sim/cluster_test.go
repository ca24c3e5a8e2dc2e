package main

import (
	"errors"
	"os"
	"path/filepath"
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
	require.ErrorIs(t, trialError("testing: warning: no tests to run\nPASS\n", nil), errNoVerdict)
	require.EqualError(t, trialError("    trial_test.go:17: verdict: wrong bytes\n  more\n", exit), "wrong bytes")
	require.EqualError(t, trialError("panic: test timed out\n\ngoroutine 1\n", exit), "panic: test timed out")
	require.ErrorIs(t, trialError("", exit), exit)
}

func TestAKilledTestCatchesNoBug(t *testing.T) {
	binary := filepath.Join(t.TempDir(), "killed")
	require.NoError(t, os.WriteFile(binary, []byte("#!/bin/sh\nkill $$\n"), 0o700))
	h := &hunt{binary: binary}
	for _, bug := range []string{"SealWithoutReply", "GoneHostAdmitted"} { // of the campaign, and of a scenario
		_, _, err := h.search(bug)
		require.ErrorIs(t, err, errNoVerdict, bug)
	}
}

package main

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestExploreOneScope(t *testing.T) {
	var out, errOut bytes.Buffer
	require.Zero(t, run([]string{"-kind", "explore", "-scope", "abc-drain"}, &out, &errOut), errOut.String())
	require.Regexp(t, `^scope abc-drain: \d+ states, .*: exhausted\n$`, out.String())

	out.Reset()
	require.Zero(t, run([]string{"-kind", "explore", "-scope", "abc-drain", "-states", "500"}, &out, &errOut), errOut.String())
	require.Regexp(t, `^scope abc-drain: 50\d states, .*: cut\n$`, out.String())
}

func TestExploreUnknownScope(t *testing.T) {
	var out, errOut bytes.Buffer
	require.Equal(t, 1, run([]string{"-kind", "explore", "-scope", "nowhere"}, &out, &errOut))
	require.Contains(t, errOut.String(), `no scope "nowhere"; there are a-join, `)
	require.Equal(t, 2, run([]string{"-kind", "explore", "-states", "0"}, &out, &errOut))
}

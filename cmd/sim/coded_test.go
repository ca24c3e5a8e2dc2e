package main

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestExploreOneCodedScope(t *testing.T) {
	var out, errOut bytes.Buffer
	require.Zero(t, run([]string{"-kind", "explore-coded", "-scope", "2+1-c1-r1"}, &out, &errOut), errOut.String())
	require.Regexp(t, `^scope 2\+1-c1-r1: \d+ states, .*: exhausted\n$`, out.String())

	out.Reset()
	require.Zero(t, run([]string{"-kind", "explore-coded", "-scope", "2+1-c1-r1", "-states", "500"}, &out, &errOut), errOut.String())
	require.Regexp(t, `: 50\d states, .*: cut\n$`, out.String())

	require.Equal(t, 1, run([]string{"-kind", "explore-coded", "-scope", "nowhere"}, &out, &errOut))
	require.Contains(t, errOut.String(), `no scope "nowhere"; there are 2+1-c1-r1, `)
}

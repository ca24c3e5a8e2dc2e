package main

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlySmallMachinesGetSpareThreads(t *testing.T) {
	require.Equal(t, minProcs, maxProcsFor(2, 2, ""))
	require.Equal(t, 16, maxProcsFor(16, 16, ""))
	require.Equal(t, 2, maxProcsFor(2, 2, "2"))
	require.Equal(t, 2, maxProcsFor(2, 16, ""), "a container with a CPU limit")
}

package main

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlySmallMachinesGetSpareThreads(t *testing.T) {
	require.Equal(t, minThreads, threadsFor(2, 2))
	require.Equal(t, 16, threadsFor(16, 16))
	require.Equal(t, 2, threadsFor(2, 16), "a container with a CPU limit")
}

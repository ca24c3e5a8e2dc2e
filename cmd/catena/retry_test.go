package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/cli"
	"catena/cmd/internal/rig/fixture"
)

func TestStatusGivesUpWaiting(t *testing.T) {
	code, out, errOut := command(t, operatorEnv(listen(t, newFakeCluster(), fixture.OperatorKeys(), "")), "status", "--wait", "1ns")
	require.Equal(t, cli.ExitFailed, code)
	require.Empty(t, out)
	require.Contains(t, errOut, "gave up after 1ns: Disk /d2 has failed")
}

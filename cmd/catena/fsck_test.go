package main

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/admin/listener"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/fixture"
)

type partlyCheckedCluster struct{}

func (c partlyCheckedCluster) handlers() []listener.Handler {
	return []listener.Handler{listener.Bind(adminapi.OpFsck, c.Fsck)}
}

func (partlyCheckedCluster) Fsck(_ context.Context, in adminapi.FsckRequest) (adminapi.Fsck, error) {
	return adminapi.Fsck{Job: "j", Done: in.Job == "j", Unchecked: []string{"chain 3: \x1bno answer"}}, nil
}

func TestAnIncompleteFsckFails(t *testing.T) {
	code, out, _ := command(t, operatorEnv(listen(t, partlyCheckedCluster{}, fixture.OperatorKeys(), "")), "fsck")
	require.Equal(t, cli.ExitFailed, code)
	require.Contains(t, out, "not checked: chain 3: ?no answer")
	require.NotContains(t, out, "findings: none")
}

package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/cli"
	"catena/cmd/internal/manage/adminapi"
)

func TestBadSettingsOfRepairAreExplained(t *testing.T) {
	_, env, _ := listenPlanned(t)
	for args, want := range map[string]string{
		"repair set":                      "want --share, --cap or --replace-after",
		"repair set --share 0":            "from 1 to 100",
		"repair set --share 0.6":          "whole percentage",
		"repair set --share 101":          "between 1 and 100",
		"repair set --cap 0":              "or none",
		"repair set --cap 100":            "at least 1MB",
		"repair set --replace-after 30":   "want a duration",
		"repair set --replace-after 31d":  "30 days",
		"node maintain h2 --for 0":        "--end ends",
		"node maintain h2 --for 1h --end": "cannot be combined",
		"node maintain h9":                "catena node list",
	} {
		code, _, errOut := command(t, env, strings.Fields(args)...)
		require.Equal(t, cli.ExitUsage, code, args)
		require.Contains(t, errOut, want, args)
	}
}

func TestStatusMentionsACapWhileCopiesRun(t *testing.T) {
	c, _, succeed := listenPlanned(t)
	c.st.Repair.Cap = 100 << 20
	require.NotContains(t, succeed("status --verbose"), "--cap none")
	c.st.Copies = &adminapi.Copies{Repairs: 1}
	require.Contains(t, succeed("status --verbose"), "A cap limits each disk to 100.0MiB/s")
}

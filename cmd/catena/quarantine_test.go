package main

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"catena/chain"
	"catena/cmd/internal/cli"
	"catena/cmd/internal/manage/adminapi"
	"catena/cmd/internal/rig/fixture"
)

// Quarantine returns two copies on the first store, unless they were dropped. If a chain is
// selected, that chain lacks a member.
func (f *fakeCluster) Quarantine(_ context.Context, s adminapi.Selection, max int) (adminapi.Quarantine, error) {
	out := adminapi.Quarantine{BelowFactor: []chain.ChainID{}, Listed: []adminapi.QuarantinedCopy{}}
	if f.dropped || !s.Store.IsZero() && s.Store.String() != f.st.Stores[0].ID {
		return out, nil
	}
	out.Copies, out.Bytes = 2, 3<<20
	if s.Chain != 0 {
		out.BelowFactor = []chain.ChainID{s.Chain}
	}
	since := time.Date(2026, 11, 25, 12, 0, 0, 0, time.UTC)
	for i := range min(max, 2) {
		out.Listed = append(out.Listed, adminapi.QuarantinedCopy{
			Store: f.st.Stores[0].ID, Chain: 7, Chunk: chain.ChunkID{Ordinal: uint32(i)}.String(), Bytes: 1 << 20, Why: "test",
			Since: since, DropAfter: since.Add(24 * time.Hour), ChainFull: i == 0,
		})
	}
	return out, nil
}

func (f *fakeCluster) DropQuarantined(context.Context, adminapi.Selection, bool) error {
	f.dropped = !f.slow
	return nil
}

// Regression: if a request had no time left to drop a copy, the command printed that the quarantine was empty.
func TestDropWithoutProgressFails(t *testing.T) {
	c := newFakeCluster()
	c.slow = true
	code, out, errOut := command(t, operatorEnv(listen(t, c, fixture.OperatorKeys(), "")), "quarantine", "drop", "--all")
	require.Equal(t, cli.ExitFailed, code, out)
	require.Contains(t, errOut, "copies left: 2")
}

func TestQuarantineCommand(t *testing.T) {
	for _, tt := range []struct {
		args        string
		code        int
		out, errOut string
		dropped     bool
	}{
		{"list", cli.ExitOK, "01ab0000  7      00000000000000000000000000000000:0  1048576  2026-11-25T12:00:00Z  2026-11-26T12:00:00Z", "", false},
		{"list", cli.ExitOK, "(chain lacks a member)", "", false},
		{"list --limit 1", cli.ExitOK, "2 copies (3.0MiB in total); not listed: 1 (--limit)", "", false},
		{"list --limit 0", cli.ExitUsage, "", "--limit is 0, want 1 to 10000", false},
		{"list --json --store 01ab0000", cli.ExitOK, `"drop_after": "2026-11-26T12:00:00Z"`, "", false},
		{"list --store /d2", cli.ExitOK, "no copy in quarantine matches the selection", "", false},
		{"list --store /d2/", cli.ExitOK, "no copy in quarantine matches the selection", "", false},
		{"list --store nowhere", cli.ExitUsage, "", `no store "nowhere"`, false},
		{"drop", cli.ExitUsage, "", "give either --all, or a --store", false},
		{"drop --all --store /d1", cli.ExitUsage, "", "give either --all, or a --store", false},
		{"drop --all --dry-run", cli.ExitOK, "would drop 2 copies (3.0MiB in total), which frees at most that much", "", false},
		{"drop --chain 7 --dry-run", cli.ExitOK, "chains that lack a member: 1", "", false},
		{"drop --chain 7", cli.ExitFailed, "", "--i-accept-data-loss", false},
		{"drop --chain 7 --i-accept-data-loss", cli.ExitOK, "dropped 2 copies", "", true},
		{"drop --store /d1", cli.ExitOK, "dropped 2 copies", "", true},
		{"undo", cli.ExitUsage, "", `unknown command "undo"`, false},
	} {
		c := newFakeCluster()
		env := operatorEnv(listen(t, c, fixture.OperatorKeys(), ""))
		code, out, errOut := command(t, env, append([]string{"quarantine"}, strings.Fields(tt.args)...)...)
		require.Equal(t, tt.code, code, "%s: %s", tt.args, errOut)
		require.Contains(t, out, tt.out, tt.args)
		require.Contains(t, errOut, tt.errOut, tt.args)
		require.Equal(t, tt.dropped, c.dropped, tt.args)
	}
}

// Status used to call a store with copies in quarantine damaged, so an operator could not wait
// until no store was damaged.
func TestQuarantinedCopiesAreNotDamage(t *testing.T) {
	c := newFakeCluster()
	sp := c.st.Stores[0].Space
	sp.Quarantined, sp.QuarantinedBytes = 3, 5<<20
	sp.QuarantinedUntil = time.Date(2026, 11, 26, 12, 0, 0, 0, time.UTC)
	env := operatorEnv(listen(t, c, fixture.OperatorKeys(), ""))
	_, out, _ := command(t, env, "status", "--verbose")
	require.NotContains(t, out, "damaged")
	require.Contains(t, out, "store 01ab0000 has 3 copies (5.0MiB in total) in quarantine: dropped by 2026-11-26T12:00:00Z")
	c.st.Stores[0].Leftover, c.st.Stores[0].LeftoverUntil = 9, sp.QuarantinedUntil
	c.st.Stores[1].Leftover = 4
	sp.Damaged = 1
	_, out, _ = command(t, env, "status", "--verbose")
	require.Contains(t, out, " 1 damaged ")
	require.Contains(t, out, "store 01ab0000 still has copies of 9 chains that it has left; each is removed by 2026-11-26T12:00:00Z if")
	require.NotContains(t, out, "store 02ab0000 still has", "a failed store removes nothing")
	c.st.Stores[1].State, c.st.Stores[1].Alive = "live", true
	_, out, _ = command(t, env, "status", "--verbose")
	const left = "store 02ab0000 still has copies of 4 chains that it has left; each is removed some time (--quarantine-grace) after"
	require.Contains(t, out, left)
	_, out, _ = command(t, env, "quarantine", "list")
	require.Contains(t, out, left, "they take space, too")
}

package e2e

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"catena/cmd/internal/manage/adminapi"
)

// prints runs a command that must succeed and print a text.
func (n *clusterNode) prints(args, want string) {
	n.t.Helper()
	out, err := operate(n.t, n.Server, strings.Fields(args)...)
	require.NoError(n.t, err, out)
	require.Contains(n.t, out, want)
	n.t.Logf("catena %s\n%s", args, out)
}

func TestOneDiskGrowsUntilItsHostCanStop(t *testing.T) {
	needGate(t)
	root, objects := t.TempDir(), &goneObjects{t: t}
	a := newNode(t, root, "server", "a").start()
	objects.writeSome(a)
	join := a.invite()
	b := newNode(t, root, "server", "b").start("--join", join)
	isUnsafe := func(host, why string) {
		out, err := operate(t, b.Server, "node", "maintain", host)
		require.EqualError(t, err, "exit status 4", out)
		require.Contains(t, out, why)
		t.Log(out)
	}
	b.prints("status --verbose", "The factor rises to 3 by itself once 3 hosts")
	isUnsafe("a", "could not be read")

	c := newNode(t, root, "server", "c").start("--join", join)
	c.await(isHealthy)
	c.prints("node maintain b --dry-run --json", `"safe": true`)
	c.prints("node maintain a --for 2h", "it is safe to stop host a")
	isUnsafe("b", "host a is in maintenance")
	a.Kill()
	objects.writeSome(b)
	objects.readThrough(c)
	c.await(func(st adminapi.Status) bool { return st.Leader != "" && st.Stores[0].State == "absent" })
	c.prints("status --verbose", "Host a is down for maintenance")
	require.NotContains(t, c.statusText(), "node remove")
	a.start()
	c.await(isHealthy)
	a.prints("node maintain a --end", "has ended")
	a.prints("node maintain a --end", "is not in maintenance")
}

func TestAnOperatorsChoicesSurviveARestart(t *testing.T) {
	needGate(t)
	a := newNode(t, t.TempDir(), "server", "a").start()
	before := a.await(func(st adminapi.Status) bool { return st.FactorGrowth != "" && len(st.Nodes) == 1 })
	a.prints("factor 1", "the factor stays 1")
	a.prints("repair set --share 60 --cap 100MiB", "100MiB/s")
	a.prints("repair set --replace-after 30m", "60%")
	a.prints("node maintain a --accept-outage", "NOT SAFE")
	a.Kill()
	st := a.start().await(func(st adminapi.Status) bool { return st.Leader != "" && st.Chains > 0 })
	require.Equal(t, adminapi.RepairSettings{Share: 60, Cap: 100 << 20, ReplaceAfter: 1800}, st.Repair)
	require.Empty(t, st.FactorGrowth)
	require.NotZero(t, st.Nodes[0].MaintenanceUntil)
	a.prints("repair --json", `"share_percent": 60`)
	a.prints("repair set --share default --cap none --replace-after default", "none")
	require.Equal(t, before.Repair, status(t, a.Server).Repair)
}
